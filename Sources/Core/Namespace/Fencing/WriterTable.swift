package import Primitives

/// Decides who may change a volume's files: its exclusive writer if it has one, and otherwise every client without a claim.
///
/// A commit carries its session's claim, or 0, and the log compares that with the current one. A writer that has been replaced is thus
/// fenced for good, whatever it believes and however late its commit arrives. A claim does not expire, so no clock is involved.
///
/// The `lease` only governs the acknowledgement of syncs, which are not in the log.
package struct WriterTable: Hashable, Sendable {
    package private(set) var current: ExclusiveWriter?
    package private(set) var lastClaim: UInt64 = 0
    /// Of the current claim.
    package private(set) var lease = WriterLease()
    /// Of the request that made the last claim.
    private var nonce: UInt64 = 0

    /// False until the first claim. Only a used table is part of snapshots and digests, so those match an older node's until then.
    var isUsed: Bool { lastClaim > 0 }

    /// Whether the request with this nonce made the current claim.
    package func isClaimed(by nonce: UInt64) -> Bool { current != nil && self.nonce == nonce }

    /// Whether this session may renew its lease.
    package func isLeased(to holder: WriterLease.Holder, claim: UInt64) -> Bool {
        current?.claim == claim && lease.holder == holder && !lease.isRevoked
    }

    /// Nil unless a takeover from this claim has begun. The claim may still commit, but its sessions take no more changes.
    package func revocation(of claim: UInt64) -> NamespaceError? {
        guard current?.claim == claim, lease.isRevoked else { return nil }
        return NamespaceError(
            .readOnly, object: "volume", cause: "another mount is taking the volume over from this mount",
            hint: "stop its programs, and unmount it")
    }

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
            // The proposer's catalog is behind, so it has not revoked the lease.
            guard lease.holder == nil else {
                throw NamespaceError(.notSupported, object: "volume", cause: "its writer's lease has not been revoked", hint: "try again")
            }
            grant(to: name, nonce: nonce, at: time)
        case .release(let claim):
            if current?.claim == claim { (current, lease) = (nil, WriterLease()) }
        case .lease(let claim, let change): try apply(change, to: claim, at: time)
        }
    }

    private mutating func apply(_ change: LeaseChange, to claim: UInt64, at time: WallTime) throws(NamespaceError) {
        let isCurrent = current?.claim == claim
        switch change {
        case .acquire(let holder):
            guard isCurrent, holder.generation > lease.holder?.generation ?? 0 else { return }
            lease.holder = holder
            // No session acknowledges anything after a revocation, so a finished handover stays valid.
            if !lease.isRevoked || lease.handover != .committed { lease.handover = nil }
        case .revoke:
            if isCurrent { lease.isRevoked = true }
        case .report(let holder, let handover):
            guard isCurrent, lease.holder == holder, lease.handover == nil || lease.handover == .committing else { return }
            (lease.handover, lease.reports) = (handover, lease.reports + 1)
        case .succeed(let nonce, let name, var takeover):
            guard !isClaimed(by: nonce) else { return }
            if !isCurrent || !lease.isRevoked, let refusal = refusal(of: 0) { throw refusal }
            // A writer that has released its claim meanwhile has made its last commit.
            if !isCurrent || lease.handover == .committed { takeover.gap = nil }
            grant(to: name, nonce: nonce, at: time)
            current?.takeover = takeover
        }
    }

    private mutating func grant(to name: String, nonce: UInt64, at time: WallTime) {
        lastClaim += 1
        (current, lease, self.nonce) = (ExclusiveWriter(claim: lastClaim, name: name, since: time), WriterLease(), nonce)
    }
}

extension WriterTable: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(lastClaim)
        writer.write(nonce)
        // The forms 0 and 1 are those of an optional value, and the only ones below feature level 20.
        guard let current, current.takeover != nil || lease != WriterLease() else { return writer.write(self.current) }
        writer.write(UInt32(2))
        writer.write(current)
        writer.write(current.takeover)
        writer.write(lease)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        lastClaim = try reader.uint64()
        nonce = try reader.uint64()
        let form = try reader.uint32()
        guard form <= 2 else { throw .badValue(what: "form of the exclusive writer", value: UInt64(form)) }
        guard form > 0 else { return }
        var found = try reader.value(ExclusiveWriter.self)
        if form == 2 {
            found.takeover = try reader.optional(Takeover.self)
            lease = try reader.value()
        }
        current = found
    }
}
