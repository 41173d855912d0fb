import FileAPI
import Glibc
import Primitives
import Synchronization

// Close-to-open consistency: an open finds the file that has the name now, and makes the kernel drop what it has cached of older states.

extension MountedFiles {
    struct Opened {
        var handle: UInt64
        /// The kernel's pages are still those of the file.
        var keepsCache = false
    }

    private typealias Handle = (id: HandleID, attributes: FileAttributes, asked: UInt64)

    /// `thread` identifies the caller, whose second attempt follows an ESTALE (`OpenRetries`).
    func open(_ number: UInt64, flags: Int32, thread: Int32 = 0) async throws(FileFailure) -> Opened {
        let writes = flags & O_ACCMODE != O_RDONLY
        // The open file counts from here on: a removal meanwhile keeps the content.
        try begin(number)
        let isRetry = await endRetryPin(of: thread)
        let name = place(number)
        await awaitLeaving(number)
        await awaitWritten(number)
        // What an earlier open has closed must not be taken for a part of what this one writes.
        if writes, options.kind == .volume, state.withLock({ $0.closing.values.contains { $0.node == number && $0.writes } }) {
            await awaitWriterCloses()
        }
        expectChunks(number, writes: writes)
        do throws(FileFailure) {
            try await shareMemory(number, writes: writes)
            let early = writes ? nil : beginEarlyRead(number)
            let epoch = volume?.pageEpoch ?? 0
            detachLostFiles()
            var handle = try await handle(of: number, at: place(number) ?? name, writes: writes, thread)
            let overlapsReload = volume.map { epoch == 0 || $0.pageEpoch != epoch } ?? false
            if overlapsReload { handle = try await refreshed(handle, of: number) }
            let opened = await keep(
                handle.id, handle.attributes, asked: handle.asked, number, writes: writes, epoch: overlapsReload ? 0 : epoch, early: early)
            if flags & O_ACCMODE == O_RDWR, flags & O_APPEND != 0 { await raiseKernelSize(number, through: opened.handle) }
            return opened
        } catch {
            if error.code == .stale, !isRetry { beginRetryPin(for: thread, replacing: number) }
            await end(number)
            throw error
        }
    }

    private func handle(of number: UInt64, at place: Place?, writes: Bool, _ thread: Int32) async throws(FileFailure) -> Handle {
        let (inode, retry) = (try inode(number), state.withLock { $0.retries.take(thread) })
        if let retry, let prepared = retry.prepared {
            if !retry.isExpired, prepared.attributes.inode == inode, prepared.writes == writes {
                return (prepared.handle, prepared.attributes, prepared.asked)
            }
            await abandon(prepared.handle)
        }
        // A second attempt at the same file came by another hard link, or by no name at all, as through /proc/self/fd.
        guard options.kind == .nfs, retry?.stale != number || retry?.isExpired == true, let place else {
            return try await openHandle(try path(number), writes: writes)
        }
        // The kernel may have cached the name for seconds, and the file may live on under another one.
        let name = try path(place.parent, place.name)
        var prepared: OpenRetries.Prepared?
        do throws(FileFailure) {
            let found = try await openHandle(name, writes: writes)
            if found.attributes.inode == inode { return found }
            // An open follows a symbolic link, whose target the retry's lookup must not return.
            if (try? await attributes(.stat(path: name, followLinks: false)))?.type == .file {
                prepared = .init(place: place, handle: found.id, attributes: found.attributes, asked: found.asked, writes: writes)
            } else {
                await abandon(found.id)
            }
        } catch {
            guard [.notFound, .stale, .isDirectory, .notDirectory, .tooManySymlinks].contains(error.code) else { throw error }
        }
        let next = OpenRetries.Retry(stale: number, prepared: prepared)
        if let unused = state.withLock({ $0.retries.add(next, for: thread) }) { await abandon(unused) }
        throw .refused(.stale, "open", "another host has removed or replaced it")
    }

    private func openHandle(_ path: FilePath, writes: Bool) async throws(FileFailure) -> Handle {
        let (operation, asked) = (FileOperation.open(path: path, mode: writes ? .write : .read), moment())
        guard case .opened(let handle, let attributes) = try await ask(operation) else { throw unexpected(operation) }
        return (handle, attributes, asked)
    }

    /// Replies are ordered by their requests, but a later request may have been served before the reload, and the open after it.
    private func refreshed(_ handle: Handle, of number: UInt64) async throws(FileFailure) -> Handle {
        let asked = moment()
        do throws(FileFailure) { return (handle.id, try await attributes(.stat(path: try path(number), followLinks: false)), asked) } catch
        {
            await abandon(handle.id)
            throw error
        }
    }

    private func abandon(_ handle: HandleID) async { _ = try? await ask(.close(handle: handle, abandon: true)) }

    private func begin(_ number: UInt64) throws(FileFailure) {
        guard state.withLock({ $0.nodes.update(number) { $0.use.opens += 1 } }) != nil else {
            throw .refused(.stale, "open", "unknown FUSE node id \(number)")
        }
    }

