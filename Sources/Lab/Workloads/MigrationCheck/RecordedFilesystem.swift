internal import FileTrace

/// The recordings of one file system, summarised by path.
struct RecordedFilesystem: Sendable {
    let traceName: String
    /// Nil while no recording has described its mount.
    private(set) var id: String?
    private(set) var name: String
    private(set) var hosts: [RecordedHost] = []
    /// Parents come before their entries.
    private(set) var histories: [RecordedPath] = []
    private(set) var operationCount = 0
    private(set) var size = 0
    private var indexByPath: [String: Int] = [:]  // looked up only
    private var recordings: [(name: String, mount: Trace.Mount?)] = []

    /// SQLite's pending, reserved and shared bytes.
    private static let sqliteLockBytes: Range<UInt64> = 0x4000_0000..<0x4000_0200

    init(traceName: String) {
        self.traceName = traceName
        name = traceName
    }

    func index(of path: String) -> Int? { indexByPath[path] }

    var gaps: [RecordingGap] {
        recordings.compactMap { recording -> RecordingGap? in
            guard let mount = recording.mount else { return RecordingGap(.undated, recording: recording.name) }
            if mount.isCut { return RecordingGap(.cut, recording: recording.name) }
            if mount.ended == nil { return RecordingGap(.unfinished, recording: recording.name) }
            return hosts.count > 1 && mount.filesystem.hasPrefix("volume/") ? RecordingGap(.volume, recording: recording.name) : nil
        }
    }

    mutating func add(_ trace: Trace, named recording: String) {
        if let mount = trace.mount { (id, name) = (mount.id, mount.filesystem) }
        let first = hosts.count
        let names = trace.clients.count > 1 ? trace.clients.map { "\(recording):\($0.name)" } : [recording]
        for name in names { hosts.append(RecordedHost(name: name, recording: recordings.count, mount: trace.mount)) }
        recordings.append((recording, trace.mount))
        let start = trace.mount?.began ?? trace.mount?.mounted ?? .zero
        let root = trace.mount?.root ?? ""
        func rooted(_ path: String) -> String { root.isEmpty || path.isEmpty ? root + path : root + "/" + path }
        // A recorder adds commits and reloads for the replay. The program did not make them.
        for var event in trace.events where event.verb != .commit && event.verb != .reload {
            (event.at, event.client) = (start + event.at, first + event.client)
            (event.path, event.to) = (rooted(event.path), rooted(event.to))
            // Without flags, any open for writing may have created its file.
            if trace.mount == nil, event.verb == .create, event.flags.isEmpty { event.flags = [.new] }
            add(event)
            operationCount += 1
        }
    }

    private mutating func add(_ event: Trace.Event) {
        let index = history(event.path)
        switch event.verb {
        case .stat: update(index, event) { $0.lastFound = event.at }
        case .open, .read: update(index, event) { ($0.lastFound, $0.hasOpened, $0.hasGivenUp) = (event.at, true, false) }
        case .missing: update(index, event) { ($0.lastMissed, $0.hasGivenUp) = (event.at, true) }
        case .list:
            histories[index].isDirectory = true
            update(index, event) { $0.lastListed = event.at }
        case .create: open(index, event)
        case .write: write(index, event)
        case .copy:
            update(index, event) { ($0.lastFound, $0.hasOpened, $0.hasGivenUp) = (event.at, true, false) }
            write(history(event.to), event)
        case .setattr:
            if event.flags.contains(.truncate) { return edit(index, event) }
            update(index, event) { $0.touchTimes.append(event.at) }
            size += 1
        case .mkdir:
            histories[index].isDirectory = true
            update(index, event) { $0.changeTimes.append(event.at) }
            create(index, event, isClaim: true)
        case .symlink: link(index, event)
        case .link:
            let target = history(event.to)
            if event.path.utf8.starts(with: (event.to + "|").utf8) { histories[target].isLinkedAsLock = true }
            link(target, event)
        case .remove: remove(index, event, releases: true)
        case .rename: rename(index, to: history(event.to), event)
        case .lock, .lockShared:
            if Self.sqliteLockBytes.contains(event.offset), (1...512).contains(event.bytes) { histories[index].hasSQLiteLock = true }
            update(index, event) { if event.verb == .lock { $0.hasLockedExclusively = true } }
        case .sync, .close, .unlock, .commit, .reload: break
        }
    }

