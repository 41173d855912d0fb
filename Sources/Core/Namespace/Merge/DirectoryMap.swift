import Primitives

/// Finds, for each directory that a change set names, the directory of the latest version that stands for it.
///
/// That is the one at the path where the session found or created it. Two of the session's directories never share one, and
/// ancestors map to ancestors, so the session's renames cannot form a cycle in the volume.
///
/// There is one exception to paths. If another commit has renamed a directory after the session wrote into it, those writes follow
/// it, as on a shared disk. A rank that commits its shard late thus still completes the checkpoint.
struct DirectoryMap {
    private let index: ChangeIndex
    // The tables are by raw inode number, for looking up only.
    /// The places of the session's directories, in its base and in its staged tree.
    private var basePlaces: [UInt64: EntryName] = [:]
    private var stagedPlaces: [UInt64: EntryName] = [:]
    private var origins: [UInt64: DirectoryOrigin] = [:]
    private let renames: [EntryName: [DirectoryRename]]
    private var found: [UInt64: InodeID] = [InodeID.root.rawValue: .root]
    /// The values of `found`.
    private var claimed: Set<UInt64> = [InodeID.root.rawValue]
    /// Directories that were found under another path than the session's.
    private(set) var followed: [InodeID] = []
    private var relocated: Set<UInt64> = []

    init(_ index: ChangeIndex, renames: RenameLog) {
        (self.index, self.renames) = (index, renames.renames(since: index.changes.base))
        let changes = index.changes
        var all: [InodeID] = []
        for hint in changes.directories where hint.id != .root {
            (basePlaces[hint.id.rawValue], stagedPlaces[hint.id.rawValue]) = (hint.name, hint.name)
            all.append(hint.id)
        }
        for entry in changes.entries {
            if let old = entry.old, old.type == .directory {
                basePlaces[old.inode.rawValue] = entry.name
                all.append(old.inode)
            }
            if let new = entry.new, new.type == .directory { stagedPlaces[new.inode.rawValue] = entry.name }
        }
        for origin in changes.origins { origins[origin.id.rawValue] = origin }
        // In the order of their creation: the first one that was made at a path is the one that met the others' directory.
        all += changes.inodes.filter { $0.id.isProvisional && $0.inode.isDirectory }.map(\.id).sorted()
        findAll(all, following: nil)
        guard all.contains(where: { self[$0] == nil && (!$0.isProvisional || wasRenamedLater($0)) }) else { return }
        findAll(all, following: DirectoryActivity(index, map: self))
    }

    subscript(directory: InodeID) -> InodeID? { found[directory.rawValue] }

    /// Whether a directory of the volume stands for one of the session's.
    func isClaimed(_ real: InodeID) -> Bool { claimed.contains(real.rawValue) }
    /// Whether the session's directory, or one above it, has followed a rename that the session did not make.
    func isRelocated(_ directory: InodeID) -> Bool { relocated.contains(directory.rawValue) }
    func origin(of directory: InodeID) -> DirectoryOrigin? { origins[directory.rawValue] }
    func basePlace(of directory: InodeID) -> EntryName? { basePlaces[directory.rawValue] }
    func stagedPlace(of directory: InodeID) -> EntryName? { stagedPlaces[directory.rawValue] }

    /// The place of the latest version that stands for one of the session's, and what is there.
    func entry(at place: EntryName) -> (place: EntryName, target: EntryTarget)? {
        guard let directory = self[place.directory], let target = index.before.entry(directory, place.name) else { return nil }
        return (EntryName(directory: directory, name: place.name), target)
    }

    /// The path at which the session found a place.
    func basePath(of place: EntryName) -> [UInt8] { path(of: place) { basePlace(of: $0) ?? stagedPlace(of: $0) } }
    /// The path at which the session left a place.
    func stagedPath(of place: EntryName) -> [UInt8] { path(of: place) { stagedPlace(of: $0) ?? basePlace(of: $0) } }

