/// Consecutive lookups of existing names in one directory that this mount does not change meanwhile.
///
/// In the primary region a lookup is much cheaper than a listing, so a directory is listed only for a program that is scanning it.
struct LookupRun {
    /// Lookups after which a run counts as a scan.
    static let threshold = 8

    private var last: Place?
    private var count = 0
    /// When the run began (`NodeTable.tick`).
    private var began: UInt64 = 0

    /// Notes a lookup that is about to be answered. Returns whether it is part of a scan.
    mutating func note(_ place: Place, _ nodes: inout NodeTable) -> Bool {
        if let last, last.parent == place.parent, last != place, nodes.number(at: last) != nil, nodes[place.parent]?.touched ?? 0 < began {
            count += 1
        } else {
            (count, began) = (0, nodes.tick())
        }
        last = place
        return count >= Self.threshold
    }
}
