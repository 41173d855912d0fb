import APIClient
import APISchema
import FileAPI
import FileService
import Foundation
import NIOCore
import Primitives
import Synchronization

// Another session in the place of one that is gone: its node ended, or does not answer, or has ended it.

extension SessionEndpoint {
    enum Liveness { case serves, hasEnded, isSilent }

    static let heartbeat = Duration.seconds(5)
    /// Unanswered, one after the other, until a node counts as gone; a connection that breaks tells it at once.
    private static let beatsMissed = 2
    /// A leader lets go of the locks of a node that it has not heard for 30 s (`sessionLease`); until then nobody else can
    /// have had them.
    private static let lockGrace = Duration.seconds(20)

    /// The session is asked about itself: that costs no way to another node.
    func isAlive(_ link: Link) async -> Liveness {
        let quiet = state.withLock { $0.quiet }
        do throws(FileFailure) {
            let value = try await link.node.probe.perform(.sessionStatus, session: link.session, within: .seconds(4)).outcome.value
            state.withLock { state in
                guard state.link.generation == link.generation else { return }
                state.contact = .now
                if isVolume, case .session(let status) = value { state.follow(status, asked: quiet) }
            }
            return .serves
        } catch {
            if error.isOfSession { return .hasEnded }
            if [.stale, .notFound, .permissionDenied].contains(error.code) { state.withLock { $0.stopCaching() } }
            return [.unavailable, .timedOut].contains(error.code) ? .isSilent : .serves
        }
    }

    /// The node ends sessions that nobody uses; and whoever waits for it shall not wait for one that is gone.
    package func keepAlive() async {
        var missed = 0
        var beats = 0
        while !Task.isCancelled {
            let link = link
            switch await isAlive(link) {
            case .serves:
                missed = 0
                closeWhatWasLeft()
                if beats % 3 == 0 { await nodes.learn(from: link.node) }
                beats += 1
            case .hasEnded: lose(link)
            case .isSilent:
                missed += 1
                if missed >= Self.beatsMissed {
                    lose(link)
                    missed = 0
                }
            }
            try? await Task.sleep(for: Self.heartbeat)
        }
    }

    /// The session of `link` is no more: calls of it are ended, and a new one is sought, once.
    func lose(_ link: Link) {
        let calls = state.withLock { state -> [@Sendable () -> Void]? in
            guard state.link.generation == link.generation, !state.isRecovering, state.end == nil else { return nil }
            state.isRecovering = true
            return Array(state.calls.values)
        }
        guard let calls else { return }
        link.node.client.breakOff()
        for end in calls { end() }
        Task { await recover(link) }
    }

    private func recover(_ lost: Link) async {
        delegate.log("the node at \(lost.node.address) no longer serves this mount")
        var pause = Duration.milliseconds(50)
        while state.withLock({ $0.end == nil }) {
            let present = await isAlive(lost)
            if present == .serves {
                state.withLock { $0.isRecovering = false }
                return delegate.log("the node at \(lost.node.address) is back; the session is intact")
            }
            for address in nodes.addresses {
                do throws(FileFailure) {
                    try await takeOver(by: nodes.node(address), from: lost, wasEnded: present == .hasEnded)
                    return
                } catch {
                    if error.code == .notFound || error.code == .stale, error.operation == "open session" {
                        let cause = FileFailure(.stale, operation: "use", object: "\(filesystem)", cause: error.cause, hint: error.hint)
                        state.withLock { state in
                            (state.end, state.isRecovering) = (cause, false)
                            state.stopCaching()
                        }
                        return delegate.log(cause.description)
                    }
                    tell(error)
                }
            }
            try? await Task.sleep(for: pause)
            pause = min(pause * 2, .seconds(2))
        }
    }