    private mutating func open(_ index: Int, _ event: Trace.Event) {
        let isExclusive = event.flags.contains(.exclusive)
        let isNew = isExclusive || event.flags.contains(.new)
        update(index, event) { use in
            (use.hasOpened, use.hasGivenUp) = (true, false)
            if event.flags.contains(.append) { use.hasOpenedToAppend = true }
            if !isNew { use.lastFound = event.at }
        }
        if isNew || event.flags.contains(.truncate) { edit(index, event) }
        if isNew { create(index, event, isClaim: isExclusive) }
    }

    private mutating func write(_ index: Int, _ event: Trace.Event) {
        histories[index].isFilled = true
        edit(index, event)
        update(index, event) { $0.hasWritten = true }
    }

    private mutating func link(_ index: Int, _ event: Trace.Event) {
        histories[index].isFilled = true
        edit(index, event)
        create(index, event, isClaim: true)
    }

    private mutating func rename(_ index: Int, to target: Int, _ event: Trace.Event) {
        // Git releases `index.lock` by renaming it to `index`.
        remove(index, event, releases: histories[index].hasLockName)
        update(index, event) { use in
            use.finalName = use.hasCreated ? target : nil
            use.departureTimes.append(event.at)
        }
        histories[target].isFilled = true
        edit(target, event)
        update(target, event) { $0.arrivalTimes.append(event.at) }
        changeEntry(target, event)
    }

    private mutating func edit(_ index: Int, _ event: Trace.Event) {
        update(index, event) { use in
            use.changeTimes.append(event.at)
            (use.hasEdited, use.finalName) = (true, nil)
        }
        size += 1
    }

    private mutating func create(_ index: Int, _ event: Trace.Event, isClaim: Bool) {
        update(index, event) { use in
            (use.hasCreated, use.holdsClaim, use.finalName) = (true, isClaim, nil)
            if isClaim { use.claimTimes.append(event.at) }
        }
        changeEntry(index, event)
    }

    private mutating func remove(_ index: Int, _ event: Trace.Event, releases: Bool) {
        var heldClaim = false
        update(index, event) { use in
            heldClaim = use.holdsClaim
            use.removalTimes.append(event.at)
            (use.hasEdited, use.holdsClaim, use.finalName) = (true, false, nil)
        }
        if heldClaim, releases { histories[index].releaseCount += 1 }
        changeEntry(index, event)
    }

    private mutating func changeEntry(_ index: Int, _ event: Trace.Event) {
        guard let parent = histories[index].parent else { return }
        histories[parent].isFilled = true
        update(parent, event) { $0.entryTimes.append(event.at) }
        size += 2
    }

    private mutating func update(_ index: Int, _ event: Trace.Event, _ change: (inout RecordedPath.Use) -> Void) {
        let known = histories[index].uses.lastIndex { $0.host == event.client }
        let position = known ?? histories[index].uses.count
        if known == nil {
            histories[index].uses.append(RecordedPath.Use(host: event.client))
            size += Self.entrySize
        }
        change(&histories[index].uses[position])
    }

    /// A path or a use takes about as much memory as this many times.
    private static let entrySize = 16

    /// Adds the path and its parents if they are new.
    private mutating func history(_ path: String) -> Int {
        if let known = indexByPath[path] { return known }
        var parent: Int?
        if !path.isEmpty {
            let directory = history(path.utf8.lastIndex(of: UInt8(ascii: "/")).map { String(path[..<$0]) } ?? "")
            histories[directory].isDirectory = true
            parent = directory
        }
        indexByPath[path] = histories.count
        histories.append(RecordedPath(path: path, parent: parent))
        size += Self.entrySize + path.utf8.count / 16
        return histories.count - 1
    }
}
