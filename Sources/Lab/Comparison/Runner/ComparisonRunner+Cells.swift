internal import FileAPI
internal import Primitives
internal import Reports
internal import Workloads

// One workload on one kind.
extension ComparisonRunner {
    func measure(
        _ workload: Workload, kind: FilesystemKind, on filesystem: FilesystemID, from regions: [RegionID], inputs: InputSet,
        into gathered: inout Gathered
    ) async throws {
        if let trace = workload.trace {
            return try await replay(trace, as: workload, kind: kind, on: filesystem, from: regions, into: &gathered)
        }
        let stamp = ContentStamp(SeededGenerator.mix(options.nonce &+ SeededGenerator.mix(workload.seed) &+ UInt64(kind.rawValue)))
        let place = CellPlace(filesystem: filesystem, inputs: inputs, stamp: stamp)
        let roles = try self.roles(of: workload, among: regions)
        if kind == options.kinds.first, let note = SampleNotes.roles(roles, of: workload) { gathered.notes.append(note) }
        let inventory = inputs.inventory
        let put = try await prepare(workload, kind, place, into: &gathered)
        let before = try await client.linkBytes()
        var finished: [WorkloadCursor] = []
        for batch in CellSchedule(workload, kind: kind, regions: regions, roles: roles, options: options).batches {
            try Task.checkCancellation()
            progress("\(workload.name) \(kind.word): \(batch.title)")
            let cursors = batch.tasks.map { task in
                var cursor = WorkloadCursor(workload, task: task, inventory: inventory, put: put)
                cursor.roles = roles
                cursor.portion = batch.portion
                cursor.limitsApplyFrom = gathered.overrun
                return cursor
            }
            let results = await run(cursors, of: workload, kind, place, into: &gathered)
            try Task.checkCancellation()
            if let failure = results.compactMap(\.gaveUp).first(where: { $0.failed(in: .mount) }) {
                throw ComparisonError("\(failure.cause); --modelled-client needs no mounts")
            }
            finished += results.compactMap { $0.cursor as? WorkloadCursor }
        }
        gathered.notes += SampleNotes.skipped(in: finished, budget: options.budget)
        try await awaitIdle(filesystem, after: workload.name, into: &gathered)
        gathered.traffic += traffic(workload, kind, "measure", from: before, to: try await client.linkBytes())
    }

    func roles(of workload: Workload, among regions: [RegionID]) throws -> WorkloadRoles {
        do { return try WorkloadRoles(workload, regions: regions, map: options.map) } catch { throw ComparisonError(error.description) }
    }

    private func prepare(
        _ workload: Workload, _ kind: FilesystemKind, _ place: CellPlace, into gathered: inout Gathered
    ) async throws -> WorkloadCursor.PutCounts {
        let inventory = place.inputs.inventory
        progress("\(workload.name) on the \(kind.noun)")
        progress("\(workload.name) \(kind.word): preparing \(preparationText(workload, inventory))")
        let before = try await client.linkBytes()
        let started = clock.now()
        let task = WorkloadTask(kind: kind, region: options.primary, part: .prepare)
        let say = progress
        var cursor = WorkloadCursor(workload, task: task, inventory: inventory)
        cursor.limitsApplyFrom = gathered.overrun
        let prepared = await cells.run([cursor], at: place) { put in
            say("\(workload.name) \(kind.word): put \(put.tree + put.large) files, \(Figure.bytes(put.bytes))")
        }
        guard let result = prepared.first else { throw CancellationError() }
        if let failure = result.gaveUp ?? result.samples.compactMap(\.failure).first {
            throw ComparisonError("\(workload.name) on a \(kind.noun): cannot store the inputs: \(failure)")
        }
        for sample in result.samples { gathered.table.add(sample) }
        let seconds = (clock.now() - started).inMilliseconds / 1_000
        let summary = ComparisonReport.InputSummary(
            kind: kind.word, treeFiles: result.put.tree, largeFiles: result.put.large, bytes: result.put.bytes,
            seconds: Figure.rounded(seconds, 3), origin: place.inputs.origin)
        gathered.inputs[workload.name, default: []].append(summary)
        if result.put.tree < inventory.tree.count || (result.put.large > 0 && result.put.large < inventory.large.count) {
            gathered.notes.append(
                "\(workload.name), \(kind.noun): inputs \(SampleNotes.cutShort(options.budget)). Stored "
                    + "\(result.put.tree + result.put.large) of \(inventory.tree.count + inventory.large.count) files."
            )
        }
        try await awaitBackgroundCopies(of: result.put.bytes, kind)
        try await awaitIdle(place.filesystem, after: "inputs of \(workload.name)", into: &gathered)
        gathered.traffic += traffic(workload, kind, "prepare", from: before, to: try await client.linkBytes())
        return result.put
    }

    /// A commit returns when each region has one copy. The nodes make the others in the background, after a pause of up to 5 s, and that
    /// would slow down whichever region is measured first. Simulated nodes do not share a processor.
    func awaitBackgroundCopies(of bytes: UInt64, _ kind: FilesystemKind) async throws {
        guard kind == .volume, bytes >= 32 << 20, options.world != "simulated" else { return }
        progress("waiting for the nodes to finish copying the inputs")
        _ = try await settledStoredBytes(quietFor: .seconds(6))
    }

    /// Waits until the stored bytes stop changing. Nil if their count is unknown, or other clients keep changing it.
    func settledStoredBytes(quietFor window: Duration) async throws -> UInt64? {
        let deadline = clock.now() + min(window * 30, max(window, .seconds(60)))
        var last = try await client.storedBytes()
        while last != nil, clock.now() < deadline, !Task.isCancelled {
            await clock.sleep(window)
            let stored = try await client.storedBytes()
            if stored == last { return stored }
            last = stored
        }
        return nil
    }

