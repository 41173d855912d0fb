import FileAPI
import FileService
import Primitives
import Synchronization

// What the kernel believes of a volume: a snapshot, in which names come and go by programs of this mount alone, until its session moves on
// to another version.

/// Names that the kernel was told are missing, for at least as long as it believes that.
struct MissingNames {
    /// Of each span of time. Others are looked for each time.
    static let limit = 65_536

    private var (recent, earlier): (Set<Place>, Set<Place>) = ([], [])
    private var began = ContinuousClock.now

    /// False where there are too many. `span` is the longest time for which the kernel caches any of them, in seconds.
    mutating func insert(_ place: Place, span: Double) -> Bool {
        if .now - began >= .seconds(span) { (recent, earlier, began) = ([], recent, .now) }
        guard recent.count < Self.limit else { return false }
        recent.insert(place)
        return true
    }

    /// The name has been created.
    mutating func remove(_ place: Place) { recent.remove(place) }

    mutating func removeAll() -> Set<Place> {
        defer { (recent, earlier) = ([], []) }
        return recent.union(earlier)
    }
}

/// The last check of the kernel's caches against the session.
struct Renewal {
    /// Seconds for which the kernel keeps what is valid until a reload.
    static let lifetime: Double = 3_600

    /// `CachingSession.resets` and `NodeTable.tick` when it began.
    var resets: UInt64 = 0
    var began: UInt64 = 0
    /// Ends with it.
    var flight: Flight?
}

extension MountedFiles.State {
    /// Records a reply for the kernel. With `isLasting` it stays valid until the next reload, with two exceptions. A flush changes the
    /// times of a file that is being written. The root's attributes expire so that paths fail with ENOTCONN soon after the mount's process
    /// has died.
    mutating func present(_ number: UInt64, _ attributes: FileAttributes, asked: UInt64, isLasting: Bool, timeout: Double) -> Entry {
        let mayLast = isLasting && asked > renewal.began && number != NodeTable.root
        let entry = nodes.present(number, attributes, asked: asked) { node in
            mayLast && node.writer == nil && node.pending == nil ? Renewal.lifetime : timeout
        }
        return entry ?? Entry(number: number, attributes: attributes, seconds: timeout)
    }
}

extension MountedFiles {
    private static let checkedAtOnce = 16

    /// How long the kernel may believe that there is no such name (seconds); nil where it has to ask each time, as on a network file system:
    /// others may be about to make what a program waits for.
    func believesMissing(_ place: Place, asked: UInt64) -> Double? {
        guard options.kind == .volume, options.attributeSeconds > 0 else { return nil }
        let (isLasting, span) = (cachesUntilReload, options.cachesUntilReload ? Renewal.lifetime : options.attributeSeconds)
        return state.withLock { state in
            guard state.missing.insert(place, span: span) else { return nil }
            return isLasting && asked > state.renewal.began ? Renewal.lifetime : options.attributeSeconds
        }
    }

    var cachesUntilReload: Bool { options.cachesUntilReload && volume?.isCaching == true }

    /// How long the kernel may keep the attributes that it is about to get for an object, in seconds.
    func lifetime(ofAttributes number: UInt64) -> Double {
        guard options.cachesUntilReload, let until = state.withLock({ $0.nodes[number]?.lists?.until }) else {
            return options.attributeSeconds
        }
        return max(0, (until - .now) / .seconds(1))
    }

    /// Renews the kernel's caches when the session changes without a reload, as when a failover loses changes.
    package func followSnapshot() async {
        while volume != nil, (try? await Task.sleep(for: .milliseconds(100))) != nil { await renew(always: false) }
    }

    /// Detaches the files whose readers a failover has all lost. A new open would fill their pages with other content, which those
    /// readers would get without an error. Call before using a reply.
    func detachLostFiles() {
        guard let volume, case let losses = volume.inner.snapshot.losses, losses > 0,
            let files = state.withLock({ losses > $0.losses ? Array($0.files.values) : nil })
        else { return }
        let lost = Dictionary(grouping: files, by: \.node).filter { $0.value.allSatisfy { $0.reader.map(volume.isLost) == true } }
        state.withLock { state in
            guard losses > state.losses else { return }
            state.losses = losses
            for number in lost.keys { state.nodes.detach(number) }
        }
    }

