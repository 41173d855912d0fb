import Catalog
package import Primitives

/// What a resumable session asks its volume to keep for a successor.
package struct HoldRequest: Hashable, Sendable, XDRCodable {
    /// Random. Only the session's client knows it.
    var id: UInt64
    /// Seals the session's checkpoints. The first request of a hold sets it.
    var key: Digest
    /// The highest sequence number that the session has seen. A session that has been succeeded has a lower one, and is ignored.
    var order: UInt64
    /// The versions that the client's checkpoints refer to.
    var versions: [VersionID]
    /// The client's checkpoint includes the commits up to this number.
    var acknowledged: UInt64

    package func encode(to writer: inout XDRWriter) {
        writer.write(id)
        writer.write(key)
        writer.write(order)
        writer.write(versions)
        writer.write(acknowledged)
    }
}

extension HoldRequest {
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(
            id: try reader.uint64(), key: try reader.value(), order: try reader.uint64(), versions: try reader.array(limit: 4),
            acknowledged: try reader.uint64())
    }
}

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

        var keepsVersions: Bool { !versions.isEmpty || outcome?.version != nil }
    }

    /// A hold that is not renewed keeps its versions this long.
    static let lease = Duration.seconds(3_600)
    /// It is forgotten after this time, unless it has an outcome.
    private static let memory = Duration.seconds(86_400)
    static let capacity = 65_536

    /// Only holds that keep versions have content.
    private(set) var content = HeldContent()
    private var holds = OrderedTable<UInt64, Hold>()
    /// No hold lapses or is forgotten before this time.
    private var nextLapse = WallTime(nanoseconds: .min)

    var isEmpty: Bool { holds.isEmpty }

    subscript(id: UInt64) -> Hold? { holds[id] }

    /// Ascending and distinct.
    var versions: [VersionID] {
        var found = OrderedTable<VersionID, Bool>()
        for (_, hold) in holds {
            for version in hold.versions { found[version] = true }
            if let version = hold.outcome?.version { found[version] = true }
        }
        return found.keys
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
                (hold.versions, hasLapsed) = ([], true)
                hold.outcome?.version = nil
                holds[id] = hold
                content.drop(id)
            }
            if hold.keepsVersions {
                nextLapse = min(nextLapse, hold.renewed + Self.lease)
            } else if hold.outcome == nil {
                if hold.renewed + Self.memory <= time {
                    _ = holds.remove(id)
                } else {
                    nextLapse = min(nextLapse, hold.renewed + Self.memory)
                }
            }
        }
        return hasLapsed
    }

    /// Creates or renews a hold on `versions`. Returns false if the table is full; half of it is reserved for sessions that commit.
    mutating func renew(_ request: HoldRequest, versions: [VersionID], commits: Bool, at time: WallTime) -> Bool {
        if !holds.contains(request.id) {
            guard holds.count < (commits ? Self.capacity : Self.capacity / 2) || dropLapsed() else { return false }
            holds[request.id] = Hold(key: request.key, order: 0, versions: [], renewed: time)
        }
        _ = holds.update(request.id) { hold in
            guard request.order >= hold.order else { return }
            (hold.order, hold.versions, hold.renewed) = (request.order, versions, time)
            if let outcome = hold.outcome, outcome.number <= request.acknowledged { hold.outcome = nil }
        }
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

    mutating func restoreContent(piece: [UInt8]) throws(XDRError) { try content.restore(piece: piece) }

    mutating func restoreResults(_ next: () throws(XDRError) -> [UInt8]) throws(XDRError) {
        for id in holds.keys(where: { $0.outcome != nil }) {
            let result = try next()
            _ = holds.update(id) { $0.outcome?.result = result }
        }
    }
}
