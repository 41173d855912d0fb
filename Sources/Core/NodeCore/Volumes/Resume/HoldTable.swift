import Catalog
import FileAPI
import Namespace
import Primitives

/// The replicated state of a volume's resumable sessions: the versions that they stand on, the chunks that their checkpoints have staged,
/// and the outcome of each one's last commit.
///
/// A commit is identified by its hold and its number. Each number is decided once: a commit at or below the hold's `fence` is never
/// applied. A successor session can therefore ask for an outcome, and rely on the answer while the first proposal is still in flight.
struct HoldTable: Sendable {
    struct Hold: Sendable {
        var key: Digest
        var order: UInt64
        var versions: [VersionID]
        var renewed: WallTime
        var fence: UInt64 = 0
        /// Until the client has acknowledged it. `version` is nil if the commit failed or the lease has lapsed.
        var outcome: (number: UInt64, version: VersionID?, result: [UInt8])?
        var terms: WriterTerms?

        var keepsVersions: Bool { !versions.isEmpty || outcome?.version != nil }

        /// How long it is remembered without versions; nil for ever.
        fileprivate var memory: Duration? { outcome == nil ? .seconds(86_400) : terms == nil ? nil : .seconds(30 * 86_400) }

        /// Whether the session began, or reloaded, between the death of that mount and the publication of its changes.
        fileprivate func isSuccessor(of recovered: RecoveredCommit) -> Bool {
            guard let terms, let loaded = versions.first else { return false }
            return loaded < recovered.version && terms.loaded >= recovered.interrupted
        }
    }

    /// A hold that is not renewed keeps its versions this long.
    static let lease = Duration.seconds(3_600)
    static let capacity = 65_536
    private static let recoveriesMax = 64

    /// Only holds that keep versions have content.
    private(set) var content = HeldContent()
    private var holds = OrderedTable<UInt64, Hold>()
    /// Oldest first. Each is kept for a lease, and then for as long as a successor lacks it.
    private var recoveries: [RecoveredCommit] = []
    /// No hold lapses or is forgotten before this time.
    private var nextLapse = WallTime(nanoseconds: .min)

    var isEmpty: Bool { holds.isEmpty && recoveries.isEmpty }
    var hasTerms: Bool { !recoveries.isEmpty || holds.contains { $0.value.terms != nil } }

    subscript(id: UInt64) -> Hold? { holds[id] }

    /// Ascending and distinct.
    var versions: [VersionID] {
        var found = OrderedTable<VersionID, Bool>()
        for (id, hold) in holds {
            for version in hold.versions { found[version] = true }
            if let version = hold.outcome?.version { found[version] = true }
            for unseen in recoveries(unseenBy: id, hold) { (found[unseen.version], found[unseen.previous]) = (true, true) }
        }
        return found.keys
    }

    /// The recovered changes that the session's next commit must not be mixed with, newest first.
    func recoveries(unseenBy id: UInt64) -> [UnseenRecovery] { holds[id].map { recoveries(unseenBy: id, $0) } ?? [] }

    private func recoveries(unseenBy id: UInt64, _ hold: Hold) -> [UnseenRecovery] {
        guard let terms = hold.terms, !hold.versions.isEmpty, terms.silent != nil || !recoveries.isEmpty else { return [] }
        var unseen = recoveries.filter { $0.hold != id && hold.isSuccessor(of: $0) }.map { UnseenRecovery($0.version, isOwn: false) }
        if let silent = terms.silent { unseen.append(UnseenRecovery(silent.commit.version, isOwn: true)) }
        return unseen.sorted { $0.version > $1.version }
    }

    func hasLapsed(at time: WallTime) -> Bool {
        time >= nextLapse && holds.contains { $0.value.keepsVersions && $0.value.renewed + Self.lease <= time }
    }

    /// Returns true if a hold has lost its versions.
    mutating func lapse(at time: WallTime) -> Bool {
        guard time >= nextLapse else { return false }
        var hasLapsed = false
        nextLapse = WallTime(nanoseconds: .max)
        for (id, var hold) in holds {
            if hold.keepsVersions, hold.renewed + Self.lease <= time {
                if hold.terms?.leasesLeft ?? 0 > 0 {
                    hold.terms?.leasesLeft -= 1
                    hold.renewed = time
                } else {
                    (hold.versions, hasLapsed) = ([], true)
                    hold.outcome?.version = nil
                    content.drop(id)
                }
                holds[id] = hold
            }
            if hold.keepsVersions {
                nextLapse = min(nextLapse, hold.renewed + Self.lease)
            } else if let memory = hold.memory {
                if hold.renewed + memory <= time {
                    _ = holds.remove(id)
                } else {
                    nextLapse = min(nextLapse, hold.renewed + memory)
                }
            }
        }
        let holds = holds
        recoveries.removeAll { recovered in
            recovered.published + Self.lease <= time
                && !holds.contains { $0.key != recovered.hold && $0.value.isSuccessor(of: recovered) }
        }
        return hasLapsed
    }