    /// Waits for an earlier renewal, and starts another if the session has changed since that one began.
    func renew(always: Bool) async {
        let own = Flight()
        while let other = state.withLock({ state -> Flight? in
            defer { state.renewal.flight = state.renewal.flight ?? own }
            return state.renewal.flight
        }) {
            await other.wait()
            if Task.isCancelled { return }
        }
        defer {
            state.withLock { $0.renewal.flight = nil }
            own.end()
        }
        let resets = volume?.resets ?? 0
        let isNeeded = state.withLock { state in
            guard always || resets != state.renewal.resets else { return false }
            (state.renewal.resets, state.renewal.began) = (resets, state.nodes.tick())
            return true
        }
        // A task of its own: an interrupted command must not leave stale entries behind.
        if isNeeded { await Task { await invalidateChanges() }.value }
    }

    /// Invalidates the names that were missing, the names that now belong to another object, and the attributes that differ. Other names
    /// stay: the kernel would drop pages and working directories with them.
    private func invalidateChanges() async {
        guard let tell = notify.function else { return }
        let (numbers, missing) = state.withLock { ($0.nodes.nodes.keys.sorted(), $0.missing.removeAll()) }
        for place in missing { await tell(place.parent, .name(place.name)) }
        await withTaskGroup(of: Void.self) { group in
            for (index, number) in numbers.enumerated() {
                if index >= Self.checkedAtOnce { await group.next() }
                guard let node = state.withLock({ $0.nodes[number] }) else { continue }
                group.addTask { [places = node.places, inode = node.inode, old = node.attributes, until = node.lists?.until] in
                    var isCurrent = false
                    // `until` describes the attributes. A name that is cached until a reload may outlast them.
                    let mayBeCached = self.options.cachesUntilReload || until.map({ .now < $0 }) == true
                    for place in places where mayBeCached {
                        let found = await self.attributes(at: place)
                        let isDetached = self.state.withLock { $0.nodes.detached.contains(number) }
                        if found?.inode != inode || isDetached { await tell(place.parent, .name(place.name)) }
                        isCurrent = found.map { old?.looksLike($0) == true } ?? false
                    }
                    if !isCurrent { await self.invalidateAttributes(of: number) }
                }
            }
        }
    }

    /// An invalidation makes the kernel discard the attribute replies in flight. Opens therefore wait for this one, and it is skipped
    /// if an open has already made one.
    private func invalidateAttributes(of number: UInt64) async {
        let own = Flight()
        let isOpen = state.withLock { $0.nodes[number]?.opens ?? 0 > 0 }
        let current = isOpen ? try? await attributes(.stat(path: try path(number), followLinks: false)) : nil
        let needed = state.withLock { state -> (isWritten: Bool, earlier: Flight?)? in
            guard let node = state.nodes[number] else { return nil }
            state.nodes.update(number) { $0.lists?.until = .now }
            if node.writer == nil, !node.isKernelBehind, let current, node.attributes?.looksLike(current) == true { return nil }
            return (node.writer != nil, state.invalidations.updateValue(own, forKey: number))
        }
        guard let needed else { return }
        // Readers keep their content, and the next open drops the pages. Only writers move to the new version.
        await notify.function?(number, needed.isWritten ? .content : .attributes)
        await needed.earlier?.wait()
        state.withLock { if $0.invalidations[number] === own { $0.invalidations[number] = nil } }
        own.end()
    }

    private func attributes(at place: Place) async -> FileAttributes? {
        try? await attributes(.stat(path: try path(place.parent, place.name), followLinks: false))
    }
}

extension FileAttributes {
    /// Whether stat(2) shows the same for both.
    fileprivate func looksLike(_ other: FileAttributes) -> Bool {
        var other = other
        (other.changeID, other.parent, other.changedFrom, other.born) = (changeID, parent, changedFrom, born)
        return self == other
    }
}
