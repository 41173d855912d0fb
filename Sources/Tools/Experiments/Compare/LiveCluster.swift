import APIClient
import APISchema
import Comparison
import Console
import FileAPI
import FileService
import Foundation
import LocalCluster
import NIOCore
package import Primitives
import Synchronization

/// A running cluster as a comparison needs it: a client of a node in each region, by the HTTP API.
/// Requests are not repeated behind the comparison's back: a retry would hide in a latency.
package final class LiveCluster: WorkloadClient {
    struct Place: Sendable {
        var name: String
        var region: RegionID
        var client: APIClient

        init(name: String, region: RegionID, address: String, token: String) {
            self.name = name
            self.region = region
            client = APIClient(address: address, token: token, options: APIClientOptions(timeout: .seconds(30), retryFor: .zero))
        }
    }

    /// One for each node that is ready. Clients of a region use the first that is there.
    let places: [Place]
    let shaping: String
    /// Each region has a network of its own: the kernel's TCP, which starts slowly, feels the links.
    let isKernelTCP: Bool
    let environment: String
    let token: String
    /// Whether the token may read the link counters.
    let hasMetrics: Bool
    /// Sentences about what limits the measurements.
    let caveats: [String]
    /// What creation said of durability.
    private let durability = Mutex<[FilesystemKind: String]>([:])
    /// `BulkCounters.balance` before the comparison sent anything.
    private let idleBalance = Mutex<Double?>(nil)

    /// How long one operation may take; a commit that waits for all regions moves all inputs.
    static let operationBound = Duration.seconds(120)

    init(
        places: [Place], token: String, environment: String, shaping: String, isKernelTCP: Bool, hasMetrics: Bool = true,
        caveats: [String] = []
    ) {
        self.places = places
        self.token = token
        self.environment = environment
        self.shaping = shaping
        self.isKernelTCP = isKernelTCP
        self.hasMetrics = hasMetrics
        self.caveats = caveats
    }

    static func local(_ file: ClusterFile, _ directory: ClusterDirectory, environment: String) throws -> LiveCluster {
        _ = try LiveNetwork.require(file, directory, "compare")
        let token = try TokenFile.first(directory.tokenFile)
        let places = file.nodes.compactMap { node -> Place? in
            guard let ready = ReadyFile.read(directory.ready(node.name)), ready.process.state == .running,
                let http = LiveNetwork.http(ready, directory)
            else { return nil }
            return Place(name: node.name, region: RegionID(node.region), address: http, token: token)
        }
        guard !places.isEmpty else {
            throw CommandFailure("compare", "", "no node is running", hint: "see `atoll status`; start with `atoll up`")
        }
        return LiveCluster(
            places: places, token: token, environment: environment, shaping: file.linkWords, isKernelTCP: file.network != .loopback)
    }

    /// The same cluster through the last node of each region.
    var reversed: LiveCluster {
        LiveCluster(
            places: places.reversed(), token: token, environment: environment, shaping: shaping, isKernelTCP: isKernelTCP,
            hasMetrics: hasMetrics, caveats: caveats)
    }

    var preparing: any WorkloadClient { reversed }

    func shutdown() async {
        for place in places { await place.client.shutdown() }
    }

    var regions: [RegionID] {
        var out: [RegionID] = []
        for place in places where !out.contains(place.region) { out.append(place.region) }
        return out
    }

    private func client(_ region: RegionID) throws(FileFailure) -> APIClient { try place(region).client }

    func place(_ region: RegionID) throws(FileFailure) -> Place {
        guard let place = places.first(where: { $0.region == region }) else {
            throw FileFailure(
                .unavailable, operation: "compare", object: region.name, cause: "no node is running in this region",
                hint: "see `atoll status`")
        }
        return place
    }

    func createFilesystem(named name: String, kind: FilesystemKind, primary: RegionID) async throws -> FilesystemID {
        var new = NewFilesystem(kind: kind, name: name, environment: environment, region: primary)
        // A command writes to its mount as the current user.
        (new.rootOwner, new.rootGroup) = (geteuid(), getegid())
        let report = try await client(primary).createFilesystem(new)
        durability.withLock { $0[kind] = report.durability }
        return report.id
    }

    /// One that is there, by name: it must live in `primary`, and be empty.
    func existingFilesystem(named name: String, kind: FilesystemKind, primary: RegionID) async throws -> FilesystemID {
        let report: FilesystemReport
        do throws(FileFailure) {
            report = try await client(primary).filesystem(kind: kind, environment: environment, name: name)
        } catch {
            guard error.code == .notFound || error.code == .wrongKind else { throw error }
            throw CommandFailure(
                "compare", "--\(kind.word) \(name)", error.cause,
                hint: "`atoll \(kind.word) list\(environment == "main" ? "" : " -e \(environment)")` lists them")
        }
        guard report.region == primary else {
            throw CommandFailure(
                "compare", name, "its primary region is \(report.region), not \(primary)", hint: "pass --primary \(report.region)")
        }
        let session = try await server(in: primary).session(on: report.id, options: SessionOptions(readOnly: true))
        let list = try await session.perform(.list(path: .root, cookie: 0, limit: 10))
        await session.close()
        guard case .entries(let entries, _) = list.value, entries.isEmpty else {
            throw CommandFailure("compare", name, "it is not empty", hint: "choose an empty one, or omit --\(kind.word)")
        }
        durability.withLock { $0[kind] = report.durability }
        return report.id
    }

    /// Whether the token and the environment are right, before anything is made.
    func check() async throws {
        do throws(FileFailure) {
            _ = try await places[0].client.filesystems(kind: nil, environment: environment)
        } catch {
            guard error.code == .notFound else { throw error }
            throw CommandFailure("compare", "--env \(environment)", error.cause, hint: "`atoll environment list` lists them")
        }
        // The first call records the counters of the idle links.
        _ = try? await isTransferring()
    }

    func deleteFilesystem(_ filesystem: FilesystemID) async throws {
        try await places[0].client.discard(filesystem)
    }

    func server(in region: RegionID) throws(FileFailure) -> any SessionServer { MeasuredServer(client: try client(region)) }

    func holderAccess(in region: RegionID) async -> HolderAccess? {
        guard let place = try? self.place(region) else { return nil }
        var options = APIClientOptions(timeout: .seconds(30), retryFor: .zero)
        // Only an operations connection carries layouts.
        options.streamsOperations = true
        let streaming = APIClient(address: place.client.address, token: token, options: options)
        guard let holders = streaming.directReadClient() else {
            await streaming.shutdown()
            return nil
        }
        return HolderAccess(server: MeasuredServer(client: streaming), holders: holders) {
            holders.shutdown()
            await streaming.shutdown()
        }
    }
}

