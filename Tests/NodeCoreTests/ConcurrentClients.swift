import FileAPI
import NodeCore
import Primitives

/// Keeps several seeded requests in flight on one session, and records a history for each of its files.
final class ConcurrentClients {
    enum Kind: CaseIterable {
        case networkFileSystem, mountedNetworkFileSystem, volume, mountedVolume, workingCopy

        var isVolume: Bool { self != .networkFileSystem && self != .mountedNetworkFileSystem }

        fileprivate var options: SessionOptions {
            var options = SessionOptions()
            switch self {
            case .networkFileSystem, .volume: break
            case .mountedNetworkFileSystem: options.asksOnce = true
            case .mountedVolume: (options.keepsNumbers, options.keepsSnapshot) = (true, true)
            case .workingCopy: options.journal = []
            }
            return options
        }
    }

    private struct Request {
        let id: RequestID
        let node: Int
        let file: Int
        let operation: FileOperation
        let invoked: Int
        /// The history's entry, for operations whose entry does not depend on the reply.
        let recorded: FileHistory.Operation?
        /// A read of the whole file by another session.
        let isObservation: Bool
    }

    private static let cellBytes = 256
    private static let wholeFile: UInt32 = 1 << 20
    private static let (node, otherNode) = (0, 1)

    private let cluster: TestCluster
    private let kind: Kind
    private let filesystem: FilesystemID
    private let session: SessionID
    private let paths = [FilePath("a")!, FilePath("b")!]
    private var generator: SeededGenerator
    /// Requests in flight, handles of each file, and cells of each file. Up to 16 cells are inline.
    private let (depth, handleLimit, cellLimit): (Int, Int, Int)
    private var handles: [[HandleID]] = [[], []]
    private var closed: Set<HandleID> = []
    private var observer: (session: SessionID, handles: [HandleID])?
    private var inFlight: [Request] = []
    private var commits: [(version: VersionID, invoked: Int, returned: Int)] = []
    private var histories = [FileHistory(), FileHistory()]
    private var failures: [String] = []
    private var clock = 0
    private var lastValue: UInt8 = 0

    init(_ kind: Kind, seed: UInt64, mutant: NodeMutant? = nil) throws {
        var generator = SeededGenerator(seed: seed)
        let roundTrip = [2, 20][generator.below(2)]
        let cluster = TestCluster(
            [.init(name: "eu", nodes: 1), .init(name: "us", nodes: 2)], roundTrip: { _, _ in roundTrip }, seed: seed
        ) { $0.mutant = mutant }
        _ = cluster.settle()
        var stores = SeededGenerator(seed: ~seed)
        cluster.storeTime = { _ in .microseconds(100 + stores.below([500, 30_000][stores.below(2)])) }
        (self.cluster, self.kind) = (cluster, kind)
        (depth, handleLimit, cellLimit) = (2 + generator.below(4), 1 + generator.below(3), [12, 24, 48][generator.below(3)])
        self.generator = generator
        filesystem = try cluster.create(kind.isVolume ? .volume : .nfs, "shared", region: "us", on: Self.node)
        cluster.run(for: .seconds(3))
        session = try cluster.open(filesystem, on: Self.node, options: kind.options)
        for file in paths.indices {
            let create = OpenMode.create(mode: 0o644, exclusive: true, truncate: false)
            handles[file] = [try cluster.openFile(paths[file].description, create, session, on: Self.node).handle]
        }
        guard !kind.isVolume else { return }
        let other = try cluster.open(filesystem, on: Self.otherNode, options: SessionOptions(attributeCache: .zero))
        observer = (other, try paths.map { try cluster.openFile($0.description, .read, other, on: Self.otherNode).handle })
    }

    /// Runs at most 200 operations. Returns unexpected failures and violations of linearizability.
    func run(operations: Int) throws -> [String] {
        for _ in 0..<operations {
            drain(to: depth - 1)
            if generator.below(3) == 0 { receive(within: .microseconds(generator.below(5_000))) }
            // Most operations share a file.
            submitAny(generator.below(5) == 0 ? 1 : 0)
        }
        drain(to: 0)
        for file in paths.indices { while let handle = handles[file].last { close(handle, file) } }
        drain(to: 0)
        for file in paths.indices { try recordFinalContent(file) }
        for commit in commits { try record(commit) }
        if cluster.stagesHeld() > 0 { failures.append("\(cluster.stagesHeld()) stages were left behind") }
        return failures + cluster.faults + violations
    }