    /// Writers share the handle of the first of them.
    private func keep(
        _ handle: HandleID, _ attributes: FileAttributes, asked: UInt64, _ number: UInt64, writes: Bool, epoch: UInt32,
        early: EarlyRead? = nil
    ) async -> Opened {
        var reloadedSize: UInt64 = 0
        let (opened, surplus, own, pending) = state.withLock { state -> (Opened, HandleID?, Flight?, Flight?) in
            state.nodes.learn(number, attributes, asked: asked)
            state.spreadLoss(number)
            let id = state.nextOpen
            state.nextOpen += 1
            var surplus: HandleID?
            var (keeps, isKernelBehind, size) = (false, false, attributes.size)
            let hasMemory = state.hasMemory(number)
            state.nodes.update(number) { node in
                // Pages of another state of the file are dropped now. Those that programs here share are the newest.
                let change = node.newest?.change
                keeps = node.cachedChange == change && node.pending == nil || hasMemory && node.opens > 1
                if exchange(&node.pageEpoch, with: epoch) == epoch, epoch != 0 { keeps = true }
                if node.pending == nil { node.cachedChange = change }
                if let early { node.keep(early) }
                node.use.checked = (asked, .now)
                isKernelBehind = exchange(&node.isKernelBehind, with: false)
                size = node.newest?.size ?? size
                if keeps, node.endsInsidePage { node.limitValidPages(to: size) }
                guard writes else { return }
                node.use.writers += 1
                // Reads are tracked only while there is a writer.
                if node.writer == nil { (node.use.writer, node.use.traffic.mayHavePages) = (handle, true) } else { surplus = handle }
            }
            if options.kind == .volume, isKernelBehind, !keeps, !state.files.values.contains(where: { $0.node == number }) {
                reloadedSize = size
            }
            state.files[id] = OpenFile(node: number, reader: writes ? nil : handle, writes: writes, size: size)
            let (own, pending) = (isKernelBehind ? Flight() : nil, state.invalidations[number])
            if let own { state.invalidations[number] = own }
            return (Opened(handle: id, keepsCache: keeps), surplus, own, pending)
        }
        // Once for each change, not for each open: an invalidation makes the kernel discard the attribute replies in flight, and the
        // reader that waited for one would stop at the old size. Concurrent opens wait for the same invalidation.
        if own != nil, let notify = notify.function {
            await notify(number, opened.keepsCache ? .attributes : .content)
            if reloadedSize > 0 {
                // An invalidation leaves the kernel's size, at which sendfile(2) stops. No program can read the placeholder byte: the
                // file is not open yet.
                await notify(number, .size(reloadedSize, lastByte: 0))
                await notify(number, .content)
            }
        }
        await pending?.wait()
        if let own {
            state.withLock { if $0.invalidations[number] === own { $0.invalidations[number] = nil } }
            own.end()
        }
        // Now, because a later invalidation would discard the reply that brings the kernel this open's size.
        await invalidateOutgrownPages(number)
        if let surplus { await abandon(surplus) }
        return opened
    }

    func create(_ parent: UInt64, _ name: [UInt8], mode: UInt32, flags: Int32, by caller: Caller) async throws(FileFailure) -> (
        entry: Entry, handle: UInt64
    ) {
        // The kernel asks to create what it has just not found, and checks no permissions of what it gets: what another
        // host made meanwhile is not opened here. Upon ESTALE the kernel looks again, and opens it by its rules.
        let made: (handle: HandleID, attributes: FileAttributes)
        do throws(FileFailure) { made = try await makeFile(parent, name, mode: mode, by: caller) } catch {
            guard error.code == .exists, flags & O_EXCL == 0 else { throw error }
            throw .refused(.stale, "create", "another client created it concurrently")
        }
        let (handle, attributes) = made
        let entry = give(attributes, at: Place(parent: parent, name: name))
        try begin(entry.number)
        do throws(FileFailure) { try await shareMemory(entry.number, writes: true) } catch {
            await abandon(handle)
            await end(entry.number)
            forget(entry.number, 1)
            throw error
        }
        return (entry, await keep(handle, attributes, asked: moment(), entry.number, writes: true, epoch: volume?.pageEpoch ?? 0).handle)
    }

    // MARK: Leases

    /// Lets the leader know which files are still open, so that they stay readable if another host removes them. Its leases last a minute.
    package func renewOpenFiles(every period: Duration = .seconds(15)) async {
        guard options.kind == .nfs else { return }
        while (try? await Task.sleep(for: period)) != nil {
            for handle in state.withLock({ $0.retries.removeExpired() }) { await abandon(handle) }
            // Files with pending writes are flushed every few seconds, which renews their leases.
            let handles = state.withLock { state in
                var handles: [UInt64: HandleID] = [:]
                for file in state.files.values where state.nodes[file.node]?.pending == nil {
                    handles[file.node] = file.reader ?? handles[file.node] ?? state.nodes[file.node]?.writer
                }
                return Array(handles.values)
            }
            await withTaskGroup(of: Void.self) { group in
                for (index, handle) in handles.enumerated() {
                    if index >= Self.renewedAtOnce { await group.next() }
                    group.addTask { _ = try? await self.ask(.read(handle: handle, offset: 0, length: 0)) }
                }
            }
        }
    }
    private static let renewedAtOnce = 64
}