    private func takeOver(by node: RegionNodes.Node, from lost: Link, wasEnded: Bool) async throws(FileFailure) {
        let nodeID = try await node.probe.status().node
        if isVolume { try await lookForCommit(node) }
        var options = options
        let (version, origin, isTorn) = state.withLock { ($0.version, $0.origin, $0.journal.isTorn) }
        if isVolume, options.version == nil { (options.startsAt, options.origin) = (version, origin) }
        if !isVolume { options.succeeds = SessionPredecessor(node: lost.nodeID, session: lost.session) }
        let (session, isPruned) = try await openSuccessor(on: node, options)
        let link = Link(generation: lost.generation + 1, node: node, nodeID: nodeID, session: session)
        // Those of the lost one, which may be back where this one comes to nothing.
        let numbers = state.withLock { $0.numbers }
        do throws(FileFailure) {
            if isPruned, !state.withLock({ $0.journal.fitsAnyVersion }) {
                loseStaged("they modify files of \(version), which the volume no longer keeps")
            }
            if isVolume { try await stageAgain(link, isTorn: isTorn) }
            if isVolume { try await adoptView(of: link, expecting: origin ?? SnapshotOrigin(version: version)) }
            try await openAgain(link, keepsLocks: !wasEnded)
        } catch {
            state.withLock { $0.numbers = numbers }
            try? await node.client.closeSession(session, isPatient: false)
            throw error
        }
        // Before anybody goes on who then looks where the session is.
        delegate.moved(to: link)
        state.withLock { state in
            state.link = link
            state.isRecovering = false
            // The next heartbeat reports what the new node supports.
            state.snapshot.epoch += 1
            (state.reloads, state.snapshot.acceptsBatches) = (nil, false)
            state.contact = .now
        }
        delegate.log("the node at \(node.address) now serves this mount")
    }

    /// Begins on the newest version if the mount's own has been pruned.
    private func openSuccessor(on node: RegionNodes.Node, _ options: SessionOptions) async throws(FileFailure) -> (
        session: SessionID, isPruned: Bool
    ) {
        do throws(FileFailure) {
            return (try await node.client.openSession(filesystem, options: options, within: .seconds(10)), false)
        } catch {
            guard error.code == .notFound, options.startsAt != nil else { throw error }
        }
        var newest = options
        (newest.startsAt, newest.origin) = (nil, nil)
        return (try await node.client.openSession(filesystem, options: newest, within: .seconds(10)), true)
    }

    /// Warns if the new session could not rebuild what the mount saw.
    private func adoptView(of link: Link, expecting wanted: SnapshotOrigin) async throws(FileFailure) {
        guard options.version == nil, case .session(let status) = try await ask(.sessionStatus, link) else { return }
        state.withLock { ($0.version, $0.origin) = (status.version, status.origin) }
        guard status.origin ?? SnapshotOrigin(version: status.version) != wanted else { return }
        delegate.log("warning: the versions that this mount saw are no longer kept; it now sees \(status.version), as after a reload")
    }

    // MARK: What was staged

    /// A commit whose answer was lost with its node may have been published: its message tells.
    private func lookForCommit(_ node: RegionNodes.Node) async throws(FileFailure) {
        guard let token = state.withLock({ $0.commit?.token }), state.withLock({ $0.commit?.found }) == nil else { return }
        let session = try await node.client.openSession(filesystem, options: SessionOptions(readOnly: true), within: .seconds(10))
        let answer: FileValue
        do throws(FileFailure) {
            answer = try await node.client.perform(.history(limit: 100), session: session, within: .seconds(10)).outcome.value
        } catch {
            try? await node.client.closeSession(session, isPatient: false)
            throw error
        }
        try? await node.client.closeSession(session, isPatient: false)
        guard case .history(let versions) = answer, let found = versions.first(where: { $0.message.contains(token) }) else { return }
        let receipt = CommitReceipt(
            version: found.version, digest: found.digest, conflicts: [], completeRegions: [], changes: max(1, found.changes))
        state.withLock { state in
            state.commit?.found = receipt
            state.committed(receipt, leavesOutOpenFiles: state.commit?.leavesOutOpenFiles ?? false, place)
        }
    }