    /// The first place on the path to `place` that the latest version lacks.
    func firstMissing(above place: EntryName) -> EntryName {
        lineage(of: place, basePlace(of:)).first { self[$0.directory] != nil } ?? place
    }

    /// How many directories were above it in the session's base.
    func depth(of directory: InodeID) -> Int { basePlace(of: directory).map { lineage(of: $0, basePlace(of:)).count } ?? 0 }

    private func path(of place: EntryName, _ above: (InodeID) -> EntryName?) -> [UInt8] {
        Array(lineage(of: place, above).reversed().map(\.name).joined(separator: [UInt8(ascii: "/")]))
    }

    /// From `place` up. The bound ends the cycles of malformed changes.
    private func lineage(of place: EntryName, _ above: (InodeID) -> EntryName?) -> [EntryName] {
        var places = [place]
        while places.count <= basePlaces.count + stagedPlaces.count, let next = above(places[places.count - 1].directory) {
            places.append(next)
        }
        return places
    }

    // MARK: Finding

    private func source(of directory: InodeID) -> DirectoryOrigin? {
        if let origin = origins[directory.rawValue] { return origin }
        let place = directory.isProvisional ? stagedPlace(of: directory) : basePlace(of: directory)
        return place.map { DirectoryOrigin(id: directory, ancestor: $0.directory, names: [$0.name]) }
    }

    /// With `activity`, directories may be followed to their new paths.
    private mutating func findAll(_ directories: [InodeID], following activity: DirectoryActivity?) {
        var visited: Set<UInt64> = []
        for directory in directories {
            var chain: [DirectoryOrigin] = []
            var next = directory
            while self[next] == nil, visited.insert(next.rawValue).inserted, let source = source(of: next) {
                chain.append(source)
                next = source.ancestor
            }
            for source in chain.reversed() {
                if let real = walk(source) {
                    claim(real, for: source.id)
                    if isRelocated(source.ancestor) { relocated.insert(source.id.rawValue) }
                } else if let activity, let real = follow(source, activity) {
                    claim(real, for: source.id)
                    if !index.isNamed(source.id) { relocated.insert(source.id.rawValue) }
                    followed.append(source.id)
                }
            }
        }
    }

    private mutating func claim(_ real: InodeID, for directory: InodeID) {
        found[directory.rawValue] = real
        claimed.insert(real.rawValue)
    }

    private func walk(_ source: DirectoryOrigin) -> InodeID? {
        source.names.reduce(self[source.ancestor]) { above, name in
            guard let above, let entry = index.before.entry(above, name), entry.type == .directory, !isClaimed(entry.inode) else {
                return nil
            }
            return entry.inode
        }
    }

    private func follow(_ source: DirectoryOrigin, _ activity: DirectoryActivity) -> InodeID? {
        let id = source.id
        if index.isNamed(id) {
            // Both commits may have renamed it alike.
            return !isClaimed(id) && stagedPlace(of: id).flatMap(entry(at:))?.target.inode == id ? id : nil
        }
        guard !activity.isDisturbed(id) else { return nil }
        // A job may use one temporary name for each of its steps.
        let rename = renames(from: source).first { activity.hasOnlyAppended(in: id) ? $0.id == id : activity.precedes($0.time, in: id) }
        guard let real = rename?.id, !isClaimed(real), let inode = index.before.inode(real) else { return nil }
        return inode.isDirectory && inode.parent.rawValue != 0 ? real : nil
    }

    private func renames(from source: DirectoryOrigin) -> [DirectoryRename] {
        guard origin(of: source.id) == nil, let parent = self[source.ancestor] else { return [] }
        return renames[EntryName(directory: parent, name: source.names[0])] ?? []
    }

    /// Whether another commit has renamed the directory at the path of a new one, after the session had created that. On a shared disk,
    /// the two would have been one directory.
    func wasRenamedLater(_ directory: InodeID) -> Bool {
        guard !renames.isEmpty, let source = source(of: directory), let born = index.change(of: directory)?.inode.born else { return false }
        return renames(from: source).contains { born < $0.time }
    }
}
