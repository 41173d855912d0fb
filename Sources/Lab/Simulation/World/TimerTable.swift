import Consensus
import Membership
import NodeCore
import Primitives

/// The timers of one process that run, by what they are for.
///
/// Many events are timers, and each is set, looked up and taken out. Few of them run at once, but for those of groups: to look through the
/// few costs less than to hash their keys.
struct TimerTable {
    struct Armed {
        /// Unique in the world; 0 for one that does not run.
        var serial: UInt64
        var generation: UInt64
    }

    private var few: [(name: Name, armed: Armed)] = []
    /// Of each group that ever had one: it is set again and again.
    private var elections = OrderedTable<GroupID, Armed>()

    mutating func start(_ key: TimerKey, _ armed: Armed) {
        if let group = key.group {
            if elections.update(group, { $0 = armed }) == nil { elections[group] = armed }
            return
        }
        let name = Name(key)
        guard let place = few.firstIndex(where: { $0.name == name }) else { return few.append((name, armed)) }
        few[place].armed = armed
    }

    mutating func cancel(_ key: TimerKey) {
        if let group = key.group {
            _ = elections.update(group) { $0.serial = 0 }
            return
        }
        let name = Name(key)
        if let place = few.firstIndex(where: { $0.name == name }) { remove(place) }
    }

    /// Whether it was neither cancelled nor replaced since.
    func runs(_ key: TimerKey, serial: UInt64) -> Bool {
        if let group = key.group { return elections[group]?.serial == serial }
        return few.contains { $0.armed.serial == serial }
    }

    /// It goes off: its generation, where it still runs.
    mutating func take(_ key: TimerKey, serial: UInt64) -> UInt64? {
        if let group = key.group {
            let generation = elections.update(group) { armed -> UInt64? in
                guard armed.serial == serial else { return nil }
                armed.serial = 0
                return armed.generation
            }
            return generation ?? nil
        }
        guard let place = few.firstIndex(where: { $0.armed.serial == serial }) else { return nil }
        defer { remove(place) }
        return few[place].armed.generation
    }

    /// Their order says nothing.
    private mutating func remove(_ place: Int) {
        few.swapAt(place, few.count - 1)
        few.removeLast()
    }
}

extension TimerKey {
    /// Of the timers of which each group has one.
    fileprivate var group: GroupID? { if case .raft(let timer) = self { timer.group } else { nil } }
}

/// The key of a timer that is no group's in two numbers, which are compared faster.
private struct Name: Equatable {
    let kind: Int
    let number: UInt64

    init(_ key: TimerKey) {
        (kind, number) =
            switch key {
            case .raft: (0, 0)
            case .swim(.tick): (1, 0)
            case .swim(.probe(let sequence)): (2, UInt64(sequence))
            case .swim(.relay(let sequence)): (3, UInt64(sequence))
            case .swim(.suspicion(let node)): (4, node.rawValue)
            case .swim(.gossip): (5, 0)
            case .swim(.sync): (6, 0)
            case .swim(.syncTimeout(let id)): (7, id.rawValue)
            case .swim(.rejoin): (8, 0)
            case .swim(.table): (9, 0)
            case .swim(.leave): (10, 0)
            case .sweep: (11, 0)
            case .fetches: (12, 0)
            case .upkeep: (13, 0)
            case .housekeeping: (14, 0)
            case .handOver: (15, 0)
            }
    }
}
