import FileAPI
import FileService
import Primitives

/// A volume's mount: it shows one snapshot and its own changes, so the kernel may cache everything until the next snapshot.
struct VolumePolicy: MountPolicy {
    let calls: SessionCalls
    let inodes: Inodes
    let closes: Closes
    let options: MountOptions
    /// Nil if the session has no snapshots.
    let renewal: SnapshotRenewal?
    let locks: any FileLocks
    /// It stays empty: the session keeps removed open files as orphans.
    let hiddenNames: HiddenNames

    func knownEntry(at place: Place, thread: Int32) -> Entry? { nil }
    func admit(_ entry: Entry, at place: Place, thread: Int32) -> Entry { entry }
    func note(_ outcome: CallOutcome, of thread: Int32) {}

    func cacheMissing(_ place: Place, asked: UInt64) -> Double? {
        guard options.attributeSeconds > 0 else { return nil }
        let span = options.cachesUntilReload ? NodeTable.longLifetime : options.attributeSeconds
        return renewal?.cacheMissing(place, inodes.freshness(asked: asked), span: span)
    }

    /// flufl.lock takes a lock by linking a file called `name|host|process|…` as `name`. Two hosts could each stage that link.
    func willLink(_ number: UInt64, as name: [UInt8], thread: Int32) throws(FileFailure) {
        guard !options.localLocks, inodes[number]?.places.contains(where: { $0.name.starts(with: name + "|".utf8) }) == true else { return }
        (locks as? VolumeLocks)?.didRefuseLockFile(of: thread)
        throw .refused(.notSupported, "link", "a volume has no locks that hold between hosts, and this link is a lock file")
    }

    func didCreate(_ place: Place) { renewal?.didCreate(place) }

    /// The session keeps the file until the kernel forgets it, because an open may already be on its way.
    func unlink(_ place: Place, replacingBy source: Place?, if known: NameConditions) async throws(FileFailure) {
        await closes.awaitWriters()
        var victim = inodes.with { $0.node(at: place) }
        if let number = victim?.number { victim = try await calls.resolved(number) }
        guard let victim, !victim.isDirectory, !victim.isRetired else {
            return try await calls.unlink(place, replacingBy: source)
        }
        var endsFailedFile = false
        if victim.failure != nil { endsFailedFile = (try? await calls.stat(place.parent, place.name))?.links == 1 }
        try await calls.unlink(place, replacingBy: source) { .mount(.keepingOrphan($0)) }
        inodes.with { $0.didOrphan(victim.number, victim.inode) }
        if endsFailedFile { inodes.with { $0.didRemoveOpenFile(victim.number) } }
    }

    func checkPath(to number: UInt64) async throws(FileFailure) {
        guard number != NodeTable.root, try await renewal?.settleNames() == true else { return }
        throw .refused(.stale, "open", "an earlier removal or rename timed out")
    }

    /// Opens of a new snapshot's files wait until no name leads to the old one. A program that has read new content then finds no old.
    func willOpen(_ number: UInt64) async throws(FileFailure) {
        try await checkPath(to: number)
        let node = try await calls.resolved(number)
        if !node.isRetired { await renewal?.renew(upTo: node.firstEpoch) }
    }

    func open(_ number: UInt64, at place: Place?, writes: Bool, thread: Int32) async throws(FileFailure) -> OpenedHandle {
        let asked = inodes.tick()
        let (handle, attributes) = try await calls.perform(on: number) { .open(path: $0, mode: writes ? .write : .read) }.opened()
        return OpenedHandle(id: handle, attributes: attributes, asked: asked)
    }

    func didCreate(_ number: UInt64, handle: HandleID) {}
    func sharesPages(_ number: UInt64) -> Bool { false }
    func didClose(_ number: UInt64) {}

    func maintain() async { await renewal?.run() }
}