    var violations: [String] { histories.compactMap(\.violation) }

    // MARK: Requests

    private func bytes(_ cells: Int) -> UInt64 { UInt64(cells * Self.cellBytes) }

    private func submitAny(_ file: Int) {
        let path = paths[file]
        guard !handles[file].isEmpty else { return submit(.open(path: path, mode: .write), file) }
        let handle = handles[file][generator.below(handles[file].count)]
        let offset = generator.below(cellLimit)
        let length = 1 + generator.below(min(cellLimit - offset, [2, cellLimit][generator.below(2)]))
        switch generator.below(100) {
        case ..<34: write(handle, file, offset: offset, length: length)
        case ..<37: write(handle, file, offset: nil, length: 1)
        case ..<48: submit(.read(handle: handle, offset: bytes(offset), length: UInt32(bytes(length))), file)
        case ..<58: submit(.read(handle: handle, offset: 0, length: Self.wholeFile), file)
        case ..<64: submit(.flush(handle: handle), file)
        case ..<71: submit(.sync(handle: handle), file, .sync)
        case ..<76: submit(.setAttributes(path: path, changes: AttributeChanges(size: bytes(offset))), file, .truncate(size: offset))
        case ..<80:
            let extend = generator.below(2) == 0
            let zero = FileOperation.zeroRange(path: path, offset: bytes(offset), length: bytes(length), extend: extend)
            submit(zero, file, .zero(offset: offset, length: length, extend: extend))
        case ..<84:
            let half = cellLimit / 2
            let (low, high) = (generator.below(half), half + generator.below(half))
            let (source, target) = generator.below(2) == 0 ? (low, high) : (high, low)
            let copy = RangeCopy(source: bytes(source), target: bytes(target), length: bytes(min(length, high - low)))
            submit(.copyRange(from: path, to: path, copy), file)
        case ..<92 where handles[file].count >= handleLimit: close(handle, file)
        case ..<90: submit(.open(path: path, mode: .write), file)
        case ..<92: submit(.open(path: path, mode: .create(mode: 0o644, exclusive: false, truncate: true)), file, .truncate(size: 0))
        default:
            guard let observer else { return submit(.commit(CommitOptions()), file) }
            submit(.read(handle: observer.handles[file], offset: 0, length: Self.wholeFile), file, by: observer.session)
        }
    }

    private func write(_ handle: HandleID, _ file: Int, offset: Int?, length: Int) {
        lastValue += 1
        submit(
            .write(handle: handle, offset: offset.map(bytes) ?? .max), file,
            .write(offset: offset, cells: [UInt8](repeating: lastValue, count: length)),
            content: [UInt8](repeating: lastValue, count: length * Self.cellBytes))
    }

    /// Half the time, a write races with the close.
    private func close(_ handle: HandleID, _ file: Int) {
        handles[file].removeAll { $0 == handle }
        closed.insert(handle)
        submit(.close(handle: handle, abandon: false), file)
        guard generator.below(2) == 0 else { return }
        receive(within: .microseconds(generator.below(40_000)))
        write(handle, file, offset: generator.below(cellLimit), length: 1)
    }

    private func submit(
        _ operation: FileOperation, _ file: Int, _ recorded: FileHistory.Operation? = nil, content: [UInt8]? = nil,
        by observer: SessionID? = nil
    ) {
        let node = observer == nil ? Self.node : Self.otherNode
        let (payload, deadline) = (content.map { cluster.hosts[node].insert($0) }, cluster.now + .seconds(20))
        let id = cluster.begin(on: node) { .operation($0, observer ?? session, operation, payload: payload, deadline: deadline) }
        inFlight.append(
            Request(
                id: id, node: node, file: file, operation: operation, invoked: tick(), recorded: recorded, isObservation: observer != nil)
        )
    }

    private func tick() -> Int {
        clock += 1
        return clock
    }

    // MARK: Replies

