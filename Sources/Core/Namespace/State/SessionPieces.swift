package import Primitives

// A session's tree as its difference from the version that it stands on: exact, with the numbers that the session gave, so that what was
// changed after it can be changed again, with the same outcome.

extension NamespaceState {
    /// A piece ends with the record that reaches it.
    private static let pieceBytes = 256 << 10

    /// What this session has beyond `base`. There is one piece at least.
    package func pieces(beyond base: NamespaceTree) -> [[UInt8]] {
        func begin() -> XDRWriter {
            var writer = XDRWriter()
            writer.write(nextInode)
            writer.write(lastChange)
            return writer
        }
        var pieces: [[UInt8]] = []
        var writer = begin()
        for difference in tree.records.differences(from: base.records) {
            writer.write(difference.key)
            writer.write(difference.new)
            guard writer.bytes.count >= Self.pieceBytes else { continue }
            pieces.append(writer.bytes)
            writer = begin()
        }
        return pieces + [writer.bytes]
    }

    /// Puts a piece into a session that stands on the same version. With all of them it is the one that they were taken of.
    package mutating func put(piece: [UInt8]) throws(XDRError) {
        var reader = XDRReader(piece)
        nextInode = try reader.uint64()
        lastChange = try reader.uint64()
        while reader.remaining > 0 {
            let key = try reader.value(NamespaceKey.self)
            tree.replace(key, with: try reader.optional(NamespaceRecord.self))
        }
    }

    /// New objects get numbers that no earlier session gave: neither the one that this one goes on with, which may have given more than is
    /// known of it, nor one of which nothing is known.
    package mutating func skipNumbers(at time: WallTime) {
        // About seconds, and room for four billion objects in each.
        let now = (UInt64(bitPattern: time.nanoseconds) >> 30 & 0x3fff_ffff) << 32
        nextInode = max(nextInode + (1 << 32), InodeID.provisionalBit | now)
        // Two nodes may get here in the same second, so these numbers must not become stable ones.
        if InodeID(nextInode).stableNumber != nil { nextInode += InodeID.stableNumbers.upperBound }
    }
}

extension NamespaceTree {
    /// Puts a record in the place of what there is, or takes that away; the sums over the tree are right after it.
    mutating func replace(_ key: NamespaceKey, with record: NamespaceRecord?) {
        let old = record.map { records.updateValue($0, forKey: key) } ?? records.removeValue(forKey: key)
        if case .attributes(let inode)? = old { statistics.remove(inode) }
        if case .attributes(let inode)? = record { statistics.add(inode) }
    }
}
