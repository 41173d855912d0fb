internal import FileAPI
internal import FileService
internal import Primitives
internal import Reports

// The wait between two phases, so that a phase is neither slowed by another's traffic nor charged for it.
extension ComparisonRunner {
    private static let liveWaitMax = Duration.seconds(300)
    private static let simulatedWaitMax = Duration.seconds(3_600)
    /// After one wait has timed out, a live run does not spend minutes on each of the others.
    private static let repeatedWaitMax = Duration.seconds(5)

    /// Waits until every reachable region has the newest version of `filesystem`, and no content is in flight between nodes.
    ///
    /// Both conditions are needed. Links are idle during the pause before a node fetches what it lacks. And a region can get its copy over
    /// a fast link while another copy still occupies a slow one. `work` names what has just ended, for the report's note.
    func awaitIdle(_ filesystem: FilesystemID, after work: String, into gathered: inout Gathered) async throws {
        let live = gathered.hasBacklog ? Self.repeatedWaitMax : Self.liveWaitMax
        let bound = options.world == "simulated" ? Self.simulatedWaitMax : live
        let subject = "\(work), \(filesystem.kind.noun)"
        let cause: String
        do {
            if try await becomesIdle(filesystem, within: bound, subject) {
                gathered.hasBacklog = false
                return
            }
            gathered.hasBacklog = true
            cause = "it continued for \(bound.inNanoseconds / 1_000_000_000) s"
        } catch {
            try Task.checkCancellation()
            cause = "its state is unknown (\(error))"
        }
        let note = "\(subject): background traffic may distort later results, because \(cause)."
        progress("warning: \(note)")
        gathered.notes.append(note)
    }

    private func becomesIdle(_ filesystem: FilesystemID, within bound: Duration, _ subject: String) async throws -> Bool {
        guard filesystem.kind == .volume else { return try await poll(nil, within: bound, subject) }
        let session = try await client.server(in: options.primary).session(on: filesystem, options: SessionOptions(readOnly: true))
        do {
            let result = try await poll(session, within: bound, subject)
            await session.close()
            return result
        } catch {
            await session.close()
            throw error
        }
    }

    private func poll(_ volume: ServerSession?, within bound: Duration, _ subject: String) async throws -> Bool {
        let began = clock.now()
        var isAnnounced = false
        while try await isBusy(volume) {
            try Task.checkCancellation()
            let waited = clock.now() - began
            guard waited < bound else { return false }
            // Regions report their progress once a second, so a shorter wait is normal.
            let isLong = waited > .seconds(2)
            if isLong, !isAnnounced { progress("\(subject): waiting for background replication to finish") }
            isAnnounced = isLong
            await clock.sleep(isLong ? .milliseconds(500) : .milliseconds(50))
        }
        return true
    }

    private func isBusy(_ volume: ServerSession?) async throws -> Bool {
        if let volume, try await volume.sessionStatus().lag.contains(where: { $0.isInTouch && $0.commits > 0 }) { return true }
        return try await client.isTransferring()
    }
}
