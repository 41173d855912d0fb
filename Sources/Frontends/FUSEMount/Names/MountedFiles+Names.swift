import FileAPI
import Glibc
import Primitives
import Synchronization

// Names: making, removing, renaming, linking.

extension MountedFiles {
    /// Makes an object in one step, its caller's, and answers for it. The number lets the request be repeated where its answer
    /// is lost.
    private func make(_ parent: UInt64, _ name: [UInt8], _ form: NewObject.Form, mode: UInt32, by caller: Caller) async throws(FileFailure)
        -> (value: FileValue, operation: FileOperation)
    {
        let object = NewObject(
            form, mode: NewMode.word(mode, umask: caller.umask), owner: caller.user, group: caller.group,
            verifier: UInt64.random(in: 1 ... .max))
        let operation = FileOperation.make(path: try path(parent, name), object)
        return (try await ask(operation), operation)
    }

    /// A new file, open for writing.
    func makeFile(_ parent: UInt64, _ name: [UInt8], mode: UInt32, by caller: Caller) async throws(FileFailure) -> (
        handle: HandleID, attributes: FileAttributes
    ) {
        let (value, operation) = try await make(parent, name, .file, mode: mode, by: caller)
        guard case .opened(let handle, let attributes) = value else { throw unexpected(operation) }
        return (handle, attributes)
    }

    private func makeEntry(_ parent: UInt64, _ name: [UInt8], _ form: NewObject.Form, mode: UInt32, by caller: Caller)
        async throws(FileFailure) -> Entry
    {
        let (value, operation) = try await make(parent, name, form, mode: mode, by: caller)
        guard case .attributes(let attributes) = value else { throw unexpected(operation) }
        return give(attributes, at: Place(parent: parent, name: name))
    }

    func makeDirectory(_ parent: UInt64, _ name: [UInt8], mode: UInt32, by caller: Caller) async throws(FileFailure) -> Entry {
        try await makeEntry(parent, name, .directory, mode: mode, by: caller)
    }

    func symlink(_ target: [UInt8], _ parent: UInt64, _ name: [UInt8], by caller: Caller) async throws(FileFailure) -> Entry {
        try await makeEntry(parent, name, .symlink(target: target), mode: 0o777, by: caller)
    }

    func makeNode(_ parent: UInt64, _ name: [UInt8], mode: UInt32, device: UInt64, by caller: Caller) async throws(FileFailure) -> Entry {
        guard let type = FileType(bits: mode) else { throw .refused(.invalid, "make node", "unknown file type") }
        guard type == .file else { return try await makeEntry(parent, name, .node(type, device: device), mode: mode, by: caller) }
        let (handle, made) = try await makeFile(parent, name, mode: mode, by: caller)
        try await ask(.close(handle: handle, abandon: false))
        return give(made, at: Place(parent: parent, name: name))
    }

    func link(_ number: UInt64, _ parent: UInt64, _ name: [UInt8]) async throws(FileFailure) -> Entry {
        if options.kind == .volume, !options.localLocks, isLockClaim(number, name) {
            throw .refused(.notSupported, "link", "a volume has no locks that hold between hosts, and this link is a lock file")
        }
        try await flush(number)
        // A network file system tells what it linked; a volume does not, and is near.
        if case .attributes(let found) = try await ask(.link(existing: try path(number), new: try path(parent, name))) {
            return give(found, at: Place(parent: parent, name: name))
        }
        let found = try await attributes(.stat(path: try path(number), followLinks: false))
        return give(found, at: Place(parent: parent, name: name))
    }

    /// Whoever makes the link `name` first has a lock: flufl.lock calls the file that it links `name|host|process|…`. Two hosts that
    /// have staged such a link each would both believe that they hold it.
    private func isLockClaim(_ number: UInt64, _ name: [UInt8]) -> Bool {
        state.withLock { $0.nodes[number]?.places.contains { $0.name.starts(with: name + [UInt8(ascii: "|")]) } ?? false }
    }

    func readLink(_ number: UInt64) async throws(FileFailure) -> [UInt8] {
        let operation = FileOperation.readLink(path: try path(number))
        guard case .link(let target) = try await ask(operation) else { throw unexpected(operation) }
        return target
    }

    // MARK: Removing

