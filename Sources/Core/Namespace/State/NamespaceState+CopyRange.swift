package import Primitives

/// Inline bytes of a file as a chunk, for a place where none can be inline.
package struct InlineStandIn: Hashable, Sendable {
    /// Counted from the first of the bytes.
    package var extents: [Extent]
    /// The change counter that the file had when the bytes were read: another one refuses the copy (CONFLICT).
    package var change: UInt64
    package init(extents: [Extent], change: UInt64) {
        self.extents = extents
        self.change = change
    }
}

/// What a copy of a range takes from its source, and where it goes.
package struct CopiedRange: Sendable {
    /// Bytes, holes among them: up to the end of the source, or as far as one step goes.
    package var length: UInt64
    /// With the offsets that they have in the target.
    var extents: [Extent]
    /// Inline bytes, which go to the beginning of the range; empty where there are none but zeros.
    package var inline: [UInt8]
    var target: UInt64
    /// The change counter of the source.
    package var change: UInt64

    /// The inline bytes end where no file has any: they must be in a chunk first.
    package var needsChunk: Bool { !inline.isEmpty && target + UInt64(inline.count) > UInt64(NamespaceLimits.inlineBytes) }
}

extension NamespaceTree {
    package func range(_ copy: RangeCopy, of source: InodeID) throws(NamespaceError) -> CopiedRange {
        let inode = try file(source)
        var length = min(copy.length, inode.size - min(inode.size, copy.source))
        let (end, overflow) = copy.target.addingReportingOverflow(length)
        guard !overflow, end <= NamespaceLimits.fileBytes else {
            throw NamespaceError(.fileTooBig, object: "\(source)", cause: "a file has at most \(NamespaceLimits.fileBytes) bytes")
        }
        guard length > 0 else { return CopiedRange(length: 0, extents: [], inline: [], target: copy.target, change: inode.changeID) }
        let limit = copy.isWhole ? NamespaceLimits.extentsPerCommand : NamespaceLimits.extentsPerCopy
        var extents = try extents(of: source, in: copy.source..<copy.source + length, limit: limit + 1)
        if extents.count > limit {
            guard !copy.isWhole else {
                throw NamespaceError(
                    .tooBig, object: "\(source)", cause: "the range has more than \(limit) extents", hint: "copy it in parts")
            }
            length = extents[limit].offset - copy.source
            extents.removeLast()
        }
        for index in extents.indices { extents[index].offset = extents[index].offset - copy.source + copy.target }
        let under = inlineBytes(of: source) ?? []
        let low = min(copy.source, UInt64(under.count))
        var inline = Array(under[Int(low)..<Int(min(copy.source + length, UInt64(under.count)))])
        // Zeros are what a hole gives too, and what lies below extents.
        while inline.last == 0 { inline.removeLast() }
        return CopiedRange(length: length, extents: extents, inline: inline, target: copy.target, change: inode.changeID)
    }
}

extension NamespaceState {
    /// Copies by reference: both files name the same pieces of chunks afterwards, holes are holes in both. Only inline bytes are
    /// copied as such.
    mutating func copyRange(
        _ source: InodeID, _ target: InodeID, _ copy: RangeCopy, _ standIn: InlineStandIn?, _ context: CommandContext
    ) throws(NamespaceError) -> NamespaceReply {
        if let credentials = context.enforced {
            try tree.require(.read, on: source, try tree.file(source), credentials)
        }
        var inode = try tree.file(target)
        try requireWritableContent(inode, target, context)
        let taken = try tree.range(copy, of: source)
        guard taken.length > 0 else { return .copied(target, length: 0) }
        let end = copy.target + taken.length
        guard source != target || copy.source + taken.length <= copy.target || end <= copy.source else {
            throw NamespaceError(.invalid, object: "\(target)", cause: "the ranges of one file overlap")
        }
        var extents = taken.extents
        var inline = taken.inline
        if taken.needsChunk {
            guard let standIn, standIn.change == taken.change else {
                throw NamespaceError(
                    .conflict, object: "\(source)", cause: "it has changed since its inline content was stored as a chunk",
                    hint: "copy it again")
            }
            extents = try Self.merged(standIn.extents, at: copy.target, count: inline.count, below: extents, "\(source)")
            inline = []
        }
        try chargeWrite(extents, to: target)
        try charge(inodes: 0, bytes: UInt64(inline.count), object: "\(target)")
        tree.clear(copy.target..<end, of: target, &inode)
        inode.size = max(inode.size, end)
        if !inline.isEmpty {
            var bytes = tree.inlineBytes(of: target) ?? []
            let low = Int(copy.target)
            while bytes.count < low + inline.count { bytes.append(0) }
            bytes.replaceSubrange(low..<low + inline.count, with: inline)
            tree.setInline(bytes, of: target, &inode)
        }
        tree.write(extents, to: target, &inode)
        _ = finishWrite(target, &inode, nil, context)
        return .copied(target, length: taken.length)
    }

    /// The stand-in's pieces where no extent covers them, and the extents, in order.
    private static func merged(
        _ pieces: [Extent], at offset: UInt64, count: Int, below extents: [Extent], _ object: @autoclosure () -> String
    ) throws(NamespaceError) -> [Extent] {
        _ = try FileContent.validate(pieces, object())
        guard pieces.reduce(0, { $0 + $1.length }) == UInt64(count), pieces.last?.end == UInt64(count) else {
            throw NamespaceError(.invalid, object: object(), cause: "the chunk in the place of inline bytes has not all of them")
        }
        var merged: [Extent] = []
        for piece in pieces {
            var piece = piece
            piece.offset += offset
            var low = piece.offset
            for extent in extents where extent.end > piece.offset && extent.offset < piece.end {
                if extent.offset > low { merged.append(piece.clipped(to: low..<extent.offset)) }
                low = max(low, extent.end)
            }
            if low < piece.end { merged.append(piece.clipped(to: low..<piece.end)) }
        }
        return (merged + extents).sorted { $0.offset < $1.offset }
    }
}
