package import FileAPI
import FileService
import Primitives
import Synchronization

// Keeps the journal's file in step with the journal, from the first sync until the commit that publishes it.

extension SessionEndpoint {
    package func persist() async throws(FileFailure) {
        try await saveChanges()
        if let commitRefusal { throw commitRefusal }
        try await confirmWriter(until: timeoutPolicy.end)
    }

    package var commitRefusal: FileFailure? { state.withLock { $0.volume.commitRefusal } }

    private func saveChanges() async throws(FileFailure) {
        let isNeeded = state.withLock { state -> Bool in
            guard journalFile != nil, state.volume.isResumable, state.volume.hasStaged, state.volume.loss == nil else { return false }
            state.volume.hasSynced = true
            return true
        }
        guard isNeeded else { return }
        if (try? await saveJournal()) == true { return }
        // The journal has overflowed, or does not fit on the disk. A checkpoint stores the content in the cluster instead.
        let (operation, limit) = (FileOperation.resume(.checkpoint(part: 0)), timeoutPolicy.end)
        while true {
            let end = limit ?? .now + Self.longest
            do throws(FileFailure) {
                return try await withSession(operation, until: end) { () async throws(FileFailure) in try await saveCheckpoint(until: end) }
            } catch {
                guard error.isTransient, limit.map({ .now < $0 }) ?? true else { throw error }
                tell(error)
                do { try await Task.sleep(for: .milliseconds(200)) } catch { throw Self.cancelled(operation) }
            }
        }
    }

    private func saveCheckpoint(until end: ContinuousClock.Instant) async throws(FileFailure) {
        let operation = FileOperation.resume(.checkpoint(part: 0))
        let link = try await present(until: end, operation)
        if let loss { throw loss }
        do throws(FileFailure) {
            _ = try await settleAttempt(link, end)
            try await takeCheckpoint(link, end)
        } catch {
            // This starts the failover if the node is gone.
            _ = await isReplaced(link, after: error, operation)
            throw error
        }
        try await saveJournal()
    }

    /// Saves all that the journal has, for a later process, and leaves the file alone from then on. It needs no node.
    /// `hasUnsent`: the owner has acknowledged changes that never reached the session.
    package func leaveJournal(hasUnsent: Bool) async {
        state.withLock { $0.volume.hasSynced = $0.volume.hasSynced || $0.volume.hasStaged }
        _ = try? await saveJournal()
        if hasUnsent { journalFile?.noteUnsavedChange() }
        journalFile?.close()
    }

    /// Returns false if the file cannot have all changes, because the journal has overflowed.
    @discardableResult
    func saveJournal() async throws(FileFailure) -> Bool {
        guard let journalFile else { return true }
        return try await journalFile.save { saved in self.state.withLock { $0.journalUpdate(since: saved) } }
    }
}

extension SessionEndpoint.State {
    fileprivate func journalUpdate(since saved: JournalFile.Position?) -> JournalFile.Update {
        guard volume.hasSynced else { return .clear(hasUnsavedChanges: volume.hasStaged) }
        let serial = saved?.journal == volume.journalNumber ? saved?.serial : nil
        guard let checkpoint = volume.checkpoint, volume.journal.tear == nil else {
            return .incomplete(attempt: serial == nil ? nil : volume.journal.attempt, sequence: volume.lastJournaled)
        }
        let entries = volume.journal.entries(after: serial ?? 0)
        return .append(
            JournalLog(checkpoint: serial == nil ? checkpoint : [], entries: entries, sequence: volume.lastJournaled),
            JournalFile.Position(journal: volume.journalNumber, serial: entries.last?.serial ?? serial ?? 0),
            hasUnsavedChanges: files.values.contains { !$0.unflushed.isEmpty })
    }
}