    private func drain(to count: Int) { while inFlight.count > count { receive(within: .seconds(30)) } }

    /// Returns after the first event that produces a reply, so that the history's times are exact.
    private func receive(within limit: Duration) {
        cluster.run(for: limit) { inFlight.contains { cluster.hosts[$0.node].replies[$0.id] != nil } }
        inFlight = inFlight.filter { request in
            guard let reply = cluster.hosts[request.node].replies.removeValue(forKey: request.id) else { return true }
            record(reply, to: request)
            return false
        }
    }

    /// A cell whose bytes differ becomes 255, which no write uses.
    private static func cells(_ bytes: [UInt8]) -> [UInt8] {
        stride(from: 0, to: bytes.count, by: cellBytes).map { start in
            Array(bytes[start...].prefix(cellBytes)) == [UInt8](repeating: bytes[start], count: cellBytes) ? bytes[start] : 255
        }
    }

    private func record(_ reply: Reply, to request: Request) {
        var entry = request.recorded
        var isOptional = false
        switch reply {
        case .outcome(let outcome, let buffer):
            let cells = Self.cells(buffer.flatMap { cluster.hosts[request.node].buffers.removeValue(forKey: $0) } ?? [])
            let size = UInt64(Self.cellBytes)
            switch (request.operation, outcome.value) {
            case (.read, _) where request.isObservation: entry = .published(cells)
            case (.read(_, let offset, let length), _):
                entry = .read(offset: Int(offset / size), length: Int(length) / Self.cellBytes, result: cells)
            case (.copyRange(_, _, let copy), .copied(let copied)):
                entry = .copy(
                    source: Int(copy.source / size), target: Int(copy.target / size), length: Int(copy.length / size),
                    copied: Int(copied / size))
            case (_, .opened(let handle, _)): handles[request.file].append(handle)
            case (_, .receipt(let receipt)):
                if !receipt.conflicts.isEmpty { failures.append("the only writer had conflicts: \(receipt.conflicts)") }
                commits.append((receipt.version, request.invoked, tick()))
            default: break
            }
        case .failed(let failure):
            isOptional = true
            switch request.operation {
            case .write(let handle, _), .read(let handle, _, _), .flush(let handle), .sync(let handle):
                if failure.code != .badHandle || !closed.contains(handle) { failures.append("\(failure)") }
            // A write changed the source while its inline bytes were being stored.
            case .copyRange where failure.code == .busy: break
            default: failures.append("\(failure)")
            }
        default: failures.append("\(request.operation.name) was answered with \(reply)")
        }
        guard let entry else { return }
        histories[request.file].entries.append(.init(operation: entry, invoked: request.invoked, returned: tick(), isOptional: isOptional))
    }

    // MARK: Other sessions

    private func content(of file: Int, _ options: SessionOptions? = nil) throws -> [UInt8] {
        let reader = try options.map { try cluster.open(filesystem, on: Self.node, options: $0) } ?? session
        let handle = try cluster.openFile(paths[file].description, .read, reader, on: Self.node).handle
        return Self.cells(try cluster.perform(.read(handle: handle, offset: 0, length: Self.wholeFile), reader, on: Self.node).data ?? [])
    }

    /// Every handle is closed, so a replay of the journal and another session of a network file system must see the same content.
    private func recordFinalContent(_ file: Int) throws {
        var views = [try content(of: file)]
        if !kind.isVolume { views.append(try content(of: file, SessionOptions())) }
        if let journal = cluster.hosts[Self.node].state.journal(of: session, after: nil) {
            var options = SessionOptions()
            options.journal = journal.part.entries
            views.append(try content(of: file, options))
        }
        for cells in views {
            histories[file].entries.append(
                .init(operation: .read(offset: 0, length: .max, result: cells), invoked: tick(), returned: tick()))
        }
    }

    private func record(_ commit: (version: VersionID, invoked: Int, returned: Int)) throws {
        var options = SessionOptions()
        options.version = commit.version
        for file in paths.indices {
            let seen = FileHistory.Operation.published(try content(of: file, options))
            histories[file].entries.append(.init(operation: seen, invoked: commit.invoked, returned: commit.returned))
        }
    }
}
