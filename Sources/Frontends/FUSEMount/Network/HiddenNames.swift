import FileAPI
import Primitives
import Synchronization

/// Keeps a file that is removed while open under a hidden name until its last close, as NFS clients do.
final class HiddenNames: Sendable {
    private static let prefix: [UInt8] = HiddenName.prefix
    /// After this long without a close, the kernel has none left to send.
    private static let closesApart = Duration.milliseconds(100)

    private struct Removal {
        let node: UInt64
        /// The directory, if the name is a hidden one.
        var hiddenIn: InodeID?
        let isOver = Flight()
    }

    private let calls: SessionCalls
    private let inodes: Inodes
    private let closes: Closes
    private let timeout: Duration
    /// The names that are being removed. Opens of their files wait. This lock is taken before that of `inodes`.
    private let removals = Mutex<[Place: Removal]>([:])

    init(_ calls: SessionCalls, _ inodes: Inodes, _ closes: Closes, timeout: Duration) {
        (self.calls, self.inodes, self.closes, self.timeout) = (calls, inodes, closes, timeout)
    }

    /// Ends when the hidden names that are being removed are gone.
    var pendingRemovals: [Flight] { removals.withLock { $0.values.filter { $0.hiddenIn != nil }.map(\.isOver) } }

    func isRemoving(_ number: UInt64) -> Bool { removals.withLock { $0.values.contains { $0.node == number } } }

    /// The file may be gone afterwards. Its open then returns ESTALE, and the kernel looks the name up again.
    func awaitRemoval(of number: UInt64) async {
        while !Task.isCancelled, let removal = removals.withLock({ $0.values.first { $0.node == number } }) { await removal.isOver.wait() }
    }

    /// Removes the name `place`, or renames `source` over it.
    func unlink(_ place: Place, replacingBy source: Place?, if known: NameConditions) async throws(FileFailure) {
        if source == nil, let directory = inodes.with({ $0.node(at: place) }), directory.isDirectory {
            _ = try await awaitCloses("remove") { hasHiddenNames(in: directory.inode) }
        }
        let object = inodes.with { $0.node(at: source ?? place)?.inode }
        defer { removals.withLock { $0.removeValue(forKey: place) }?.isOver.end() }
        var open: Node?
        do throws(FileFailure) { open = try await lastNameOfOpenFile(place) } catch {
            guard error.code == .notFound, source != nil else { throw error }
        }
        if let open, open.failure != nil, source == nil || open.inode != object {
            try await calls.unlink(place, replacingBy: source, wrap: known.guarding)
            return inodes.with { $0.didRemoveOpenFile(open.number) }
        }
        guard let open, source == nil || open.inode != object else {
            do throws(FileFailure) { try await calls.unlink(place, replacingBy: source, wrap: known.guarding) } catch {
                // The last close was quicker to remove it.
                guard error.code == .notFound, source == nil, place.name.starts(with: Self.prefix) else { throw error }
            }
            return
        }
        let directory = try await calls.resolved(place.parent).path
        let hidden = directory.appending(Self.newName())
        guard source != nil else {
            try await calls.ask(known.guarding(.rename(from: directory.appending(place.name), to: hidden, noReplace: true)))
            return await hide(open.number, as: hidden)
        }
        // A link, so that the name is never without a file.
        do throws(FileFailure) { try await calls.ask(.link(existing: open.path, new: hidden)) } catch {
            if error.isUndecided { Task { await remove(hidden) } }
            throw error
        }
        await hide(open.number, as: hidden)
        do throws(FileFailure) { try await calls.unlink(place, replacingBy: source, wrap: known.guarding) } catch {
            if let hidden = inodes.with({ $0.unhide(open.number) }) { await remove(hidden) }
            throw error
        }
    }

    /// Removes the hidden name after the last close.
    func didClose(_ number: UInt64) async {
        // Hidden names are unique, whatever their directory.
        func key(_ hidden: FilePath) -> Place { Place(parent: 0, name: hidden.name ?? []) }
        let hidden = removals.withLock { removals -> FilePath? in
            let name = inodes.with { table -> FilePath? in
                guard let node = table[number], node.opens == 0, node.hidden != nil else { return nil }
                table.didRemoveOpenFile(number)
                return table.unhide(number)
            }
            guard let hidden = name else { return nil }
            removals[key(hidden)] = Removal(node: number, hiddenIn: hidden.base)
            return hidden
        }
        guard let hidden else { return }
        await remove(hidden)
        removals.withLock { $0.removeValue(forKey: key(hidden)) }?.isOver.end()
    }

