internal import FileAPI
internal import Primitives
internal import Reports
internal import Workloads

/// Writes one new file in the primary region. It measures until a client in each region has read it, and the bytes stored and sent
/// for that.
struct ReplicationProbe {
    private static let mebibyte: UInt32 = 1 << 20
    private static let timeout = Duration.seconds(120)
    private static let directory = FilePath(components: [Array(".replication".utf8)])
    private static let path = directory.appending(Array("new".utf8))

    let runner: ComparisonRunner
    let regions: [RegionID]

    private var options: ComparisonOptions { runner.options }
    /// A comparison of small files is charged for a small amount of data.
    private var mebibytes: UInt64 { options.workloads.contains { $0.inputs.largeFiles > 0 } ? 32 : 1 }

    func measure(_ filesystem: FilesystemID) async throws -> ReplicationRow {
        // Untimed: a new file system must first elect its leader and reach all regions.
        _ = try await run([(.makeDirectory(path: Self.directory, mode: 0o755, parents: true), nil)], on: filesystem, wait: .all)
        let (storedBefore, linksBefore) = (try await settledStoredBytes(), try await runner.client.linkBytes())
        let handle = HandleID(0)
        var steps: [(FileOperation, Payload?)] = [(.open(path: Self.path, mode: .replace(mode: 0o644, refuseExisting: false)), nil)]
        for index in 0..<mebibytes {
            let seed = SeededGenerator.mix(options.nonce &+ index &+ UInt64(filesystem.kind.rawValue) << 32)
            steps.append((.write(handle: handle, offset: index << 20), .incompressible(seed: seed, length: Self.mebibyte)))
        }
        steps.append((.close(handle: handle, abandon: false), nil))
        let deadline = runner.clock.now() + Self.timeout
        let watches = regions.map { ArrivalWatch(Self.path, size: mebibytes << 20, on: filesystem.kind, in: $0, until: deadline) }
        let times = try await run(steps, on: filesystem, wait: .policy, beside: watches)
        let readable = zip(regions, times.dropFirst()).map {
            ReplicationRow.Arrival(region: $0.name, ms: Figure.rounded(($1 - times[0]).inMilliseconds, 1))
        }
        var row = ReplicationRow(kind: filesystem.kind.word, world: options.world, fileBytes: mebibytes << 20, readable: readable)
        guard let storedBefore, let stored = try await settledStoredBytes(), stored >= storedBefore else { return row }
        let links = ComparisonRunner.difference(linksBefore, try await runner.client.linkBytes())
        (row.storedBytes, row.wanBytes) = (stored - storedBefore, links.reduce(0) { $0 + $1.bytes })
        return row
    }

    /// Returns when the writer began, and then when each watch had read the file.
    private func run(
        _ steps: [(FileOperation, Payload?)], on filesystem: FilesystemID, wait: CommitWait, beside watches: [ArrivalWatch] = []
    )
        async throws -> [Instant]
    {
        var steps = steps
        if filesystem.kind == .volume { steps.append((.commit(CommitOptions(message: "replication", wait: wait)), nil)) }
        let place = CellPlace(filesystem: filesystem, inputs: InputSet(), stamp: ContentStamp(options.nonce))
        let writer = ScriptedClient(steps, title: "replication", kind: filesystem.kind, region: options.primary)
        return try await runner.cells.run([Cell(writer, at: place)] + watches.map { Cell($0, at: place) }, note: { _ in }).map { result in
            if let writer = result.cursor as? ScriptedClient, writer.ended != nil, let began = writer.began { return began }
            if let arrived = (result.cursor as? ArrivalWatch)?.arrived { return arrived }
            throw ComparisonError("\(result.cursor.task.region): \(result.gaveUp?.description ?? "no result")")
        }
    }

    private func settledStoredBytes() async throws -> UInt64? {
        try await runner.settledStoredBytes(quietFor: max(.milliseconds(100), (options.map.links.map(\.roundTrip).max() ?? .zero) * 2))
    }
}
