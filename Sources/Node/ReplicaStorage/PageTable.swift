import Namespace
import Primitives
import Storage

/// The durable pages of the loaded snapshots, with the references to each, and what is live in each segment.
///
/// A page is added only after its children, and holds one reference to each. Counts are never stored: loading the snapshots restores them.
struct PageTable {
    struct Segment {
        let group: GroupID
        let file: PageFiles.Reader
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

    mutating func reserve(_ count: Int) { if count > entries.capacity { entries.reserveCapacity(count) } }

    /// The group of the segment that has a page.
    func group(of address: Digest) -> GroupID? { entries[address].flatMap { segments[$0.segment]?.group } }

    mutating func addSegment(_ number: UInt64, _ segment: Segment) {
        segments[number] = segment
        changed.insert(number)
    }

    mutating func removeSegment(_ number: UInt64) {
        precondition(segments.removeValue(forKey: number)?.liveBytes == 0, "segment \(number) has live pages")
    }

    /// Adds a page, or moves the equal one that was added first, and returns that. Without a reference, it goes at the next `freeUnused`.
    mutating func place(_ page: AddressedPage, in segment: UInt64, length: UInt32) -> AddressedPage {
        segments[segment]?.liveBytes += Int(length)
        if let index = entries.index(forKey: page.address) {
            let old = entries.values[index]
            segments[old.segment]?.liveBytes -= Int(old.length)
            changed.insert(old.segment)
            entries.values[index].segment = segment
            return old.page
        }
        for child in page.children { retain(child.address) }
        entries[page.address] = Entry(page: page, segment: segment, length: length)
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

    mutating func abandonUnreferenced() { candidates += entries.filter { $0.value.references == 0 }.keys.sorted() }

    /// Drops the pages without references. It costs what has become unused.
    mutating func freeUnused(_ didFree: (AddressedPage) -> Void) {
        while let address = candidates.popLast() {
            guard let entry = entries[address], entry.references == 0 else { continue }
            entries[address] = nil
            segments[entry.segment]?.liveBytes -= Int(entry.length)
            changed.insert(entry.segment)
            for child in entry.page.children { release(child.address) }
            didFree(entry.page)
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

    /// For each group with `count` or more segments below `bytes`, the oldest of them.
    func smallSegments(below bytes: Int, count: Int) -> [[UInt64]] {
        let small = Dictionary(grouping: segments.filter { $0.value.bytes < bytes }.keys.sorted()) { segments[$0]?.group }
        return small.values.filter { $0.count >= count }.map { Array($0.prefix(2 * count)) }.sorted { $0[0] < $1[0] }
    }
}