    private func preparationText(_ workload: Workload, _ inventory: InputInventory) -> String {
        var parts: [String] = []
        if !inventory.tree.isEmpty { parts.append("\(inventory.tree.count) small files") }
        if !inventory.large.isEmpty {
            parts.append("\(Figure.bytes(inventory.large.reduce(0) { $0 + $1.size })) of large files")
        }
        if workload.inputs.records > 0 { parts.append("\(workload.inputs.records) records") }
        return Figure.joined(parts)
    }

    /// Runs the cells concurrently and gathers their samples.
    private func run(
        _ cursors: [WorkloadCursor], of workload: Workload, _ kind: FilesystemKind, _ place: CellPlace, into gathered: inout Gathered
    ) async -> [CellResult] {
        // Link counters can be attributed only to a cell that runs alone.
        let countsLinks = cursors.count == 1 && workload.count(.putRevision, .cold) > 0 && cursors[0].runs(.putRevision)
        let before = countsLinks ? try? await client.linkBytes() : nil
        let started = clock.now()
        let results = await cells.run(cursors, at: place) { _ in }
        // An interruption ends the mounts, so their errors mean nothing.
        guard !Task.isCancelled else { return results }
        let took = results.compactMap(\.took).max() ?? clock.now() - started
        for (cursor, result) in zip(cursors, results) { take(result, cursor, into: &gathered) }
        if workload.clients > 1 {
            let writers = cursors.count { $0.runs(.contendedUpdate) }
            gathered.contention.add(workload.name, kind, clients: writers, results, took: took)
        }
        guard let before, let after = try? await client.linkBytes() else { return results }
        let revisions = results.flatMap(\.samples).filter { $0.operation == .putRevision && $0.failure == nil }
        noteDedup(
            workload, cursors[0].task, logical: revisions.reduce(0) { $0 + $1.bytesWritten }, moved: Self.moved(before, after),
            regions: clusterRegions(after), into: &gathered)
        return results
    }

    private func take(_ result: CellResult, _ cell: WorkloadCursor, into gathered: inout Gathered) {
        let task = cell.task
        take(result, "\(cell.workload.name) \(task.kind.word) from \(task.region), repetition \(task.repetition + 1)", into: &gathered)
    }

    func take(_ result: CellResult, _ cellName: String, into gathered: inout Gathered) {
        for sample in result.samples {
            gathered.table.add(sample)
            // Each cause is told once for each operation and kind.
            // That another commit was first is what contention is.
            guard let failure = sample.failure, sample.operation != .tryCommit || failure.code != .conflict else { continue }
            let what = "\(sample.workload) \(sample.kind.word): \(sample.operation.rawValue)"
            guard !gathered.failures.contains("\(what) \(failure.code)") else { continue }
            gathered.failures.append("\(what) \(failure.code)")
            progress("warning: \(what) from \(sample.region) failed: \(failure)")
            gathered.notes.append("\(what) failed; first error: \(failure)")
        }
        guard let failure = result.gaveUp else { return }
        progress("warning: \(cellName) ended early: \(failure)")
        gathered.notes.append("\(cellName) ended early: \(failure)")
    }
}

// Bytes over links.
extension ComparisonRunner {
    private static func moved(_ before: [LinkBytes], _ after: [LinkBytes]) -> UInt64 {
        difference(before, after).reduce(0) { $0 + $1.bytes }
    }

    /// A node that was restarted counts from 0 again: never below 0.
    static func difference(_ before: [LinkBytes], _ after: [LinkBytes]) -> [LinkBytes] {
        after.filter { $0.from != $0.to }.map { link in
            let earlier = before.first { $0.from == link.from && $0.to == link.to }?.bytes ?? 0
            return LinkBytes(from: link.from, to: link.to, bytes: link.bytes >= earlier ? link.bytes - earlier : link.bytes)
        }
    }

    private func clusterRegions(_ links: [LinkBytes]) -> Int {
        var names: [RegionID] = []
        for region in links.flatMap({ [$0.from, $0.to] }) where !names.contains(region) { names.append(region) }
        return names.count
    }

    func traffic(_ workload: Workload, _ kind: FilesystemKind, _ phase: String, from before: [LinkBytes], to after: [LinkBytes])
        -> [TrafficRow]
    {
        Self.difference(before, after).sorted { ($0.from, $0.to) < ($1.from, $1.to) }.map { link in
            let price = options.map.link(from: link.from, to: link.to)?.dollarsPerGigabyte ?? 0
            return TrafficRow(
                workload: workload.name, kind: kind.word, phase: phase, from: link.from.name, to: link.to.name, bytes: link.bytes,
                usd: Figure.rounded(Double(link.bytes) / 1e9 * price, 9))
        }
    }

    private func noteDedup(
        _ workload: Workload, _ task: WorkloadTask, logical: UInt64, moved: UInt64, regions: Int, into gathered: inout Gathered
    ) {
        let isHome = task.region == options.primary
        let destinations = task.kind == .volume ? max(0, regions - 1) : isHome ? 0 : 1
        let place = gathered.dedup.firstIndex {
            $0.workload == workload.name && $0.kind == task.kind.word && $0.region == task.region.name
        }
        let earlier = place.map { gathered.dedup[$0] }
        let row = DedupRow(
            workload: workload.name, kind: task.kind.word, region: task.region.name, logicalBytes: logical + (earlier?.logicalBytes ?? 0),
            wanBytes: moved + (earlier?.wanBytes ?? 0), destinations: destinations)
        if let place { gathered.dedup[place] = row } else { gathered.dedup.append(row) }
    }
}
