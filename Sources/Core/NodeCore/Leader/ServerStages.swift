import FileAPI
import FileServer
import Primitives

struct ServerStageKey: Hashable, Comparable {
    let group: GroupID
    let node: NodeID
    let stage: StageKey
    static func < (a: Self, b: Self) -> Bool { (a.group, a.node, a.stage) < (b.group, b.node, b.stage) }
}

struct ServerStage {
    let id: StageID
    var writes: UInt64 = 0
    var lastUse: Instant
}

/// The uncommitted writes of clients, one stage for each open file.
struct ServerStages {
    private static let capacity = 65_536
    /// A stage without a write for this long belongs to a client that is gone.
    private static let idleLimit = Duration.seconds(600)

    private var stages = OrderedTable<ServerStageKey, ServerStage>()

    var groups: [GroupID] { stages.keys.map(\.group) }

    /// Counts a write, and returns its stage. Returns nil if a new stage is needed and the table is full.
    mutating func noteWrite(_ key: ServerStageKey, now: Instant, _ identifiers: inout IdentifierSource) -> StageID? {
        if !stages.contains(key) {
            guard stages.count < Self.capacity else { return nil }
            stages[key] = ServerStage(id: identifiers.makeStage(), lastUse: now)
        }
        return stages.update(key) { stage in
            stage.writes += 1
            stage.lastUse = now
            return stage.id
        }
    }

    mutating func take(_ key: ServerStageKey) -> ServerStage? { stages.remove(key) }

    mutating func drop(_ group: GroupID, into effects: inout [Effect]) { drop(into: &effects) { key, _ in key.group == group } }

    mutating func drop(_ owner: ServerSessionKey, into effects: inout [Effect]) {
        drop(into: &effects) { key, _ in key.group == owner.group && key.node == owner.node && key.stage.session == owner.session }
    }

    mutating func expire(now: Instant, into effects: inout [Effect]) {
        drop(into: &effects) { _, stage in stage.lastUse + Self.idleLimit < now }
    }

    private mutating func drop(into effects: inout [Effect], where isOver: (ServerStageKey, ServerStage) -> Bool) {
        for (key, stage) in stages where isOver(key, stage) {
            effects.append(.dropStage(stage.id))
            _ = stages.remove(key)
        }
    }
}
