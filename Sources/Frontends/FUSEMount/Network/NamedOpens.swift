import FileAPI
import FileService
import Primitives
import Synchronization

/// Opens files of a network file system, and verifies at the leader that the name by which the kernel came still leads to the file.
///
/// FUSE does not say which name that was, so all that the kernel may have cached are verified. If one is stale, the open fails with ESTALE,
/// and the kernel looks its path up again (`OpenRetries`).
final class NamedOpens: Sendable {
    private typealias Prepared = OpenRetries.Prepared

    /// A file with more names always gets the retry.
    private static let verifiedNames = 12
    /// How long an open may take from the kernel's path walk to the mount.
    private static let transit = Duration.seconds(10)

    private let calls: SessionCalls
    private let inodes: Inodes
    private let nameLifetime: Duration
    private let retries = Mutex(OpenRetries())

    init(_ calls: SessionCalls, _ inodes: Inodes, options: MountOptions) {
        (self.calls, self.inodes, nameLifetime) = (calls, inodes, .seconds(options.attributeSeconds) + Self.transit)
    }

    // MARK: Lookups

    /// Answers the lookup of a retry from its prepared files, if it can, and any other lookup by `cached`.
    func entry(at place: Place, thread: Int32, cached: () async -> Entry?) async -> Entry? {
        guard let retry = retries.withLock({ $0.didLookUp(place, by: thread) }) else { return await cached() }
        guard let prepared = retry.prepared.first(where: { $0.place == retry.name }) else { return nil }
        let (attributes, freshness) = (prepared.attributes, inodes.freshness(asked: prepared.asked))
        return inodes.with { $0.present($0.give(attributes.inode, attributes.type, at: place), attributes, freshness) }
    }

    func note(_ outcome: CallOutcome, of thread: Int32) async {
        let unused = retries.withLock { retries in
            switch outcome {
            case .missing: retries.didMiss(thread)
            case .stale: retries.didFail(thread)
            case .created: retries.take(thread)?.prepared ?? []
            }
        }
        await abandon(unused)
    }

    /// Call before a lookup fails with ESTALE. Returns false if it must not, because it may belong to the kernel's only retry.
    func beginRetry(of place: Place, by thread: Int32) async -> Bool {
        guard let unused = retries.withLock({ $0.beginRetry(of: place, by: thread) }) else { return false }
        await abandon(unused)
        return true
    }

    func didFind(_ thread: Int32) { retries.withLock { $0.didFind(thread) } }

    func endExpiredRetries() async { await abandon(retries.withLock { $0.removeExpired() }) }

    // MARK: Opening

    /// `last` is the name by which the kernel has found the file most recently.
    func open(_ number: UInt64, at last: Place?, writes: Bool, thread: Int32) async throws(FileFailure) -> OpenedHandle {
        let (node, taken) = (try await calls.resolved(number), retries.withLock { $0.take(thread) })
        let retry = taken?.isExpired == false ? taken : nil
        let ready = retry?.prepared.first { $0.place == retry?.name && $0.attributes.inode == node.inode && $0.writes == writes }
        await abandon(taken?.prepared.filter { $0.handle != ready?.handle } ?? [])
        if let ready { return OpenedHandle(id: ready.handle, attributes: ready.attributes, asked: ready.asked) }

        let lost = inodes.with { $0.lostNames.places(of: number, lifetime: nameLifetime, now: .now) }
        // A retry without a lookup has come by no name, as through /proc/self/fd.
        let isReopened = retry?.stale == number && retry?.lookedUp == nil && (node.opens > 1 || last == nil)
        let names = lost.reversed() + node.places.filter { !lost.contains($0) }
        let used = retry?.name.flatMap { names.contains($0) ? $0 : nil }
        guard !isReopened, let place = used ?? last ?? lost.last else { return try await open(node.path, writes: writes) }
        let others = used == nil ? names.filter { $0 != place } : []
        let asked = inodes.tick()
        let areOthersValid = others.isEmpty ? nil : Task.immediate { await allLead(others, to: node) }
        let first = try await prepare(place, of: node, writes: writes)
        if let first, first.attributes.inode == node.inode, await areOthersValid?.value != false {
            return OpenedHandle(id: first.handle, attributes: first.attributes, asked: first.asked)
        }

        let verified = Array(others.prefix(Self.verifiedNames))
        let prepared = await prepare(verified, of: node, writes: writes) + (first.map { [$0] } ?? [])
        let valid = prepared.filter { $0.attributes.inode == node.inode }.map(\.place)
        inodes.with { table in
            for stale in verified + [place] where !valid.contains(stale) && table.number(at: stale) == number {
                if table[stale.parent]?.touched ?? 0 < asked { table.lose(stale) }
            }
        }
        var next = taken == nil ? OpenRetries.Retry(stale: number, prepared: prepared) : OpenRetries.Retry()
        next.names = Set(others + [place])
        await abandon(retries.withLock { [next] in $0.add(next, for: thread) } + (taken == nil ? [] : prepared))
        throw .refused(.stale, "open", "another host has removed or replaced it")
    }

    private func allLead(_ places: [Place], to node: Node) async -> Bool {
        guard places.count <= Self.verifiedNames else { return false }
        let inode = node.inode
        let result = Mutex(true)
        await places.concurrently(width: Self.verifiedNames) { [calls] place in
            if (try? await calls.stat(place.parent, place.name))?.inode != inode { result.withLock { $0 = false } }
        }
        return result.withLock { $0 }
    }

    private func prepare(_ places: [Place], of node: Node, writes: Bool) async -> [Prepared] {
        let prepared = Mutex<[Prepared]>([])
        await places.concurrently(width: Self.verifiedNames) { [self] place in
            if let found = try? await prepare(place, of: node, writes: writes) { prepared.withLock { $0.append(found) } }
        }
        return prepared.withLock { $0 }
    }

    /// Opens the file that has this name now. Nil if the name is gone, or is not that of a file.
    private func prepare(_ place: Place, of node: Node, writes: Bool) async throws(FileFailure) -> Prepared? {
        let found: OpenedHandle
        do throws(FileFailure) {
            found = try await open(try await calls.resolved(place.parent).path.appending(place.name), writes: writes)
        } catch {
            guard [.notFound, .stale, .isDirectory, .notDirectory, .tooManySymlinks].contains(error.code) else { throw error }
            return nil
        }
        let prepared = Prepared(place: place, handle: found.id, attributes: found.attributes, asked: found.asked, writes: writes)
        if found.attributes.inode == node.inode { return prepared }
        // An open follows a symbolic link, whose target the retry's lookup must not return.
        if (try? await calls.stat(place.parent, place.name))?.type == .file { return prepared }
        await abandon([prepared])
        return nil
    }

    private func open(_ path: FilePath, writes: Bool) async throws(FileFailure) -> OpenedHandle {
        let asked = inodes.tick()
        let (handle, attributes) = try await calls.ask(.open(path: path, mode: writes ? .write : .read)).opened()
        return OpenedHandle(id: handle, attributes: attributes, asked: asked)
    }

    private func abandon(_ files: [Prepared]) async {
        for file in files { _ = try? await calls.ask(.close(handle: file.handle, abandon: true)) }
    }
}
