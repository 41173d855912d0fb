package import Primitives

/// The new content of a file, as its difference from the content that the volume held at the `editID` in the file's
/// `InodeChange.base`. It is applied to that content only, so the result is always the session's whole file.
package struct ExtentPatch: Hashable, Sendable {
    package var id: InodeID
    /// Byte ranges that become holes first.
    package var cleared: [Range<UInt64>]
    /// The extents to write then, and the new size. Its inline bytes, if any, replace the file's.
    package var written: FileContent

    package init(id: InodeID, cleared: [Range<UInt64>], written: FileContent) {
        self.id = id
        self.cleared = cleared
        self.written = written
    }

    /// The patch that turns `old` into `new`.
    init(id: InodeID, from old: FileContent, to new: FileContent) {
        self.init(id: id, cleared: [], written: FileContent(size: new.size))
        // Inline bytes and the extents that overlap them affect each other, so they are replaced together.
        let headEnd = UInt64(max(old.inline.count, new.inline.count))
        let oldHead = old.extents.prefix { $0.offset < headEnd }
        let newHead = new.extents.prefix { $0.offset < headEnd }
        if old.inline != new.inline || oldHead != newHead {
            cleared.append(0..<max(headEnd, oldHead.last?.end ?? 0))
            written.inline = new.inline
            written.extents += newHead
        }
        var remaining = new.extents.dropFirst(newHead.count)
        var isClearing = false
        for extent in old.extents.dropFirst(oldHead.count) {
            while let next = remaining.first, next.offset < extent.offset { written.extents.append(remaining.removeFirst()) }
            if remaining.first == extent {
                remaining.removeFirst()
                isClearing = false
            } else {
                let start = isClearing ? cleared.removeLast().lowerBound : extent.offset
                cleared.append(start..<extent.end)
                isClearing = true
            }
        }
        written.extents += remaining
    }
}

extension ExtentPatch: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(id)
        writer.write(UInt32(cleared.count))
        for range in cleared {
            writer.write(range.lowerBound)
            writer.write(range.upperBound)
        }
        writer.write(written)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        id = try reader.value()
        cleared = []
        for _ in 0..<(try reader.count(limit: NamespaceLimits.extentsPerCommand, minimumSize: 16)) {
            let (start, end) = (try reader.uint64(), try reader.uint64())
            guard start <= end else { throw .badValue(what: "end of a cleared range", value: end) }
            cleared.append(start..<end)
        }
        written = try reader.value()
    }
}

extension NamespaceTree {
    /// The caller stores the attributes.
    mutating func apply(_ patch: ExtentPatch, _ inode: inout Inode) {
        for range in patch.cleared { clear(range, of: patch.id, &inode) }
        resize(patch.id, &inode, to: patch.written.size)
        if !patch.written.inline.isEmpty { setInline(patch.written.inline, of: patch.id, &inode) }
        write(patch.written.extents, to: patch.id, &inode)
    }
}

extension VolumeChanges {
    /// Files with fewer extents are sent whole: a patch would save little, and can be refused.
    private static let patchedExtentsMin = 8

    /// Replaces whole content by a patch for each file that nobody else has edited, where that is smaller.
    /// `latest` must be a tree of the volume, not of a session, whose edit counters name other states.
    package mutating func patchContent(against latest: NamespaceTree) {
        for index in inodes.indices {
            guard let content = inodes[index].content, content.extents.count >= Self.patchedExtentsMin, let base = inodes[index].base
            else { continue }
            let id = inodes[index].id
            guard let current = latest.inode(id), current.type == .file, current.editID == base.editID else { continue }
            let patch = ExtentPatch(id: id, from: latest.content(of: id, current), to: content)
            let records = patch.cleared.count + patch.written.extents.count
            guard records < content.extents.count, records <= NamespaceLimits.extentsPerCommand else { continue }
            patches.append(patch)
            inodes[index].content = nil
        }
    }
}

extension ChangeIndex {
    /// A retained tree that has the file as it was before the session's change.
    func original(of change: InodeChange) -> (tree: NamespaceTree, inode: Inode)? {
        for case let tree? in [before, base] {
            if let inode = tree.inode(change.id), inode.type == .file, inode.editID == change.base?.editID { return (tree, inode) }
        }
        return nil
    }

    /// The session's whole content of a file; nil if the session did not change it.
    func wholeContent(of change: InodeChange) -> FileContent? {
        guard let patch = patch(of: change.id), var (tree, inode) = original(of: change) else { return change.content }
        tree.apply(patch, &inode)
        return tree.content(of: change.id, inode)
    }
}