    private func stageAgain(_ link: Link, isTorn: Bool) async throws(FileFailure) {
        state.withLock { $0.numbers.beginAnew() }
        guard !isTorn else { return loseStaged("they exceeded the \(delegate.role)'s spool, or an earlier mount staged them") }
        let entries = state.withLock { $0.journal.entries }
        for entry in entries {
            do throws(FileFailure) { try await stage(entry, link) } catch {
                guard ![.unavailable, .timedOut, .overloaded].contains(error.code) else { throw error }
                loseStaged("\(error.operation) \(error.object): \(error.cause)")
                // The session has a part of it, which nobody asked for.
                throw FileFailure(.unavailable, operation: "stage again", object: error.object, cause: error.cause)
            }
        }
        if !entries.isEmpty { delegate.log("restaged \(entries.count) \(entries.count == 1 ? "change" : "changes")") }
    }

    private func loseStaged(_ cause: String) {
        let failure = FileFailure(
            .ioError, operation: "commit", object: "mount",
            cause: "changes staged since the last commit were lost with their node: \(cause)",
            hint: "write them again")
        let isNews = state.withLock { state in
            guard state.hasStaged else { return false }
            state.journal = SessionJournal()
            (state.loss, state.hasStaged) = (failure, false)
            for handle in state.files.keys where state.files[handle]?.writes == true { state.files[handle]?.failure = failure }
            return true
        }
        if isNews { delegate.log(failure.description) }
    }

    private func stage(_ entry: SessionJournal.Entry, _ link: Link) async throws(FileFailure) {
        guard entry.wasLeftOut, let directory = entry.change.directory,
            case .attributes(let before) = try await ask(.stat(path: directory, followLinks: false), link)
        else { return try await stage(entry.change, link) }
        try await stage(entry.change, link)
        // Only its owner may, and nobody else could have set it.
        _ = try? await ask(.setAttributes(path: directory, changes: AttributeChanges(modified: before.modified)), link)
    }

    private func stage(_ change: SessionJournal.Change, _ link: Link) async throws(FileFailure) {
        switch change {
        case .operation(let operation): _ = try await ask(operation, link)
        case .known(let number, let path):
            guard state.withLock({ $0.numbers.real(number) }) == nil, try await !findCommitted(number, link) else { return }
            let value = try await link.node.client.perform(
                .stat(path: path, followLinks: false), session: link.session, within: .seconds(20)
            ).outcome.value
            if case .attributes(let found) = value { state.withLock { $0.numbers.learn(number, is: found.inode) } }
        case .made(let path, let object, let number):
            let value = try await ask(.make(path: path, object), link)
            switch value {
            case .opened(let handle, let attributes):
                state.withLock { $0.numbers.learn(number, is: attributes.inode) }
                try await close(handle, link)
            case .attributes(let attributes): state.withLock { $0.numbers.learn(number, is: attributes.inode) }
            default: break
            }
        case .content(let number, let writes):
            guard case .opened(let handle, _) = try await ask(.open(path: FilePath(base: number, components: []), mode: .write), link)
            else { return }
            try await write(writes, handle, link)
            try await close(handle, link)
        }
    }

    // MARK: Open files

    private func openAgain(_ link: Link, keepsLocks: Bool) async throws(FileFailure) {
        let (open, contact) = state.withLock { ($0.files, $0.contact) }
        // Locks first, which have handles of their own: what is written again depends on what has become of them.
        let locking = Array(open.filter { !$0.value.locks.isEmpty }.keys)
        let files = locking + Array(open.filter { $0.value.locks.isEmpty }.keys)
        let mayLock = keepsLocks && ContinuousClock.now - contact < Self.lockGrace
        var lost = 0
        for handle in files {
            do throws(FileFailure) {
                try await reopen(handle, link)
                if try await !lockAgain(handle, link, mayLock: mayLock) { lost += 1 }
            } catch {
                guard ![.unavailable, .timedOut, .overloaded].contains(error.code) else { throw error }
                let failure = FileFailure(
                    error.code == .notFound || error.code == .stale ? .stale : .ioError, operation: "use", object: "open file",
                    cause: "cannot reopen it: \(error.cause)")
                state.withLock { state in
                    state.files[handle]?.failure = failure
                    if locking.contains(handle) { state.files[handle]?.hasLostLocks = true }
                }
                delegate.log(failure.description)
            }
        }
        if !files.isEmpty { delegate.log("reopened \(files.count) \(files.count == 1 ? "file" : "files")") }
        if lost > 0 { delegate.log("locks on \(lost) \(lost == 1 ? "file" : "files") were lost: other clients may have acquired them") }
    }

