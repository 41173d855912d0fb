/// The mount that has claimed a volume. No other client can change the volume's files until it is released or replaced.
package struct ExclusiveWriter: Hashable, Sendable {
    package static let nameBytes = 512
    /// The message of the commit that a writer's node makes for a takeover.
    package static let handoverMessage = "committed for a takeover"

    /// The fencing token. Each claim of a volume gets the next number, from 1.
    package let claim: UInt64
    /// What the mount calls itself, such as `HOST:MOUNTPOINT`. It is not verified.
    package let name: String
    package let since: WallTime
    /// Set if it has replaced another writer, from feature level 20. `WriterTable` encodes it.
    package var takeover: Takeover?

    package init(claim: UInt64, name: String, since: WallTime) { (self.claim, self.name, self.since) = (claim, name, since) }
}

extension ExclusiveWriter: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(claim)
        writer.write(name)
        writer.write(since)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(claim: try reader.uint64(), name: try reader.string(limit: Self.nameBytes), since: try reader.value())
    }
}

/// A change of a volume's exclusive writer. Each is idempotent.
package enum WriterChange: Hashable, Sendable {
    /// `nonce` is random, and identifies the repetitions of one request. Without `takeOver`, it fails if the volume has a writer.
    case claim(nonce: UInt64, name: String, takeOver: Bool)
    /// Does nothing if that claim has been released or replaced.
    case release(claim: UInt64)
    /// Concerns the lease of that claim. Clients cannot request it.
    case lease(claim: UInt64, LeaseChange)
}

extension WriterChange: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .claim(let nonce, let name, let takeOver):
            writer.write(UInt32(1))
            writer.write(nonce)
            writer.write(name)
            writer.write(takeOver)
        case .release(let claim):
            writer.write(UInt32(2))
            writer.write(claim)
        case .lease(let claim, let change):
            writer.write(UInt32(3))
            writer.write(claim)
            writer.write(change)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1:
            self = .claim(
                nonce: try reader.uint64(), name: try reader.string(limit: ExclusiveWriter.nameBytes), takeOver: try reader.bool())
        case 2: self = .release(claim: try reader.uint64())
        case 3: self = .lease(claim: try reader.uint64(), try reader.value())
        case let tag: throw .badValue(what: "change of the writer", value: UInt64(tag))
        }
    }
}
