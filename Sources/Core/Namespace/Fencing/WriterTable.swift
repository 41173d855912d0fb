package import Primitives

/// Decides who may change a volume's files: its exclusive writer if it has one, and otherwise every client without a claim.
///
/// A commit carries its session's claim, or 0, and the log compares that with the current one. A writer that has been replaced is thus
/// fenced for good, whatever it believes and however late its commit arrives. A claim does not expire, so no clock is involved.
package struct WriterTable: Hashable, Sendable {
    package private(set) var current: ExclusiveWriter?
    package private(set) var lastClaim: UInt64 = 0
    /// Of the request that made the last claim.
    private var nonce: UInt64 = 0

    /// False until the first claim. Only a used table is part of snapshots and digests, so those match an older node's until then.
    var isUsed: Bool { lastClaim > 0 }

    /// Whether the request with this nonce made the current claim.
    package func isClaimed(by nonce: UInt64) -> Bool { current != nil && self.nonce == nonce }

    /// Nil if a session with this claim may change the volume.
    package func refusal(of claim: UInt64) -> NamespaceError? {
        guard claim != current?.claim ?? 0 else { return nil }
        guard claim == 0 else {
            return NamespaceError(
                .readOnly, object: "volume", cause: "\(current?.name ?? "another mount") has taken the volume over from this mount",
                hint: "stop its programs, and unmount it")
        }
        return NamespaceError(
            .readOnly, object: "volume", cause: "the volume is mounted exclusively by \(current?.name ?? "")",
            hint: "write through that mount, or unmount it; if it is dead, mount with --exclusive --take-over")
    }

    /// The current claim stays valid. A writer whose claim was lost is fenced, because no later claim gets its number.
    mutating func skipLostClaims() { lastClaim += 1_000_000 }

    mutating func apply(_ change: WriterChange, at time: WallTime) throws(NamespaceError) {
        switch change {
        case .claim(let nonce, let name, let takeOver):
            guard !isClaimed(by: nonce) else { return }
            if !takeOver, let refusal = refusal(of: 0) { throw refusal }
            lastClaim += 1
            (current, self.nonce) = (ExclusiveWriter(claim: lastClaim, name: name, since: time), nonce)
        case .release(let claim):
            if current?.claim == claim { current = nil }
        }
    }
}

extension WriterTable: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(lastClaim)
        writer.write(nonce)
        writer.write(current)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        lastClaim = try reader.uint64()
        nonce = try reader.uint64()
        current = try reader.optional()
    }
}