    func remove(_ parent: UInt64, _ name: [UInt8]) async throws(FileFailure) {
        let place = Place(parent: parent, name: name)
        try await requireUnkept(place, "remove")
        await awaitWriterCloses()
        defer { hasLeft(place) }
        if let open = try await openTarget(place) {
            let hidden = Self.hiddenName()
            let directory = try inode(parent)
            try await ask(
                .rename(from: try path(parent, name), to: FilePath(base: directory, components: [hidden]), noReplace: true),
                of: inode(at: place))
            _ = await hide(open, directory, hidden)
        } else {
            do throws(FileFailure) { try await ask(.remove(path: try path(parent, name), recursive: false), of: inode(at: place)) } catch {
                // The last close was quicker to take it away.
                guard error.code == .notFound, name.starts(with: Self.hiddenPrefix) else { throw error }
            }
        }
        state.withLock { $0.nodes.drop(place) }
    }

    func removeDirectory(_ parent: UInt64, _ name: [UInt8]) async throws(FileFailure) {
        if let directory = inode(at: Place(parent: parent, name: name)) {
            _ = try await awaitCloses("remove") { $0.hasHiddenNames(in: directory) }
        }
        try await remove(parent, name)
    }

    /// Waits until the hidden names of files that are being closed are gone from a directory.
    func awaitHiddenRemovals(in directory: InodeID) async {
        let end = ContinuousClock.now + options.closingPatience
        for closing in state.withLock({ $0.closing.values.filter { $0.hiddenIn == directory } }) {
            await closing.isOver.wait(atMost: end - .now)
        }
    }

    /// A hidden name is all that an open file has: it is not taken from it, as by Linux's NFS client (DCACHE_NFSFS_RENAMED in fs/namei.c). The
    /// kernel tells of closes by itself, and of a few at a time: that of this file may be behind those under way.
    private func requireUnkept(_ place: Place, _ operation: String) async throws(FileFailure) {
        guard place.name.starts(with: Self.hiddenPrefix) else { return }
        let directory = try inode(place.parent)
        guard try await awaitCloses(operation, while: { $0.keeps(place.name, in: directory) }) else {
            throw .refused(.busy, operation, "the name belongs to a removed file that is still open")
        }
    }

    /// close(2) returns before the kernel sends RELEASE. Waits while releases keep coming; false if `isInUse` holds after the last.
    private func awaitCloses(_ operation: String, while isInUse: (State) -> Bool) async throws(FileFailure) -> Bool {
        var lastClose = ContinuousClock.now
        let end = lastClose + options.closingPatience
        while state.withLock({ isInUse($0) }) {
            let now = ContinuousClock.now
            if state.withLock({ !$0.closing.isEmpty }) { lastClose = now }
            guard now < end, now - lastClose < Self.closesApart else { return false }
            do { try await Task.sleep(for: .milliseconds(2)) } catch { throw .refused(.wouldBlock, operation, "interrupted") }
        }
        return true
    }
    /// After so long without a close the kernel has none left to tell.
    private static let closesApart = Duration.milliseconds(100)

    /// Programs remove what they have just closed, and are here before it is: hidden for that moment, it could be opened by other hosts that
    /// still know it by its name. So SQLite would find the journal of a transaction that is over, and undo it.
    private func awaitClosing(_ place: Place) async throws(FileFailure) {
        let end = ContinuousClock.now + options.closingPatience
        while .now < end {
            let next = state.withLock { state -> Flight? in
                guard let number = state.nodes.number(at: place), let opens = state.nodes[number]?.opens, opens > 0 else { return nil }
                // In any order: all are waited for, where nobody else has it open.
                let closing = state.closing.values.filter { $0.node == number }
                return closing.count == opens ? closing.first?.isOver : nil
            }
            guard let next else { return }
            await next.wait(atMost: end - .now)
            if Task.isCancelled { throw .refused(.wouldBlock, "remove", "interrupted") }
        }
    }

    /// Whoever opens a file while its name is taken away waits for that. The file may be gone then, which the kernel is told (ESTALE): it
    /// looks the name up again, and opens what has it now. One that was opened in between would be gone under its reader.
    func awaitLeaving(_ number: UInt64) async {
        while !Task.isCancelled, let leaving = state.withLock({ $0.leaving.values.first { $0.node == number } }) {
            await leaving.isOver.wait()
        }
    }

    func hasLeft(_ place: Place) { state.withLock { $0.leaving.removeValue(forKey: place) }?.isOver.end() }

    /// Returns the file's number if it is open here and this is its last name. New opens wait until `hasLeft` even then, because the
    /// last close may come first and remove the hidden name.
    private func openTarget(_ place: Place) async throws(FileFailure) -> UInt64? {
        try await awaitClosing(place)
        let found = state.withLock { state -> Node? in
            guard let node = state.nodes.number(at: place).flatMap({ state.nodes[$0] }) else { return nil }
            state.leaving[place] = Closing(node: node.number, writes: false)
            return node
        }
        guard let node = found, node.opens > 0, node.hidden == nil else { return nil }
        let now = try await attributes(.stat(path: try path(place.parent, place.name), followLinks: false))
        return now.inode == node.inode && now.type == .file && now.links == 1 ? node.number : nil
    }