    /// Opened by what it is, not by its name; what was written and not flushed is written again, unless a lock on it was lost.
    func reopen(_ handle: HandleID, _ link: Link) async throws(FileFailure) {
        state.withLock { $0.dropWritesUnderLostLocks(handle) }
        guard let file = state.withLock({ $0.files[handle] }), file.failure == nil else { return }
        let operation = FileOperation.open(path: FilePath(base: file.object, components: []), mode: file.writes ? .write : .read)
        guard case .opened(let real, _) = try await ask(operation, link) else { return }
        try await write(file.unflushed, real, link)
        // A volume's commit may publish what was synced.
        if isVolume, file.isSynced {
            _ = try await link.node.client.perform(.sync(handle: real), session: link.session, within: .seconds(60))
        }
        state.withLock { state in
            state.files[handle]?.real = real
            state.files[handle]?.generation = link.generation
        }
    }

    /// False where a lock is lost.
    private func lockAgain(_ handle: HandleID, _ link: Link, mayLock: Bool) async throws(FileFailure) -> Bool {
        guard let file = state.withLock({ $0.files[handle] }), !file.locks.isEmpty else { return true }
        do throws(FileFailure) {
            for lock in file.locks {
                guard mayLock else {
                    throw FileFailure(.wouldBlock, operation: "lock", object: "open file", cause: "too late to reclaim the lock")
                }
                let operation = FileOperation.lock(handle: file.real, range: lock.range, exclusive: lock.exclusive, wait: false)
                _ = try await link.node.client.perform(operation, session: link.session, within: .seconds(10))
            }
            return true
        } catch {
            guard error.code == .wouldBlock else { throw error }
            state.withLock { state in
                state.files[handle]?.hasLostLocks = true
                state.files[handle]?.locks = []
            }
            return false
        }
    }

    /// An operation of a session that is not in use yet, its objects by the numbers that the mount shows.
    private func ask(_ operation: FileOperation, _ link: Link) async throws(FileFailure) -> FileValue {
        for path in operation.paths where state.withLock({ $0.numbers.real(path.base) }) == nil {
            if try await findCommitted(path.base, link) { continue }
            guard let name = delegate.path(of: path.base) else {
                throw FileFailure(.stale, operation: "use", object: "\(path.base)", cause: "its path is no longer known")
            }
            let stat = FileOperation.stat(path: name, followLinks: false)
            guard
                case .attributes(let found) = try await link.node.client.perform(stat, session: link.session, within: .seconds(10))
                    .outcome.value
            else { continue }
            state.withLock { $0.numbers.learn(path.base, is: found.inode) }
        }
        let known = state.withLock { state in operation.rebased { state.numbers.real($0) ?? $0 } }
        return try await link.node.client.perform(known, session: link.session, within: .seconds(20)).outcome.value
    }

    /// Finds a published object under the number that its commit gave it. Unlike its name, that cannot have changed since.
    private func findCommitted(_ number: InodeID, _ link: Link) async throws(FileFailure) -> Bool {
        guard number.committed != number else { return false }
        let stat = FileOperation.stat(path: FilePath(base: number.committed, components: []), followLinks: false)
        do throws(FileFailure) { _ = try await link.node.client.perform(stat, session: link.session, within: .seconds(10)) } catch {
            guard error.code == .stale else { throw error }
            return false
        }
        state.withLock { $0.numbers.learn(number, is: number.committed) }
        return true
    }

    private func write(_ writes: [KeptWrite], _ handle: HandleID, _ link: Link) async throws(FileFailure) {
        for write in writes {
            let operation = FileOperation.write(handle: handle, offset: write.offset)
            _ = try await link.node.client.perform(operation, session: link.session, payload: write.bytes(), within: .seconds(60))
        }
    }

    private func close(_ handle: HandleID, _ link: Link) async throws(FileFailure) {
        _ = try await link.node.client.perform(.close(handle: handle, abandon: false), session: link.session, within: .seconds(60))
    }
}
