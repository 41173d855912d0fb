import Namespace
import Primitives

/// The pages that are both in memory and durable, with the references to each, and what is live in each segment.
///
/// A page is added only after its children, and holds one reference to each. Counts are never stored: loading the snapshots restores them.
struct PageTable {
    struct Segment {
        let group: GroupID
        /// Of all its pages, and of those that are in the table.
        let bytes: Int
        var liveBytes = 0
    }

    private struct Entry {
        let page: AddressedPage
        var segment: UInt64
        let length: UInt32
        var references: UInt32 = 0
    }

    private var entries: [Digest: Entry] = [:]
    private(set) var segments: [UInt64: Segment] = [:]
    /// Pages that may have no reference.
    private var candidates: [Digest] = []
    /// The segments that may have dead pages and have not been examined since.
    private var changed: Set<UInt64> = []

    var count: Int { entries.count }

    subscript(address: Digest) -> AddressedPage? { entries[address]?.page }

    mutating func addSegment(_ number: UInt64, of group: GroupID, bytes: Int) {
        segments[number] = Segment(group: group, bytes: bytes)
        changed.insert(number)
    }

    mutating func removeSegment(_ number: UInt64) {
        precondition(segments.removeValue(forKey: number)?.liveBytes == 0, "segment \(number) has live pages")
    }

    /// Returns the table's page, which is an equal one if that was added first. Without a reference, it goes at the next `freeUnused`.
    @discardableResult
    mutating func insert(_ page: AddressedPage, in segment: UInt64, length: UInt32) -> AddressedPage {
        if let known = entries[page.address] { return known.page }
        for child in page.children { retain(child.address) }
        entries[page.address] = Entry(page: page, segment: segment, length: length)
        segments[segment]?.liveBytes += Int(length)
        return page
    }

    mutating func retain(_ address: Digest) {
        guard let index = entries.index(forKey: address) else { preconditionFailure("page \(address) is referenced but not stored") }
        entries.values[index].references += 1
    }

    mutating func release(_ address: Digest) {
        guard let index = entries.index(forKey: address) else { preconditionFailure("page \(address) is released but not stored") }
        entries.values[index].references -= 1
        if entries.values[index].references == 0 { candidates.append(address) }
    }

    /// Call after a save has failed, because nothing refers to the highest pages that it has added.
    mutating func abandon(_ addresses: [Digest]) { candidates += addresses }

    /// Drops the pages without references. It costs what has become unused.
    mutating func freeUnused() {
        while let address = candidates.popLast() {
            guard let entry = entries[address], entry.references == 0 else { continue }
            entries[address] = nil
            segments[entry.segment]?.liveBytes -= Int(entry.length)
            changed.insert(entry.segment)
            for child in entry.page.children { release(child.address) }
        }
    }

    /// The segments that are at least half dead, emptiest first. Each is returned until it is removed.
    mutating func wasteful() -> [UInt64] {
        changed = changed.filter { segments[$0].map { $0.liveBytes * 2 <= $0.bytes } ?? false }
        return changed.map { (segments[$0]?.liveBytes ?? 0, $0) }.sorted { $0 < $1 }.map { $0.1 }
    }

    /// The live pages of a segment. `addresses` are those of its index, or nil if that is unreadable.
    func pages(in segment: UInt64, among addresses: [Digest]?) -> [AddressedPage] {
        let all = addresses ?? entries.filter { $0.value.segment == segment }.keys.sorted()
        return all.compactMap { address in entries[address].flatMap { $0.segment == segment ? $0.page : nil } }
    }

    mutating func move(_ address: Digest, to segment: UInt64) {
        guard let index = entries.index(forKey: address) else { return }
        let entry = entries.values[index]
        segments[entry.segment]?.liveBytes -= Int(entry.length)
        segments[segment]?.liveBytes += Int(entry.length)
        entries.values[index].segment = segment
    }
}