    /// Waits until the hidden names of files that are being closed are gone from a directory.
    func awaitRemovals(in directory: InodeID) async {
        let end = ContinuousClock.now + timeout
        let closing = closes.all.values.filter { inodes[$0.node]?.hidden?.base == directory }.map(\.isOver)
        for flight in closing + removals.withLock({ $0.values.filter { $0.hiddenIn == directory }.map(\.isOver) }) {
            await flight.wait(atMost: end - .now)
        }
    }

    /// A hidden name is all that an open file has, so it cannot be removed or renamed (DCACHE_NFSFS_RENAMED in fs/namei.c).
    func requireUnused(_ place: Place, _ operation: String) async throws(FileFailure) {
        guard place.name.starts(with: Self.prefix), let name = inodes[place.parent]?.path.appending(place.name) else { return }
        let isFree = try await awaitCloses(operation) {
            let closing = closes.all
            return inodes.with { table in table.opens.files.contains { closing[$0.key] == nil && table[$0.value.node]?.hidden == name } }
        }
        guard isFree else { throw .refused(.busy, operation, "the name belongs to a removed file that is still open") }
    }

    private func hasHiddenNames(in directory: InodeID) -> Bool {
        let closing = closes.all.values.map(\.node)
        return inodes.with { table in (table.opens.files.values.map(\.node) + closing).contains { table[$0]?.hidden?.base == directory } }
            || removals.withLock { $0.values.contains { $0.hiddenIn == directory } }
    }

    /// Waits while releases keep coming. Returns false if `isInUse` still holds after the last.
    private func awaitCloses(_ operation: String, while isInUse: () -> Bool) async throws(FileFailure) -> Bool {
        var lastClose = ContinuousClock.now
        let end = lastClose + timeout
        while isInUse() {
            let now = ContinuousClock.now
            if !closes.all.isEmpty { lastClose = now }
            guard now < end, now - lastClose < Self.closesApart else { return false }
            do { try await Task.sleep(for: .milliseconds(2)) } catch { throw .refused(.wouldBlock, operation, "interrupted") }
        }
        return true
    }

    /// Returns the file if it is open here and this is its last name. New opens wait from here on in either case.
    private func lastNameOfOpenFile(_ place: Place) async throws(FileFailure) -> Node? {
        // Programs remove what they have just closed. If it were hidden for that moment, another host could still open it: SQLite would
        // find the journal of a finished transaction, and roll that back.
        let end = ContinuousClock.now + timeout
        while .now < end, let node = inodes.with({ $0.node(at: place) }), case let closing = closes.of(node.number),
            closing.count == node.opens, let next = closing.first
        {
            await next.isOver.wait(atMost: end - .now)
            if Task.isCancelled { throw .refused(.wouldBlock, "remove", "interrupted") }
        }
        let found = removals.withLock { removals -> Node? in
            guard let node = inodes.with({ $0.node(at: place) }) else { return nil }
            removals[place] = Removal(node: node.number)
            return node
        }
        guard let node = found, node.type == .file, node.opens > 0, node.hidden == nil else { return nil }
        guard node.failure == nil || node.use.isMapped else { return nil }
        let now = try await calls.stat(place.parent, place.name)
        return now.inode == node.inode && now.links == 1 ? node : nil
    }

    /// If the last close came meanwhile, the name is removed at once.
    private func hide(_ number: UInt64, as name: FilePath) async { if !inodes.with({ $0.hide(number, as: name) }) { await remove(name) } }

    private func remove(_ hidden: FilePath) async {
        await calls.persistently([{ [calls] in try await calls.ask(.remove(path: hidden, recursive: false)) }])
    }

    private static func newName() -> [UInt8] {
        let digits = String(UInt64.random(in: 0 ... .max), radix: 16)
        return prefix + Array((String(repeating: "0", count: 16 - digits.count) + digits).utf8)
    }
}
