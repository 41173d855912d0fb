package import Primitives

/// What a member tells all others about itself besides its address: small, bounded, and versioned
/// by its author. Nothing here decides anything; it steers placement and the dashboard.
package struct MemberFacts: Hashable, Sendable, XDRCodable {
    package static let softwareVersionLimit = 32
    package static let labelsMax = 8

    /// Counts the author's changes within one of its incarnations. `SWIMState` sets it.
    package var version: UInt64
    /// Bytes of the node's disk; 0 where it does not tell, as older programs.
    package var capacityBytes: UInt64
    /// Bytes that content may still take there before writes are refused, as it was told last (`withDisk`).
    package var freeBytes: UInt64
    package var softwareVersion: String
    /// The newest version of the wire between nodes that it speaks.
    package var wireVersion: UInt32
    /// Anything else, sorted by key.
    package var labels: [MemberLabel]

    package init(
        capacityBytes: UInt64 = 0, freeBytes: UInt64 = 0, softwareVersion: String = "", wireVersion: UInt32 = 1,
        labels: [MemberLabel] = [], version: UInt64 = 0
    ) {
        self.version = version
        self.capacityBytes = capacityBytes
        self.freeBytes = freeBytes
        self.softwareVersion = softwareVersion
        self.wireVersion = wireVersion
        self.labels = labels.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
    }

    /// These facts with the disk as it is now; nil where it is not worth the words to all others. What they know is off by 1/64 at most,
    /// or by 16 MiB (1/1,024 of a disk of less than 16 GiB); that a disk is full, or no longer is, is always told.
    package func withDisk(capacityBytes capacity: UInt64, freeBytes free: UInt64) -> MemberFacts? {
        let least = min(capacity / 1_024, 16 << 20)
        func hasMoved(_ old: UInt64, _ new: UInt64) -> Bool { max(old, new) - min(old, new) > max(old / 64, least) }
        guard hasMoved(capacityBytes, capacity) || hasMoved(freeBytes, free) || (freeBytes == 0) != (free == 0) else { return nil }
        var facts = self
        facts.capacityBytes = capacity
        facts.freeBytes = free
        return facts
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(version)
        writer.write(capacityBytes)
        writer.write(freeBytes)
        writer.write(softwareVersion)
        writer.write(wireVersion)
        writer.write(labels)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let version = try reader.uint64()
        let capacity = try reader.uint64()
        let free = try reader.uint64()
        let software = try reader.string(limit: Self.softwareVersionLimit)
        let wire = try reader.uint32()
        let labels = try reader.array(MemberLabel.self, limit: Self.labelsMax)
        self.init(
            capacityBytes: capacity, freeBytes: free, softwareVersion: software, wireVersion: wire, labels: labels, version: version)
    }
}

/// One further fact about a member, such as `rack=b7`.
package struct MemberLabel: Hashable, Sendable, XDRCodable {
    package static let keyLimit = 16
    package static let valueLimit = 32

    package let key: String
    package let value: String

    package init(_ key: String, _ value: String) {
        self.key = key
        self.value = value
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(key)
        writer.write(value)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(try reader.string(limit: Self.keyLimit), try reader.string(limit: Self.valueLimit))
    }
}
