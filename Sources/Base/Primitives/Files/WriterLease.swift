/// The log's record of the session that acknowledges an exclusive writer's syncs (docs/internals/mount.md#takeovers).
package struct WriterLease: Hashable, Sendable {
    /// How long a node may acknowledge syncs, from when it began a linearizable read that showed the lease as not revoked.
    package static let duration = Duration.seconds(8)
    /// How long a takeover waits for a holder that reports nothing. It covers clocks whose rates differ by 25%.
    package static let takeoverWait = Duration.seconds(10)

    /// A session, which has every change that the writer has synced.
    package struct Holder: Hashable, Sendable {
        /// Counts the sessions of the writer's client, from 1.
        package let generation: UInt64
        package let node: NodeID
        package let session: UInt64

        package init(generation: UInt64, node: NodeID, session: UInt64) {
            (self.generation, self.node, self.session) = (generation, node, session)
        }
    }

    /// The state of a holder that has stopped acknowledging syncs.
    package enum Handover: Hashable, Sendable {
        case committing
        /// All that it has acknowledged is published.
        case committed
        case failed(cause: String)
    }

    /// Nil until the writer has asked for the lease. Mounts of older versions never do.
    package var holder: Holder?
    /// A takeover has begun. The lease is never renewed again, but the claim's commits are still published.
    package var isRevoked = false
    package var handover: Handover?
    /// Counts the holder's reports, so that a takeover can distinguish a long commit from silence.
    package var reports: UInt64 = 0

    package init() {}
}

/// A step of the lease protocol. Only nodes propose these, from feature level 20. Each is idempotent.
package enum LeaseChange: Hashable, Sendable {
    /// Replaces a holder of an earlier generation.
    case acquire(WriterLease.Holder)
    case revoke
    /// Ignored unless it comes from the holder.
    case report(WriterLease.Holder, WriterLease.Handover)
    /// Replaces the revoked claim with a new one. The log keeps the takeover's `gap` unless the holder has committed.
    case succeed(nonce: UInt64, name: String, Takeover)
}

/// How an exclusive writer has replaced another.
package struct Takeover: Hashable, Sendable {
    package static let causeBytes = 1_024

    /// The name of the former writer.
    package let former: String
    /// The volume's version at the takeover.
    package let version: VersionID
    /// Why changes that the former writer synced after `version` may be missing. Nil if none is.
    package var gap: String?

    package init(former: String, version: VersionID, gap: String?) { (self.former, self.version, self.gap) = (former, version, gap) }
}

extension WriterLease: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(holder)
        writer.write(isRevoked)
        writer.write(handover)
        writer.write(reports)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init()
        holder = try reader.optional()
        isRevoked = try reader.bool()
        handover = try reader.optional()
        reports = try reader.uint64()
    }
}

extension WriterLease.Holder: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(generation)
        writer.write(node)
        writer.write(session)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(generation: try reader.uint64(), node: try reader.value(), session: try reader.uint64())
    }
}

extension WriterLease.Handover: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .committing: writer.write(UInt32(1))
        case .committed: writer.write(UInt32(2))
        case .failed(let cause):
            writer.write(UInt32(3))
            writer.write(cause)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .committing
        case 2: self = .committed
        case 3: self = .failed(cause: try reader.string(limit: Takeover.causeBytes))
        case let tag: throw .badValue(what: "state of a handover", value: UInt64(tag))
        }
    }
}

extension LeaseChange: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .acquire(let holder):
            writer.write(UInt32(1))
            writer.write(holder)
        case .revoke: writer.write(UInt32(2))
        case .report(let holder, let handover):
            writer.write(UInt32(3))
            writer.write(holder)
            writer.write(handover)
        case .succeed(let nonce, let name, let takeover):
            writer.write(UInt32(4))
            writer.write(nonce)
            writer.write(name)
            writer.write(takeover)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .acquire(try reader.value())
        case 2: self = .revoke
        case 3: self = .report(try reader.value(), try reader.value())
        case 4: self = .succeed(nonce: try reader.uint64(), name: try reader.string(limit: ExclusiveWriter.nameBytes), try reader.value())
        case let tag: throw .badValue(what: "change of a writer's lease", value: UInt64(tag))
        }
    }
}

extension Takeover: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(former)
        writer.write(version)
        writer.write(gap != nil)
        if let gap { writer.write(gap) }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(former: try reader.string(limit: ExclusiveWriter.nameBytes), version: try reader.value(), gap: nil)
        if try reader.bool() { gap = try reader.string(limit: Self.causeBytes) }
    }
}