    /// Creates or renews a hold on `versions`. Returns false if the table is full; half of it is reserved for sessions that commit.
    mutating func renew(_ request: HoldRequest, versions: [VersionID], commits: Bool, at time: WallTime) -> Bool {
        if !holds.contains(request.id) {
            guard holds.count < (commits ? Self.capacity : Self.capacity / 2) || dropLapsed() else { return false }
            holds[request.id] = Hold(key: request.key, order: 0, versions: [], renewed: time)
        }
        var returned: VersionID?
        _ = holds.update(request.id) { hold in
            guard request.order >= hold.order else { return }
            if let writer = request.writer {
                let loaded = hold.versions.first == versions.first ? hold.terms?.loaded : nil
                hold.terms = WriterTerms(loaded: loaded ?? time, leasesLeft: WriterTerms.leases(for: writer), silent: hold.terms?.silent)
                if let silent = hold.terms?.silent, silent.number <= request.acknowledged {
                    hold.terms?.silent = nil
                    if writer.interrupted == nil { returned = silent.commit.version }
                }
            }
            (hold.order, hold.versions, hold.renewed) = (request.order, versions, time)
            if let outcome = hold.outcome, outcome.number <= request.acknowledged { hold.outcome = nil }
        }
        // The mount was not dead, so that was a commit like any other.
        if let returned { recoveries.removeAll { $0.version == returned } }
        if holds[request.id]?.keepsVersions == false { content.drop(request.id) }
        nextLapse = WallTime(nanoseconds: .min)
        return true
    }

    /// Drops the generations below `floor`, and adds `page`. Returns false if the hold has been released, or the table is full.
    mutating func keep(_ page: HeldContent.Page, floor: UInt64, for id: UInt64) -> Bool {
        content.drop(id, before: floor)
        return holds[id]?.keepsVersions == true && content.add(page, to: id)
    }

    private mutating func dropLapsed() -> Bool {
        guard let lapsed = holds.first(where: { !$0.value.keepsVersions && $0.value.outcome == nil }) else { return false }
        return holds.remove(lapsed.key) != nil
    }

    /// The fence outlasts the hold's versions: a node that was cut off may still propose a commit that has been decided.
    mutating func release(_ request: HoldRequest, at time: WallTime) {
        guard var hold = holds[request.id], request.order >= hold.order else { return }
        (hold.order, hold.versions, hold.outcome, hold.renewed) = (request.order, [], nil, time)
        content.drop(request.id)
        if hold.fence > 0 { holds[request.id] = hold } else { _ = holds.remove(request.id) }
        nextLapse = WallTime(nanoseconds: .min)
    }

    /// No commit up to `number` is applied from now on.
    mutating func fence(_ id: UInt64, at number: UInt64) { _ = holds.update(id) { $0.fence = max($0.fence, number) } }

    mutating func record(_ id: UInt64, number: UInt64, version: VersionID?, result: [UInt8]) {
        _ = holds.update(id) { ($0.fence, $0.outcome) = (number, (number, version, result)) }
        nextLapse = WallTime(nanoseconds: .min)
    }

    /// Call after a commit of a dead or silent client's changes has added `version`.
    mutating func recordRecovery(_ request: HoldRequest, number: UInt64, as version: VersionRecord, at time: WallTime) {
        guard let interrupted = request.writer?.interrupted else { return }
        if let sequence = request.writer?.silentAfter {
            _ = holds.update(request.id) { $0.terms?.silent = (number, SilentCommit(sequence: sequence, version: version.id)) }
        }
        guard !version.isSetAside else { return }
        let recovered = RecoveredCommit(version: version.id, hold: request.id, interrupted: interrupted, published: time)
        recoveries = recoveries.suffix(Self.recoveriesMax - 1) + [recovered]
    }
}

extension HoldTable: XDRCodable {
    func encode(to writer: inout XDRWriter) {
        writer.write(UInt32(holds.count))
        for (id, hold) in holds {
            writer.write(id)
            writer.write(hold.key)
            writer.write(hold.order)
            writer.write(hold.versions)
            writer.write(hold.renewed)
            writer.write(hold.fence)
            writer.write(hold.outcome != nil)
            guard let outcome = hold.outcome else { continue }
            writer.write(outcome.number)
            writer.write(outcome.version)
        }
    }

    /// The results of the outcomes follow the table in a snapshot, each in a piece of its own, because they may be large.
    var results: [[UInt8]] { holds.compactMap { $0.value.outcome?.result } }

    init(from reader: inout XDRReader) throws(XDRError) {
        for _ in 0..<(try reader.count(limit: Self.capacity)) {
            let id = try reader.uint64()
            var hold = Hold(
                key: try reader.value(), order: try reader.uint64(), versions: try reader.array(limit: 4), renewed: try reader.value(),
                fence: try reader.uint64())
            if try reader.bool() { hold.outcome = (try reader.uint64(), try reader.optional(), []) }
            holds[id] = hold
        }
    }

    func encodeTerms(to writer: inout XDRWriter) {
        for (_, hold) in holds { writer.write(hold.terms) }
        writer.write(recoveries)
    }

    mutating func restoreTerms(from reader: inout XDRReader) throws(XDRError) {
        for id in holds.keys {
            let terms: WriterTerms? = try reader.optional()
            _ = holds.update(id) { $0.terms = terms }
        }
        recoveries = try reader.array(limit: Self.recoveriesMax)
    }

    mutating func restoreContent(piece: [UInt8]) throws(XDRError) { try content.restore(piece: piece) }

    mutating func restoreResults(_ next: () throws(XDRError) -> [UInt8]) throws(XDRError) {
        for id in holds.keys(where: { $0.outcome != nil }) {
            let result = try next()
            _ = holds.update(id) { $0.outcome?.result = result }
        }
    }
}
