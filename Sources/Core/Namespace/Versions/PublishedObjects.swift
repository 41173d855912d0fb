package import Primitives

/// Lets a volume session publish again and again without leaving its snapshot.
///
/// The session's tree keeps its own inode numbers and edit counters after a commit, while the volume has assigned others. This table
/// maps the former to the latter, so that the next change set refers to what the volume holds. It is dropped at the next reload.
///
/// Most objects that a mount creates need no row: they keep their stable number, and share one edit counter with the rest of their
/// commit (`Generation`). Every other object that the session has published and still has takes one row.
package struct PublishedObjects: Sendable {
    private struct Object: Sendable {
        var id: InodeID
        /// The volume's `editID` for the state that the session published last.
        var edit: UInt64
    }

    /// One commit. It covers the session's edit counters above those of the previous generation, up to `lastSessionEdit`.
    private struct Generation: Sendable {
        var lastSessionEdit: UInt64
        var volumeEdit: UInt64
    }

    /// What a commit made of one object of the session.
    private struct Update {
        let id: InodeID
        let sessionEdit: UInt64
        let object: Object
    }

    /// Generations are never dropped. Smaller commits, and all beyond the limit, use rows instead.
    private static let generationObjectsMin = 16
    private static let generationsMax = 1 << 20

    /// By the session's raw inode number.
    private var objects: [UInt64: Object] = [:]
    /// Raw volume numbers of the directories in `objects` that did not keep a stable number. For looking up only.
    private var directories: Set<UInt64> = []
    /// The session's directories whose row has changed without their attributes (`record`). Every checkpoint repeats those rows.
    private var displaced: Set<UInt64> = []
    /// Ascending.
    private var generations: [Generation] = []
    /// The session's tree as it was published last.
    private var snapshot: NamespaceTree?

    package init() {}

    package var isEmpty: Bool { objects.isEmpty && generations.isEmpty }
    /// The size of the table.
    package var rowCount: Int { objects.count + generations.count }

    /// The objects that the volume knows by another number.
    package var renumbering: [VolumeCommit.Renumbering] {
        var all: [VolumeCommit.Renumbering] = objects.sorted(by: { $0.key < $1.key }).compactMap { raw, object in
            object.id.rawValue == raw ? nil : VolumeCommit.Renumbering(provisional: InodeID(raw), real: object.id)
        }
        guard let snapshot, !generations.isEmpty else { return all }
        var iterator = snapshot.records.scan(from: NamespaceKey(InodeID(InodeID.provisionalBit), .attributes))
        while let (key, record) = iterator.next() {
            guard let inode = record.heldAttributes, inode.links > 0, objects[key.inode] == nil, let real = key.inodeID.stableNumber
            else { continue }
            all.append(VolumeCommit.Renumbering(provisional: key.inodeID, real: real))
        }
        return all.sorted { $0.provisional < $1.provisional }
    }

    /// The part of `renumbering` that stays valid in `latest`. Where directories were merged (`record`), one number would otherwise stand
    /// for two directories, or two for one. Those directories take the volume's numbers instead.
    package func renumbering(into latest: NamespaceTree) -> [VolumeCommit.Renumbering] {
        renumbering.filter { entry in
            guard objects[entry.provisional.rawValue] != nil, snapshot?.inode(entry.provisional)?.isDirectory == true else { return true }
            guard entry.provisional.isProvisional, snapshot?.inode(entry.real) == nil else { return false }
            return entry.provisional.stableNumber.map { $0 == entry.real || latest.inode($0) == nil } ?? true
        }
    }

    /// The volume's number of an object; its provisional one if it is not published yet.
    private func volumeID(_ id: InodeID) -> InodeID {
        if let object = objects[id.rawValue] { return object.id }
        guard !generations.isEmpty, let stable = id.stableNumber, snapshot?.inode(id) != nil else { return id }
        return stable
    }

    /// The volume's `editID` for a published object that has `edit` in the session.
    private func volumeEdit(_ id: InodeID, _ edit: UInt64) -> UInt64 {
        if let object = objects[id.rawValue] { return object.edit }
        return id.stableNumber == nil ? edit : generation(of: edit)?.volumeEdit ?? edit
    }

    private func generation(of sessionEdit: UInt64) -> Generation? {
        var (low, high) = (0, generations.count)
        while low < high {
            let middle = (low + high) / 2
            if generations[middle].lastSessionEdit < sessionEdit { low = middle + 1 } else { high = middle }
        }
        return low < generations.count ? generations[low] : nil
    }

    /// The directory of the session's tree that stands for that one of the volume.
    private func holder(of directory: InodeID, in tree: NamespaceTree) -> InodeID? {
        var candidates = [directory, InodeID(directory.rawValue | InodeID.provisionalBit)]
        if directories.contains(directory.rawValue) {
            candidates += objects.filter { $0.value.id == directory }.sorted(by: { $0.key < $1.key }).map { InodeID($0.key) }
        }
        return candidates.first { tree.inode($0) != nil && volumeID($0) == directory }
    }

    /// The change set from `base` to `staged`, in the volume's numbers. `version` is the last one that the session published or loaded;
    /// `latest` is the newest tree that this node has.
    package func changes(base: NamespaceTree, staged: NamespaceTree, version: VersionID, latest: NamespaceTree) -> VolumeChanges {
        var changes = VolumeChanges.between(base: base, staged: staged, version: version, form: .byPath) { !volumeID($0).isProvisional }
        changes.describeChangedFiles(base: base, staged: staged, latest: latest) {
            latest.inode(volumeID($0))?.editID == volumeEdit($0, $1)
        }
        changes.renumber(id: volumeID, edit: volumeEdit)
        return changes
    }

    /// Records that the difference from `base` to `published` became `commit`, whose tree is `result`.
    ///
    /// The commit may have merged a new directory into one that the session sees under another name. The new one then stands for it. The
    /// other gets the new one's unused stable number, so that later commits treat it as a directory that others have removed.
    ///
    /// Returns false, and records nothing, if that needs a stable number and there is none. The session then has to move.
    package mutating func record(_ commit: VolumeCommit, base: NamespaceTree, published: NamespaceTree, result: NamespaceTree) -> Bool {
        var assigned: [UInt64: InodeID] = [:]
        for entry in commit.renumbering where entry.real != entry.provisional.stableNumber {
            assigned[entry.provisional.rawValue] = entry.real
        }
        var removed: [InodeID] = []
        var updates: [Update] = []
        var newDirectories: [(id: InodeID, real: InodeID)] = []
        for difference in published.records.differences(from: base.records)
        where difference.key.kind == NamespaceKey.Kind.attributes.rawValue {
            let (id, before) = (difference.key.inodeID, difference.old?.heldAttributes)
            guard let inode = difference.new?.heldAttributes, inode.links > 0 else {
                if before != nil { removed.append(id) }
                continue
            }
            if inode.isDirectory, before?.editID == inode.editID { continue }
            // A merge by path gives a written file another inode if another commit has renamed its old one.
            let known = before == nil ? id : volumeID(id)
            let real = assigned[known.rawValue] ?? (before == nil ? id.stableNumber : nil) ?? known
            if inode.isDirectory, before == nil { newDirectories.append((id, real)) }
            // Where another's content survived the merge, the old fingerprint stays, so that overwriting it later is a conflict.
            let ours = result.inode(real).flatMap {
                let isOurs =
                    before == nil
                    ? $0.size == inode.size && $0.modified == inode.modified : published.isStored(id, as: real, in: result)
                return inode.isDirectory || isOurs ? $0 : nil
            }
            guard ours != nil || id.isProvisional else { continue }
            let edit = ours?.editID ?? before.map { volumeEdit(id, $0.editID) } ?? 0
            updates.append(Update(id: id, sessionEdit: inode.editID, object: Object(id: real, edit: edit)))
        }
        var taken: Set<UInt64> = []
        var spares: [(id: InodeID, number: InodeID)] = []
        for (id, real) in newDirectories {
            guard let other = taken.insert(real.rawValue).inserted ? holder(of: real, in: published) : id else { continue }
            guard let spare = id.stableNumber, result.inode(spare) == nil else { return false }
            spares.append((other, spare))
        }
        for id in removed {
            if let object = objects.removeValue(forKey: id.rawValue) { directories.remove(object.id.rawValue) }
            displaced.remove(id.rawValue)
        }
        addGeneration(for: updates)
        for update in updates { store(update, isNewDirectory: taken.contains(update.object.id.rawValue)) }
        for (id, number) in spares {
            objects[id.rawValue] = Object(id: number, edit: 0)
            directories.insert(number.rawValue)
            displaced.insert(id.rawValue)
        }
        snapshot = published
        return true
    }

    private mutating func addGeneration(for updates: [Update]) {
        let previous = generations.last?.lastSessionEdit ?? 0
        var generation = Generation(lastSessionEdit: 0, volumeEdit: 0)
        var count = 0
        for update in updates where update.object.id == update.id.stableNumber && update.sessionEdit > previous {
            generation.lastSessionEdit = max(generation.lastSessionEdit, update.sessionEdit)
            generation.volumeEdit = max(generation.volumeEdit, update.object.edit)
            count += 1
        }
        if count >= Self.generationObjectsMin, generations.count < Self.generationsMax { generations.append(generation) }
    }

    private mutating func store(_ update: Update, isNewDirectory: Bool) {
        let keepsNumber = update.object.id == update.id.stableNumber
        let isImplied = keepsNumber && generation(of: update.sessionEdit)?.volumeEdit == update.object.edit
        objects[update.id.rawValue] = isImplied ? nil : update.object
        if isNewDirectory, !keepsNumber { directories.insert(update.object.id.rawValue) }
    }
}

