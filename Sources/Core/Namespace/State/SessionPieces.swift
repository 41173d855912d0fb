package import Primitives

// A session's tree as its difference from the version that it stands on: exact, with the numbers that the session gave, so that what was
// changed after it can be changed again, with the same outcome.

extension NamespaceState {
    /// What this session has beyond `base`. There is one piece at least.
    package func pieces(beyond base: NamespaceTree) -> [[UInt8]] {
        var counters = XDRWriter()
        counters.write(nextInode)
        counters.write(lastChange)
        let pieces = tree.pieces(beyond: base)
        return (pieces.isEmpty ? [[]] : pieces).map { counters.bytes + $0 }
    }

    /// Puts a piece into a session that stands on the same version. With all of them it is the one that they were taken of.
    package mutating func put(piece: [UInt8]) throws(XDRError) {
        var reader = XDRReader(piece)
        nextInode = try reader.uint64()
        lastChange = try reader.uint64()
        try tree.put(piece: reader.rest())
    }

    /// The next inode number and the last change counter of a session.
    package var counters: (nextInode: UInt64, lastChange: UInt64) { (nextInode, lastChange) }

    /// Returns false, and changes nothing, if the counters cannot be a session's or are about to overflow.
    package mutating func setCounters(nextInode: UInt64, lastChange: UInt64) -> Bool {
        guard InodeID(nextInode).isProvisional, nextInode < 3 << 62, lastChange < 1 << 62 else { return false }
        (self.nextInode, self.lastChange) = (nextInode, lastChange)
        return true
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
    /// A piece ends with the record that reaches this size.
    private static let pieceBytes = 256 << 10

    /// The records that differ from `base`; no piece if none does.
    package func pieces(beyond base: NamespaceTree) -> [[UInt8]] {
        var pieces: [[UInt8]] = []
        var writer = XDRWriter()
        for difference in records.differences(from: base.records) {
            writer.write(difference.key)
            writer.write(difference.new)
            guard writer.bytes.count >= Self.pieceBytes else { continue }
            pieces.append(writer.bytes)
            writer = XDRWriter()
        }
        return writer.bytes.isEmpty ? pieces : pieces + [writer.bytes]
    }

    package mutating func put(piece: ArraySlice<UInt8>) throws(XDRError) {
        var reader = XDRReader(piece)
        while reader.remaining > 0 {
            let key = try reader.value(NamespaceKey.self)
            replace(key, with: try reader.optional(NamespaceRecord.self))
        }
    }

    /// This tree with the records that `other` has for one inode. The result serves only to read that inode.
    package func replacing(_ id: InodeID, from other: NamespaceTree) -> NamespaceTree {
        var copy = self
        for (key, _) in recordList(of: id) { copy.replace(key, with: nil) }
        for (key, record) in other.recordList(of: id) { copy.replace(key, with: record) }
        return copy
    }

    func recordList(of id: InodeID) -> [(key: NamespaceKey, record: NamespaceRecord)] {
        var found: [(key: NamespaceKey, record: NamespaceRecord)] = []
        var iterator = records.scan(from: NamespaceKey(id, .attributes))
        while let (key, record) = iterator.next(), key.inode == id.rawValue { found.append((key, record)) }
        return found
    }

    /// Puts a record in the place of what there is, or takes that away; the sums over the tree are right after it.
    mutating func replace(_ key: NamespaceKey, with record: NamespaceRecord?) {
        let old = record.map { records.updateValue($0, forKey: key) } ?? records.removeValue(forKey: key)
        if case .attributes(let inode)? = old { statistics.remove(inode) }
        if case .attributes(let inode)? = record { statistics.add(inode) }
    }
}
