import APIClient
import Console
import FileAPI
import Foundation
import NIOCore
import Primitives
import Workloads

/// The client that `atoll compare` takes for one of NFS: a session at a node, which counts the round trips to other regions. It does what the
/// probe does in a mount.
struct ModelledClient: Sendable {
    struct Cost: Sendable {
        /// Waits for another region, a call of the measure.
        var roundTrips: Double
        /// The median of a call.
        var milliseconds: Double
    }

    private let client: APIClient
    private let session: SessionID
    private let root: String
    private let count: Int

    /// `body` gets one that works below `root`, which must be there.
    static func run<Result: Sendable>(
        at client: APIClient, _ filesystem: FilesystemID, root: String, count: Int, _ body: (ModelledClient) async throws -> Result
    ) async throws -> Result {
        let session = try await client.openSession(filesystem, options: .measured)
        let modelled = ModelledClient(client: client, session: session, root: root, count: count)
        do {
            let result = try await body(modelled)
            try? await client.closeSession(session)
            return result
        } catch {
            try? await client.closeSession(session)
            throw error
        }
    }

    func measure(_ measure: NFSMeasure) async throws -> Cost {
        switch measure {
        case .createWriteClose:
            try await makeFolder("files")
            return try await each { number in
                try await store("files/\(number)", seed: number + 1)
            }
        case .stat: return try await each { try await call(.stat(path: path("files/\($0)"), followLinks: false)).cost }
        case .openReadClose: return try await each { try await readWhole("files/\($0)") }
        case .openAgain: return try await each { _ in try await readWhole("files/0") }
        case .rename:
            return try await each { number in
                let old = planted(number)
                return try await call(.rename(from: path(old), to: path(old + "-renamed"), noReplace: false)).cost
            }
        case .makeDirectory:
            try await makeFolder("folders")
            return try await each { try await call(.makeDirectory(path: path("folders/\($0)"), mode: 0o755, parents: false)).cost }
        case .remove: return try await each { try await call(.remove(path: path("files/\($0)"), recursive: false)).cost }
        case .walk: return try await walk()
        default: preconditionFailure("\(measure) is not modelled")
        }
    }

    private func each(_ body: (Int) async throws -> OperationCost) async throws -> Cost {
        var (times, trips) = ([Int64](), 0)
        for number in 0..<count {
            let began = BenchClock.nanoseconds
            trips += Int(try await body(number).wideAreaRoundTrips)
            times.append(BenchClock.nanoseconds - began)
        }
        return Cost(roundTrips: Double(trips) / Double(count), milliseconds: Latencies(times).milliseconds(0.5) ?? 0)
    }

    private func store(_ name: String, seed: Int) async throws -> OperationCost {
        let opened = try await call(.open(path: path(name), mode: .create(mode: 0o644, exclusive: true, truncate: false)))
        let handle = try handle(opened)
        let content = ByteBuffer(bytes: BenchInput.random(NFSProbe.block, seed: UInt64(seed)).bytes)
        let written = try await client.perform(.write(handle: handle, offset: 0), session: session, payload: content).outcome
        return opened.cost + written.cost + (try await call(.close(handle: handle, abandon: false))).cost
    }

    private func readWhole(_ name: String) async throws -> OperationCost {
        let opened = try await call(.open(path: path(name), mode: .read))
        let handle = try handle(opened)
        let read = try await call(.read(handle: handle, offset: 0, length: UInt32(NFSProbe.block)))
        return opened.cost + read.cost + (try await call(.close(handle: handle, abandon: false))).cost
    }

    /// A listing brings the attributes.
    private func walk() async throws -> Cost {
        let began = BenchClock.nanoseconds
        var (trips, waiting) = (0, ["tree"])
        while let folder = waiting.popLast() {
            let outcome = try await call(.list(path: path(folder), cookie: 0, limit: 1_000))
            trips += Int(outcome.cost.wideAreaRoundTrips)
            guard case .entries(let entries, _) = outcome.value else { continue }
            for entry in entries where entry.attributes.type == .directory {
                waiting.append("\(folder)/\(String(decoding: entry.name, as: UTF8.self))")
            }
        }
        return Cost(
            roundTrips: Double(trips) / Double(count), milliseconds: Double(BenchClock.nanoseconds - began) / 1e6 / Double(count))
    }

    private func makeFolder(_ name: String) async throws {
        _ = try await call(.makeDirectory(path: path(name), mode: 0o755, parents: true))
    }

    private func planted(_ number: Int) -> String { "tree/\(number / NFSProbe.filesPerDirectory)/\(number)" }
    private func path(_ name: String) -> FilePath { FilePath("\(root)/\(name)")! }

    private func call(_ operation: FileOperation) async throws -> FileOutcome {
        try await client.perform(operation, session: session).outcome
    }

    private func handle(_ outcome: FileOutcome) throws -> HandleID {
        guard case .opened(let handle, _) = outcome.value else {
            throw CommandFailure("bench nfs", root, "OPEN returned no file handle")
        }
        return handle
    }
}