    /// It has this name until the last close. Where that was meanwhile the name is taken away here, and the answer is false.
    private func hide(_ number: UInt64, _ directory: InodeID, _ name: [UInt8]) async -> Bool {
        let isOpen = state.withLock { state in
            state.nodes.update(number) { node in
                if node.opens > 0 { node.use.hidden = (directory, name) }
                return node.opens > 0
            } ?? false
        }
        if !isOpen { _ = try? await ask(.remove(path: FilePath(base: directory, components: [name]), recursive: false)) }
        return isOpen
    }

    private static let hiddenPrefix = Array(".atoll-open-".utf8)

    private static func hiddenName() -> [UInt8] {
        let digits = String(UInt64.random(in: 0 ... .max), radix: 16)
        return hiddenPrefix + Array((String(repeating: "0", count: 16 - digits.count) + digits).utf8)
    }

    // MARK: Renaming

    func rename(_ from: Place, to: Place, flags: UInt32) async throws(FileFailure) {
        let (noReplace, exchange): (UInt32, UInt32) = (1, 2)
        guard flags == 0 || flags == noReplace || flags == exchange else {
            throw .refused(.invalid, "rename", "unsupported flag")
        }
        for place in [from, to] { try await requireUnkept(place, "rename") }
        let (source, target) = (try path(from.parent, from.name), try path(to.parent, to.name))
        // Who looks at the new name finds all that was written. A program that ended without close(2) leaves that to the kernel, which does not
        // wait for it.
        if let moved = state.withLock({ $0.nodes.number(at: from) }) { try? await settle(moved, waits: false) }
        await awaitWriterCloses()
        if flags == exchange {
            try await ask(.exchange(source, target), of: inode(at: from))
            state.withLock { state in
                let (one, other) = (state.nodes.number(at: from), state.nodes.number(at: to))
                state.nodes.drop(from)
                state.nodes.drop(to)
                if let one { state.nodes.move(one, to: to) }
                if let other { state.nodes.move(other, to: from) }
            }
            return
        }
        // A file that is replaced while it is open gets a hidden name first; its name is never without a file.
        defer { hasLeft(to) }
        let open = flags == noReplace ? nil : try await replacedTarget(to, by: from)
        do throws(FileFailure) {
            try await ask(.rename(from: source, to: target, noReplace: flags == noReplace), of: inode(at: from))
        } catch {
            if let open { await unhide(open) }
            throw error
        }
        state.withLock { state in
            let moved = state.nodes.number(at: from)
            state.nodes.drop(from)
            state.nodes.drop(to)
            if let moved { state.nodes.move(moved, to: to) }
        }
    }

    private func replacedTarget(_ place: Place, by other: Place) async throws(FileFailure) -> UInt64? {
        let open: UInt64?
        do throws(FileFailure) { open = try await openTarget(place) } catch {
            guard error.code == .notFound else { throw error }
            return nil
        }
        guard let open, state.withLock({ $0.nodes.number(at: other) }) != open else { return nil }
        let directory = try inode(place.parent)
        let hidden = Self.hiddenName()
        try await ask(.link(existing: try path(open), new: FilePath(base: directory, components: [hidden])))
        return await hide(open, directory, hidden) ? open : nil
    }

    private func unhide(_ number: UInt64) async {
        let hidden = state.withLock { state in
            state.nodes.update(number) { node -> FilePath? in
                defer { node.use.hidden = nil }
                return node.hidden.map { FilePath(base: $0.directory, components: [$0.name]) }
            } ?? nil
        }
        if let hidden { _ = try? await ask(.remove(path: hidden, recursive: false)) }
    }
}

extension MountedFiles.State {
    fileprivate func hasHiddenNames(in directory: InodeID) -> Bool {
        files.values.contains { nodes[$0.node]?.hidden?.directory == directory }
            || closing.values.contains { $0.hiddenIn == directory || nodes[$0.node]?.hidden?.directory == directory }
    }

    /// Whether that is the hidden name of a file which a program has open.
    fileprivate func keeps(_ name: [UInt8], in directory: InodeID) -> Bool {
        files.contains { open, file in
            guard closing[open] == nil, let hidden = nodes[file.node]?.hidden else { return false }
            return hidden.directory == directory && hidden.name == name
        }
    }
}
