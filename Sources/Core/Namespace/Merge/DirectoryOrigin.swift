import Primitives

/// The path at which a session created a directory that it has renamed since, in the same commit.
///
/// The rename applies to whatever directory the volume has at that path, so it takes along what others have committed there.
struct DirectoryOrigin: Hashable, Sendable {
    var id: InodeID
    /// The nearest directory above that path that the change set describes.
    var ancestor: InodeID
    /// From `ancestor` down; never empty.
    var names: [[UInt8]]
}

extension DirectoryOrigin: XDRCodable {
    func encode(to writer: inout XDRWriter) {
        writer.write(id)
        writer.write(ancestor)
        writer.write(UInt32(names.count))
        for name in names { writer.write(opaque: name) }
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        (id, ancestor, names) = (try reader.value(), try reader.value(), [])
        for _ in 0..<(try reader.count(limit: NamespaceLimits.depth, minimumSize: 4)) {
            names.append(Array(try reader.opaque(limit: NamespaceLimits.nameBytes)))
        }
    }
}

// A session's tree keeps the first place of a renamed directory in link records, which directories do not otherwise have. Checkpoints
// and journals therefore carry it. The record at offset n is the place of its nth ancestor, up to one that is not provisional.
extension NamespaceTree {
    /// Call before a session renames the object. It does nothing unless that is a new directory's first rename.
    mutating func rememberFirstPlace(of id: InodeID) {
        guard id.isProvisional, inode(id)?.isDirectory == true, firstPlaces(of: id).isEmpty else { return }
        var places = names(of: id)
        while let above = places.last?.directory, above.isProvisional, places.count < NamespaceLimits.depth {
            let remembered = firstPlaces(of: above)
            let next = remembered.isEmpty ? names(of: above) : remembered
            places += next
            if next.isEmpty || !remembered.isEmpty { break }
        }
        setFirstPlaces(places, of: id)
    }

    mutating func setFirstPlaces(_ places: [EntryName], of id: InodeID) {
        for (height, place) in places.enumerated() { records.updateValue(.link, forKey: place.linkKey(of: id, hash: UInt64(height))) }
    }

    /// Where a renamed directory and its ancestors were created, from the directory up.
    func firstPlaces(of id: InodeID) -> [EntryName] {
        var places: [EntryName] = []
        records.forEach(from: NamespaceKey(id, .link), to: NamespaceKey(id, .entry)) { key, _ in
            places.append(EntryName(linkKey: key))
            return true
        }
        return places
    }

    /// The origin of a directory that `base` lacks; nil if it is where it was created.
    func origin(of id: InodeID, since base: NamespaceTree) -> DirectoryOrigin? {
        let places = firstPlaces(of: id)
        guard places.first != names(of: id).first,
            let height = places.firstIndex(where: { inode($0.directory) != nil || base.inode($0.directory) != nil })
        else { return nil }
        return DirectoryOrigin(id: id, ancestor: places[height].directory, names: places[...height].reversed().map(\.name))
    }
}
