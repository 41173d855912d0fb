import FileAPI
import FileService
import Glibc
import Primitives

/// Opens, syncs and closes files.
struct OpenFiles: Sendable {
    struct Opened {
        var handle: UInt64
        /// The kernel's pages are still those of the file.
        var keepsCache = false
        /// Set if the kernel is to read a backing file instead of the mount.
        var backingID: Int32?
    }

    let calls: SessionCalls
    let inodes: Inodes
    let kernel: KernelCache
    let policy: any MountPolicy
    let names: Names
    let reader: FileReader
    let writer: FileWriter
    let pages: PageGuard
    let closes: Closes
    let passthrough: Passthrough?

    /// When it returns, the kernel has the size of the file that it opens, and none of its older pages. `isForRead` leaves the kernel alone: a
    /// READ holds its pages locked, and an invalidation would wait for them.
    func open(_ number: UInt64, flags: Int32, thread: Int32 = 0, isForRead: Bool = false) async throws(FileFailure) -> Opened {
        let access = Access(flags: flags)
        if access.writes { writer.budget.prepare() }
        if !isForRead { try await policy.willOpen(number) }
        // A failure ends with the last close, which this open may have overtaken.
        if inodes[number]?.failure != nil { for closing in closes.of(number) { await closing.isOver.wait() } }
        try inodes.with { table throws(FileFailure) in try table.beginUse(number, access) }
        let name = inodes[number]?.place
        await policy.hiddenNames.awaitRemoval(of: number)
        await closes.awaitWritten(number)
        // What an earlier open has closed must not count as a part of what this one writes.
        if access.writes, closes.of(number).contains(where: \.writes) { await closes.awaitWriters() }
        reader.disk.willOpen(number, writes: access.writes)
        let early = access.writes ? nil : reader.early.begin(number)
        var opened = try await register(number, access) { () async throws(FileFailure) in
            try await policy.open(number, at: inodes[number]?.place ?? name, writes: access.writes, thread: thread)
        }
        if let early { reader.early.keep(early, for: opened.handle) }
        guard !isForRead else { return opened }
        do throws(FileFailure) {
            try await kernel.reconcile(number)
            opened.backingID = try await passthrough?.admit(opened.handle)
        } catch {
            await release(opened.handle)
            throw error
        }
        return opened
    }

    func create(_ parent: UInt64, _ name: [UInt8], mode: UInt32, flags: Int32, by caller: Caller) async throws(FileFailure)
        -> (entry: Entry, handle: UInt64)
    {
        writer.budget.prepare()
        let made: (entry: Entry, handle: HandleID?)
        do throws(FileFailure) { made = try await names.make(Place(parent: parent, name: name), .file, mode: mode, by: caller) } catch {
            // The kernel checks no permissions of a file that it has asked to create. After ESTALE it opens the file by its own rules.
            guard error.code == .exists, flags & O_EXCL == 0 else { throw error }
            throw .refused(.stale, "create", "another client created it concurrently")
        }
        guard let handle = made.handle else { throw FileValue.unexpected }
        let (entry, access) = (made.entry, Access(flags: flags))
        do throws(FileFailure) {
            do throws(FileFailure) {
                try inodes.with { table throws(FileFailure) in try table.beginUse(entry.number, access) }
            } catch {
                _ = try? await calls.ask(.close(handle: handle, abandon: true))
                throw error
            }
            let opened = try await register(entry.number, access, isNew: true) { () async throws(FileFailure) in
                try await policy.didCreate(entry.number, handle: handle)
                return OpenedHandle(id: handle, attributes: entry.attributes, asked: inodes.tick())
            }
            return (entry, opened.handle)
        } catch {
            inodes.with { $0.forget(entry.number, 1) }
            throw error
        }
    }

    /// Ends the node's use if it fails. A new file has a writer's handle even if it is open only for reading.
    private func register(_ number: UInt64, _ access: Access, isNew: Bool = false, _ open: () async throws(FileFailure) -> OpenedHandle)
        async throws(FileFailure) -> Opened
    {
        let access = isNew ? access.writing : access
        do throws(FileFailure) {
            let handle = try await open()
            let shares = policy.sharesPages(number)
            let (id, keepsCache) = try inodes.with { table throws(FileFailure) in
                try table.didOpen(number, access, handle.id, handle.attributes, asked: handle.asked, now: .now, sharesPages: shares)
            }
            if access.writes { pages.didOpenForWriting(number) }
            return Opened(handle: id, keepsCache: keepsCache)
        } catch {
            await endUse(number, access)
            throw error
        }
    }

    /// fsync(2). On a volume, what it has synced also outlives this process and its node.
    func synchronize(_ number: UInt64) async throws(FileFailure) {
        try await calls.volume?.sendQueuedChanges()
        await closes.awaitWriters()
        try await calls.resolved(number)
        try await writer.flush(number, syncs: true)
        try await returnFailure(of: number, bySync: true)
        try await calls.session.persist()
    }

    /// Throws the node's failure, if it has one. The kernel's pages go first, so that the program's next read fails too.
    private func returnFailure(of number: UInt64, bySync: Bool) async throws(FileFailure) {
        let node = inodes.with { table in
            table.didReturnFailure(of: number, bySync: bySync)
            return table[number]
        }
        guard let node, let failure = node.failure else { return }
        if !node.use.isMapped { await kernel.invalidate(number, .content) }
        throw failure
    }

    /// For a change through a file with O_DSYNC. The kernel sends an fsync after a write, but not after a copy or an allocation.
    func synchronizeIfRequired(by open: UInt64) async throws(FileFailure) {
        if let file = inodes.with({ $0.opens.files[open] }), file.access.syncs { try await synchronize(file.node) }
    }

    /// fsync(2) of a directory.
    func synchronizeNames() async throws(FileFailure) {
        try await calls.volume?.sendQueuedChanges()
        await closes.awaitWriters()
        try await calls.session.persist()
    }

    /// close(2) of one descriptor. It ends the locks of the process, whatever has become of the bytes.
    func close(_ open: UInt64, owner: UInt64) async throws(FileFailure) {
        guard let file = inodes.with({ $0.opens.files[open] }) else { return }
        var failure: FileFailure?
        if file.access.writes {
            do throws(FileFailure) {
                try await writer.flush(file.node)
                try await returnFailure(of: file.node, bySync: false)
            } catch { failure = error }
        }
        await policy.locks.release(LockKey(node: file.node, kind: .process, owner: owner))
        if let failure { throw failure }
    }

    /// The last descriptor of an open file is gone. Call before the kernel's next request is read; `release` must follow.
    func willRelease(_ open: UInt64) {
        passthrough?.didClose(open)
        policy.locks.willRelease(open)
        closes.begin(open)
    }

    func release(_ open: UInt64) async {
        passthrough?.didClose(open)
        await closes.run(open) {
            guard let file = inodes.with({ $0.opens.files[open] }) else { return }
            await policy.locks.release(through: open)
            guard inodes.with({ $0.removeOpenFile(open) }) != nil else { return }
            reader.didClose(open)
            if let handle = file.reader { _ = try? await calls.ask(.close(handle: handle, abandon: false)) }
            if file.access.writes {
                await writer.endWriting(file)
                pages.didCloseForWriting(file.node)
            }
            await endUse(file.node, file.access)
        }
    }

    private func endUse(_ number: UInt64, _ access: Access) async {
        inodes.with { $0.endUse(number, access) }
        await policy.didClose(number)
        await policy.hiddenNames.didClose(number)
    }
}