// The table in a session's checkpoint. A commit changes only the rows of the objects that it published, so a checkpoint that
// follows another holds only those.
extension PublishedObjects {
    private static let rowsPerPiece = 8_192

    /// The difference from the table as it was when the session's base was `earlier.base`; the whole table if that is nil.
    package func pieces(base: NamespaceTree, since earlier: (base: NamespaceTree, generations: Int)?) -> [[UInt8]] {
        var ids: [UInt64] = []
        if let earlier {
            for difference in base.records.differences(from: earlier.base.records)
            where difference.key.kind == NamespaceKey.Kind.attributes.rawValue {
                ids.append(difference.key.inode)
            }
            ids += displaced.sorted()
        } else {
            ids = objects.sorted(by: { $0.key < $1.key }).map(\.key)
        }
        var newGenerations = generations.dropFirst(earlier?.generations ?? 0)
        var rest = ids[...]
        var pieces: [[UInt8]] = []
        while !rest.isEmpty || !newGenerations.isEmpty {
            var writer = XDRWriter()
            writer.write(UInt32(min(rest.count, Self.rowsPerPiece)))
            for id in rest.prefix(Self.rowsPerPiece) {
                writer.write(id)
                writer.write(objects[id] != nil)
                guard let object = objects[id] else { continue }
                writer.write(object.id)
                writer.write(object.edit)
                writer.write(directories.contains(object.id.rawValue))
            }
            writer.write(UInt32(min(newGenerations.count, Self.rowsPerPiece)))
            for generation in newGenerations.prefix(Self.rowsPerPiece) {
                writer.write(generation.lastSessionEdit)
                writer.write(generation.volumeEdit)
            }
            pieces.append(writer.bytes)
            (rest, newGenerations) = (rest.dropFirst(Self.rowsPerPiece), newGenerations.dropFirst(Self.rowsPerPiece))
        }
        return pieces
    }

    package var generationCount: Int { generations.count }

    package mutating func put(piece: ArraySlice<UInt8>) throws(XDRError) {
        var reader = XDRReader(piece)
        for _ in 0..<(try reader.count(limit: Self.rowsPerPiece)) {
            let id = try reader.uint64()
            objects[id] = try reader.bool() ? Object(id: try reader.value(), edit: try reader.uint64()) : nil
            if let object = objects[id], try reader.bool() { directories.insert(object.id.rawValue) }
        }
        for _ in 0..<(try reader.count(limit: Self.rowsPerPiece)) {
            generations.append(Generation(lastSessionEdit: try reader.uint64(), volumeEdit: try reader.uint64()))
        }
        try reader.finish()
    }

    /// Call after the last piece.
    package mutating func endRestore(base: NamespaceTree) {
        snapshot = base
        guard !directories.isEmpty else { return }
        // In any order: the result is a set.
        directories.formIntersection(objects.values.lazy.map(\.id.rawValue))
    }
}
