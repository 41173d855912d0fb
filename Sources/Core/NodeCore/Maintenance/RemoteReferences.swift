import Namespace
import Placement
import Primitives

/// The listing of one volume's references, from a replica on another node.
struct RemoteScan {
    let id: UInt64
    let group: GroupID
    let replica: NodeID
    let placement: ChunkPlacement
    var page: UInt32 = 0
}

/// Each volume's latest listing, which stands in for a failed one as the state of a replica without a leader does (`GroupTouches`).
struct LastListings {
    struct Listing {
        /// It covers every commit before this time.
        let time: Instant
        /// The first 64 bits of each chunk's id.
        var prefixes: [UInt64] = []
        var isComplete = false
    }

    /// Prefixes of all volumes together. A listing that does not fit is discarded.
    private static let capacity = 8 << 20

    private var listings = OrderedTable<GroupID, Listing>()
    private var count = 0

    var times: [(group: GroupID, time: Instant)] { listings.map { ($0.key, $0.value.time) } }

    func complete(of group: GroupID) -> Listing? { listings[group].flatMap { $0.isComplete ? $0 : nil } }

    mutating func add(_ page: ReferencePage, of scan: RemoteScan, begunAt time: Instant) {
        if scan.page == 0 {
            discard(scan.group)
            listings[scan.group] = Listing(time: time)
        }
        guard listings.contains(scan.group), count + page.chunks.count <= Self.capacity else { return discard(scan.group) }
        count += page.chunks.count
        listings.update(scan.group) { listing in
            listing.prefixes += page.chunks.map(\.id.words.0)
            listing.isComplete = page.isLast
        }
    }

    mutating func discard(_ group: GroupID) { count -= listings.remove(group)?.prefixes.count ?? 0 }
}

/// What maintenance knows of the volumes whose content this node stores without having a replica. Sweeping from listings is safe:
/// - A listing follows a read index, so it has every earlier commit. The chunks of a later commit were touched when they were placed.
/// - If a listing fails, the last complete one counts like a replica without a leader. If there is none, the round deletes nothing, because
///   any chunk might belong to that volume.
/// - A session pins the chunks that only it references on every node of the volume's regions, so their targets may change.
/// - The read cache is outside the packs. A node moves a chunk to them before it confirms it, so a cached chunk never counts as a copy.
struct RemoteReferences {
    /// The scans of this round that are ready for their next page.
    var waiting: [RemoteScan] = []
    /// Listings and checks of surplus copies in flight.
    var checks = 0
    var served = ServedScans()
    var last = LastListings()
    /// The on-demand volumes that had no node left in their replicated regions at the last check.
    var stranded: [GroupID] = []
    /// The log index of each volume's last listing.
    var positions = OrderedTable<GroupID, UInt64>()
    /// Volumes whose chunks may be here although no local replica references them, until such a replica is confirmed as current.
    private(set) var unreplicated = OrderedTable<GroupID, Bool>()
    /// The chunks kept for these volumes by this round, the one before, and the last two requested ones. They play the part of the
    /// earlier states that a replica marks.
    private var (current, previous, requested, earlierRequested) = (MarkSet(), MarkSet(), MarkSet(), MarkSet())
    private var isRequested = false
    private var hasFailed = false

    mutating func noteUnreplicated(_ group: GroupID) { unreplicated[group] = true }

    mutating func forget(_ group: GroupID) {
        (unreplicated[group], positions[group]) = (nil, nil)
        last.discard(group)
    }

    /// After an incomplete round the marks accumulate, because they would not cover all volumes.
    mutating func beginRound(isRequested: Bool) {
        if self.isRequested { requested = current }
        if !hasFailed { (previous, current) = (current, MarkSet()) }
        (earlierRequested, self.isRequested) = (isRequested ? requested : MarkSet(), isRequested)
        (waiting, hasFailed) = ([], false)
    }

    mutating func fail() { hasFailed = true }

    mutating func keep(_ chunks: [ChunkReference]) { for chunk in chunks { current.insert(chunk.id.words.0) } }

    mutating func keep(prefixes: ArraySlice<UInt64>) { for prefix in prefixes { current.insert(prefix) } }

    func wasKept(_ chunk: ChunkID) -> Bool { [current, previous, earlierRequested].contains { $0.contains(chunk.words.0) } }
}

/// The listings that this node's replicas serve.
struct ServedScans {
    struct Entry {
        let node: NodeID
        let id: UInt64
        let group: GroupID
        let index: UInt64
        var scan: ChunkScan
        var page: UInt32 = 0
        var used: Instant
    }

    private static let capacity = 4_096
    private var entries: [Entry] = []

    mutating func put(_ entry: Entry) {
        if entries.count == Self.capacity { entries.removeFirst() }
        entries.append(entry)
    }

    mutating func take(_ id: UInt64, of group: GroupID, for node: NodeID, page: UInt32) -> Entry? {
        entries.firstIndex { ($0.node, $0.id, $0.group, $0.page) == (node, id, group, page) }.map { entries.remove(at: $0) }
    }

    mutating func expire(now: Instant) { entries.removeAll { $0.used + .seconds(120) < now } }
}