/// A node whose operations default to `LiveCluster.operationBound`. Opening and closing keep the client's shorter timeout.
private struct MeasuredServer: SessionServer {
    let client: any SessionServer

    func openSession(_ filesystem: FilesystemID, options: SessionOptions, within: Duration?) async throws(FileFailure) -> SessionID {
        // Mounts use the inputs as the current user.
        var options = options
        (options.userID, options.groupID) = (geteuid(), getegid())
        return try await client.openSession(filesystem, options: options, within: within)
    }

    func closeSession(_ session: SessionID, within: Duration?) async { await client.closeSession(session, within: within) }

    func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration?)
        async throws(FileFailure) -> FileReply
    { try await client.perform(operation, session: session, payload: payload, within: within ?? LiveCluster.operationBound) }
}

// What the cluster tells of itself.
extension LiveCluster {
    func describe() async throws -> ClusterDescription {
        let status = try await places[0].client.status()
        var pairs: [RegionPairReport] = []
        for place in places {
            for pair in (try? await place.client.regions()) ?? [] where pair.from == place.region && pair.from != pair.to {
                // The view with the most samples.
                if let known = pairs.firstIndex(where: { $0.from == pair.from && $0.to == pair.to }) {
                    if pairs[known].samples < pair.samples { pairs[known] = pair }
                } else {
                    pairs.append(pair)
                }
            }
        }
        let said = durability.withLock { $0 }
        return ClusterDescription(
            version: status.version, regions: regions, shaping: shaping,
            networkFileSystemDurability: said[.nfs] ?? "unknown", volumeDurability: said[.volume] ?? "unknown",
            roundTrips: pairs.map {
                .init(from: $0.from, to: $0.to, median: .nanoseconds(Int64($0.medianMilliseconds * 1_000_000)))
            })
    }

    /// Sums `atoll_link_bytes_out_total` of all nodes by the regions at both ends.
    func linkBytes() async throws -> [LinkBytes] {
        guard hasMetrics else { return [] }
        var sums: [LinkBytes] = []
        for place in places {
            for (to, bytes) in Self.bytesOut(try await place.client.metrics()) where to != place.region {
                if let known = sums.firstIndex(where: { $0.from == place.region && $0.to == to }) {
                    sums[known].bytes += bytes
                } else {
                    sums.append(LinkBytes(from: place.region, to: to, bytes: bytes))
                }
            }
        }
        return sums
    }

    func isTransferring() async throws -> Bool {
        guard hasMetrics else { return false }
        var metrics: [String] = []
        for place in places { metrics.append(try await place.client.metrics()) }
        let balance = BulkCounters.balance(metrics)
        let idle: Double = idleBalance.withLock { known in
            if known == nil { known = balance }
            return known ?? balance
        }
        // The nodes are read one after the other, so a small message can fall between two readings.
        return balance - idle > 65_536
    }

    /// Includes what garbage collection has deleted, so that the count only grows.
    func storedBytes() async throws -> UInt64? {
        guard hasMetrics else { return nil }
        var sum = 0.0
        for place in places {
            for line in try await place.client.metrics().split(separator: "\n")
            where ["atoll_chunk_stored_bytes", "atoll_chunk_bytes_swept_total"].contains(line.prefix { $0 != " " && $0 != "{" }) {
                sum += line.split(separator: " ").last.flatMap { Double($0) } ?? 0
            }
        }
        return UInt64(exactly: sum.rounded())
    }

    package static func bytesOut(_ metrics: String) -> [(RegionID, UInt64)] {
        metrics.split(separator: "\n").compactMap { line in
            guard line.hasPrefix("atoll_link_bytes_out_total{"), let label = line.range(of: "region=\""),
                let end = line[label.upperBound...].firstIndex(of: "\""),
                let value = line.split(separator: " ").last.flatMap({ Double($0) })
            else { return nil }
            let region = line[label.upperBound..<end]
            return region.isEmpty || value < 0 ? nil : (RegionID(String(region)), UInt64(value))
        }
    }
}
