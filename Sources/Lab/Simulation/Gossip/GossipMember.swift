import Membership
import Primitives

/// A member of a `GossipRun`. An object, so that looking at a field never copies the rest.
final class GossipMember {
    /// Looked up with each event, as is what the state begins with: they lie together.
    var timers = RunningTimers()
    var state: SWIMState
    let region: RegionID
    var life: UInt32 = 0
    var syncs: [SyncToken: (asker: Int, life: UInt32, id: SyncID)] = [:]  // looked up only
    var nextSync: UInt64 = 1
    var wasDisturbed = false
    /// A fault of the scenario starves it now and then.
    var isStarved = false

    init(state: SWIMState, region: RegionID) {
        self.state = state
        self.region = region
    }

    /// What is asked before each event whether it happens at all. Of all members together it stays in the processor's nearest cache.
    struct Presence {
        /// Its place in the map.
        let region: Int
        var isUp = false
        var pausedUntil: Int64 = 0
        /// What it receives and sends waits until then.
        var stalledUntil: Int64 = 0

        init(region: Int) { self.region = region }
    }
}

/// The serial number of each timer's last start; 0 where it does not run.
struct RunningTimers {
    private var single = InlineArray<6, UInt64>(repeating: 0)
    /// Of probes and the like, by name.
    private var named: [SWIMTimer: UInt64] = [:]  // looked up only

    subscript(timer: SWIMTimer) -> UInt64 {
        get { Self.place(of: timer).map { single[$0] } ?? named[timer] ?? 0 }
        set {
            if let place = Self.place(of: timer) { single[place] = newValue } else { named[timer] = newValue == 0 ? nil : newValue }
        }
    }

    private static func place(of timer: SWIMTimer) -> Int? {
        switch timer {
        case .tick: 0
        case .gossip: 1
        case .sync: 2
        case .rejoin: 3
        case .table: 4
        case .leave: 5
        case .probe, .relay, .suspicion, .syncTimeout: nil
        }
    }
}
