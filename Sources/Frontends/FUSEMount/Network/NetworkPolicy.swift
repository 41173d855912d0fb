import FileAPI
import Primitives
import Synchronization

/// A network file system's mount: other hosts change files at any time, so each open verifies its name and attributes at the leader.
final class NetworkPolicy: MountPolicy {
    private static let renewedAtOnce = 64
    /// An open verifies this many further names of its file. With more, the kernel looks its path up again instead.
    private static let verifiedNames = 8

    let hiddenNames: HiddenNames
    private let calls: SessionCalls
    private let inodes: Inodes
    private let prefetcher: NamePrefetcher
    private let networkLocks: NetworkLocks
    private let retries = Mutex(OpenRetries())

    init(_ calls: SessionCalls, _ inodes: Inodes, _ prefetcher: NamePrefetcher, _ locks: NetworkLocks, _ hiddenNames: HiddenNames) {
        (self.calls, self.inodes, self.prefetcher, networkLocks, self.hiddenNames) = (calls, inodes, prefetcher, locks, hiddenNames)
    }

    var locks: any FileLocks { networkLocks }

    func knownEntry(at place: Place, thread: Int32) async -> Entry? {
        guard let prepared = retries.withLock({ $0.prepared(at: place, for: thread) }) else {
            return place.isDatabaseLog ? nil : await prefetcher.entry(at: place)
        }
        let (attributes, freshness) = (prepared.attributes, inodes.freshness(asked: prepared.asked))
        return inodes.with { $0.present($0.give(attributes.inode, attributes.type, at: place), attributes, freshness) }
    }

    /// Another host may be about to create the file that a program polls for.
    func cacheMissing(_ place: Place, asked: UInt64) -> Double? { nil }
    func willLink(_ number: UInt64, as name: [UInt8]) {}
    func didCreate(_ place: Place) {}

    func unlink(_ place: Place, replacingBy source: Place?) async throws(FileFailure) {
        try await hiddenNames.unlink(place, replacingBy: source)
    }

    // MARK: Opening

    func willOpen(_ number: UInt64) {}

    func open(_ number: UInt64, at place: Place?, writes: Bool, thread: Int32) async throws(FileFailure) -> OpenedHandle {
        try await networkLocks.memory.share(number, writes: writes)
        let (node, retry) = (try await calls.resolved(number), retries.withLock { $0.take(thread) })
        if let retry, let prepared = retry.prepared {
            if !retry.isExpired, prepared.attributes.inode == node.inode, prepared.writes == writes {
                return OpenedHandle(id: prepared.handle, attributes: prepared.attributes, asked: prepared.asked)
            }
            await abandon(prepared.handle)
        }
        // A second attempt at the same file came by another hard link, or by no name at all, as through /proc/self/fd.
        guard retry?.stale != number || retry?.isExpired == true, let place else { return try await open(node.path, writes: writes) }
        // The kernel may have cached the name for seconds, and the file may live on under another one.
        let name = try await calls.resolved(place.parent).path.appending(place.name)
        // FUSE does not say by which of the file's names the kernel came, unless it has just looked the path up for a retry.
        let isLookedUp = retry.map { !$0.isExpired && node.known > $0.asked } ?? false
        let others = isLookedUp ? [] : node.places.filter { $0 != place }
        let areOthersCurrent = others.isEmpty ? nil : Task.immediate { await verify(others, of: node) }
        var prepared: OpenRetries.Prepared?
        do throws(FileFailure) {
            let found = try await open(name, writes: writes)
            let isSame = found.attributes.inode == node.inode
            if isSame, await areOthersCurrent?.value != false { return found }
            // An open follows a symbolic link, whose target the retry's lookup must not return.
            if !isSame, (try? await calls.stat(place.parent, place.name))?.type == .file {
                prepared = .init(place: place, handle: found.id, attributes: found.attributes, asked: found.asked, writes: writes)
            } else {
                await abandon(found.id)
            }
        } catch {
            guard [.notFound, .stale, .isDirectory, .notDirectory, .tooManySymlinks].contains(error.code) else { throw error }
        }
        let next = OpenRetries.Retry(stale: number, prepared: prepared, asked: inodes.tick())
        if let unused = retries.withLock({ $0.add(next, for: thread) }) { await abandon(unused) }
        throw .refused(.stale, "open", "another host has removed or replaced it")
    }

    /// Whether all these names still lead to the node. The kernel drops those that do not.
    private func verify(_ places: [Place], of node: Node) async -> Bool {
        guard places.count <= Self.verifiedNames else { return false }
        let (number, inode) = (node.number, node.inode)
        let stale = Mutex<[Place]>([])
        await places.forEach(atOnce: Self.verifiedNames) { [calls] place in
            if (try? await calls.stat(place.parent, place.name))?.inode != inode { stale.withLock { $0.append(place) } }
        }
        let found = stale.withLock { $0 }
        inodes.with { $0.effects += found.map { .withdrawName($0, number) } }
        return found.isEmpty
    }

    private func open(_ path: FilePath, writes: Bool) async throws(FileFailure) -> OpenedHandle {
        let asked = inodes.tick()
        let (handle, attributes) = try await calls.ask(.open(path: path, mode: writes ? .write : .read)).opened()
        return OpenedHandle(id: handle, attributes: attributes, asked: asked)
    }

    private func abandon(_ handle: HandleID) async { _ = try? await calls.ask(.close(handle: handle, abandon: true)) }

    func didCreate(_ number: UInt64, handle: HandleID) async throws(FileFailure) {
        do throws(FileFailure) { try await networkLocks.memory.share(number, writes: true) } catch {
            await abandon(handle)
            throw error
        }
    }

    func sharesPages(_ number: UInt64) -> Bool { networkLocks.memory.isHeld(number) }
    func didClose(_ number: UInt64) async { await networkLocks.memory.didClose(number) }

    // MARK: Leases

    /// Lets the leader know which files are still open, so that they stay readable if another host removes them. Its leases last a minute.
    func maintain() async {
        while (try? await Task.sleep(for: .seconds(15))) != nil {
            for handle in retries.withLock({ $0.removeExpired() }) { await abandon(handle) }
            // Files with pending writes are flushed every few seconds, which renews their leases.
            let handles = inodes.with { table in
                var handles: [UInt64: HandleID] = [:]
                for file in table.opens.files.values where table[file.node]?.pending == nil {
                    handles[file.node] = file.reader ?? handles[file.node] ?? table[file.node]?.writer
                }
                return Array(handles.values)
            }
            await handles.forEach(atOnce: Self.renewedAtOnce) { _ = try? await self.calls.ask(.read(handle: $0, offset: 0, length: 0)) }
        }
    }
}
