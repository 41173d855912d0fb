import FileAPI
import Primitives

/// Directories whose names are looked up one after the other, as `git status` does it with all that it knows. From another region each
/// look-up is a round trip; a page of a listing, which has the attributes of all that is in it, is one too. So after a few look-ups the
/// directory is listed, and the next ones are answered from that as long as the kernel itself would believe such an answer.
///
/// Nobody knows in which order a program goes on. Cookies are hashes (`FileEntry.cookie`), spread evenly: the first page tells how many entries
/// there are, and all others are asked for at the same time, each from its place on. Of a directory that is too large for that the pages
/// ahead of a program are kept, if it goes in the order of the listing.
struct Neighbours {
    /// Look-ups in a directory that ask for themselves, and directories in which that is so.
    static let few = 3
    /// Whoever looks up so many while they are counted does little else.
    private static let many = 32
    /// Entries that are expected of a page. It may have more, since hashes are spread by chance.
    private static let share = 3_584.0
    /// Pages of a directory that is kept whole, and those ahead of a program in a larger one.
    private static let (most, ahead) = (16, 4)
    /// Who goes in the order of the listing leaves out fewer entries than that.
    private static let near = 64.0
    /// Pages on their way at the same time.
    private static let underWayLimit = 32
    /// Directories kept in mind, and entries of all of them: some 300 bytes each, and 255 more at most for a long name.
    private static let (limit, entriesLimit) = (128, 98_304)
    private static let lastCookie = UInt64(Int64.max)

    /// Part of a directory.
    struct Page {
        let directory: UInt64
        /// It has what is behind this cookie, as far as `end`.
        let begin: UInt64
        fileprivate(set) var end: UInt64
        /// Entries that are asked for.
        let limit: UInt32
        /// When it was asked for, by `NodeTable.tick`.
        let asked: UInt64
        /// When it was asked for, and then when it came.
        fileprivate var since: ContinuousClock.Instant
        /// Nil while it is on its way.
        fileprivate var entries: [[UInt8]: FileEntry]?
        /// How many came.
        fileprivate var count = 0

        /// Whether it came with all names of that cookie.
        fileprivate func has(_ cookie: UInt64) -> Bool { entries != nil && begin < cookie && cookie <= end }

        /// Nil where it ends before it begins.
        func answered(by listing: DirectoryPage) -> Page? {
            guard let end = listing.isLast ? Neighbours.lastCookie : listing.page.last?.cookie, end > begin else { return nil }
            var page = self
            (page.end, page.since, page.count) = (end, listing.came, listing.page.count)
            page.entries = Dictionary(listing.page.map { ($0.name, $0) }) { first, _ in first }
            return page
        }
    }

    private var directories: [UInt64: Directory] = [:]
    var run = LookupRun()

    /// Pages that were asked for and have not come.
    var underWay: Int { directories.values.reduce(0) { $0 + $1.underWay } }

    /// A name is looked up. What is older than `age` is not believed, nor what was asked for before the directory lost a name here (`lost`).
    /// Returns what is known of it, and the pages that are to be asked for now. In the primary region (`isNear`) a page costs many
    /// lookups, so only a directory of one page is kept whole.
    mutating func look(_ place: Place, lost: UInt64, asked: UInt64, now: ContinuousClock.Instant, age: Duration, isNear: Bool = false) -> (
        item: DirectoryItem?, next: [Page]
    ) {
        begin(place.parent, asked, now, age)
        let room = max(0, Self.underWayLimit - underWay)
        return directories[place.parent]!.look(place, lost, asked, now, age, room, isNear)
    }

    /// Once more, after a page has come.
    mutating func find(_ place: Place, lost: UInt64) -> DirectoryItem? { directories[place.parent]?.find(place.name, lost) }

    /// `answer` is nil where it was not to be had.
    mutating func end(_ page: Page, _ answer: Page?) {
        directories[page.directory]?.end(page, answer)
        while directories.values.reduce(0, { $0 + $1.kept }) > Self.entriesLimit,
            let oldest = directories.compactMap({ number, known in known.oldest.map { (number: number, came: $0) } }).min(by: {
                $0.came < $1.came
            })
        {
            directories[oldest.number]!.dropOldest()
        }
    }

    /// Look-ups are counted for as long as attributes are believed.
    private mutating func begin(_ number: UInt64, _ asked: UInt64, _ now: ContinuousClock.Instant, _ age: Duration) {
        if let known = directories[number], now - known.since < age { return }
        // Where others were listed for it just now, the first look-up lists this one.
        let others = directories.values.count { $0.oldest.map { now - $0 < age } ?? false }
        let lookups = others < Self.few ? 0 : Self.few
        if let known = directories[number], now - known.since < age * 2 {
            directories[number]!.goOn(asked, now, lookups)
        } else {
            makeRoom(now, age)
            directories[number] = Directory(began: asked, since: now, lookups: lookups)
        }
    }

    private mutating func makeRoom(_ now: ContinuousClock.Instant, _ age: Duration) {
        guard directories.count >= Self.limit else { return }
        directories = directories.filter { now - $0.value.since < age }
        if directories.count >= Self.limit { directories = [:] }
    }

    private struct Directory {
        /// Since when look-ups are counted, by `NodeTable.tick` and by the clock.
        private var began: UInt64
        private(set) var since: ContinuousClock.Instant
        private var lookups: Int
        /// Of these so many were answered from pages, and so many pages were asked for.
        private var (found, begun) = (0, 0)
        /// Look-ups that a page has to be worth: more where the last ones were of little use.
        private var price = 1
        /// Where the last name is that was found, and how many of the last ones were found in the order of the listing.
        private var (position, order) = (UInt64(0), 0)
        /// Entries of the whole directory, about; nil before the first page.
        private var total: Double?
        /// A page was not to be had: no more are asked for while these look-ups are counted.
        private var hasFailed = false
        /// When the link was last found to be so slow that the first pages of many are old before the last ones come.
        private var slow: ContinuousClock.Instant?
        private var pages: [Page] = []

        init(began: UInt64, since: ContinuousClock.Instant, lookups: Int) {
            (self.began, self.since, self.lookups) = (began, since, lookups)
        }

        var underWay: Int { pages.count { $0.entries == nil } }
        var kept: Int { pages.reduce(0) { $0 + ($1.entries?.count ?? 0) } }
        var oldest: ContinuousClock.Instant? { pages.filter { $0.entries != nil }.map(\.since).min() }
        mutating func dropOldest() {
            let oldest = oldest
            pages.removeAll { $0.entries != nil && $0.since == oldest }
        }

        /// Where pages have saved many round trips, the next ones are asked for at once.
        mutating func goOn(_ asked: UInt64, _ now: ContinuousClock.Instant, _ fresh: Int) {
            if found >= max(1, begun) * 16 {
                price = 1
            } else {
                if begun > 0 { price = 8 }
                lookups = fresh
            }
            // Some pages are of use after that only.
            (began, since, found, begun, hasFailed) = (asked, now, found / 2, begun / 2, false)
        }

        mutating func look(
            _ place: Place, _ lost: UInt64, _ asked: UInt64, _ now: ContinuousClock.Instant, _ age: Duration, _ room: Int, _ isNear: Bool
        ) -> (item: DirectoryItem?, next: [Page]) {
            lookups += 1
            for page in pages where page.entries == nil {
                if now - page.since >= age / 2 { slow = now }
                if now - page.since >= age { hasFailed = true }
            }
            pages.removeAll { now - $0.since >= age || $0.asked <= lost }
            let item = find(place.name, lost)
            if item == nil { order = max(0, order - 1) }
            // Who removes one name after the other would have to be given new pages each time.
            guard lookups > Neighbours.few, !hasFailed, begun < Neighbours.most + found, lost < began else { return (item, []) }
            // A few at first, and then as many more as have come: a slow link is not to be filled with what nobody will need.
            let more = Neighbours.ahead + pages.count - 2 * underWay
            let next = missing(now, age, isNear).prefix(max(0, min(room, more))).map { range, limit in
                Page(directory: place.parent, begin: range.lowerBound, end: range.upperBound, limit: limit, asked: asked, since: now)
            }
            pages += next
            begun += next.count
            return (item, next)
        }

        mutating func find(_ name: [UInt8], _ lost: UInt64) -> DirectoryItem? {
            // The newest ones are at the end.
            for page in pages.reversed() where lost < page.asked {
                guard let entry = page.entries?[name] else { continue }
                // Gone, or another's, where a newer page is without it.
                guard !pages.contains(where: { $0.asked > page.asked && $0.has(entry.cookie) }) else { return nil }
                let step = (Double(entry.cookie) - Double(position)) / Double(Neighbours.lastCookie) * (total ?? 0)
                order = 0 < step && step < Neighbours.near ? min(order + 1, Int(Neighbours.near)) : max(0, order - 1)
                (found, position) = (found + 1, entry.cookie)
                return DirectoryItem(
                    name: entry.name, attributes: entry.attributes, offset: entry.cookie, asked: page.asked, came: page.since)
            }
            return nil
        }

        /// Cookies of which nothing is kept or on its way, and how many entries to ask for from there. What will soon be too old counts as
        /// missing: the next pages come before a program has to wait for them.
        private func missing(_ now: ContinuousClock.Instant, _ age: Duration, _ isNear: Bool) -> [(Range<UInt64>, UInt32)] {
            let last = Neighbours.lastCookie
            guard let total else { return pages.isEmpty ? [(0..<last, Directories.firstEntries)] : [] }
            let isSlow = slow.map { now - $0 < age * 10 } ?? false
            let isWhole = total <= Neighbours.share * (isSlow || isNear ? 1 : Double(Neighbours.most))
            // A page takes a link about as long as a look-up.
            guard isWhole ? min(Int(total / Neighbours.share) * price, Neighbours.many) < lookups : order > 1 else { return [] }
            /// Cookies of so many pages.
            func width(_ pages: Int) -> UInt64 { max(1, UInt64(min(1, Neighbours.share * Double(pages) / total) * Double(last))) }
            let good = pages.compactMap { $0.entries == nil || now - $0.since < age * 3 / 4 ? (begin: $0.begin, end: $0.end) : nil }
            var cookie = isWhole ? 0 : position
            let end = isWhole ? last : cookie + min(last - cookie, width(Neighbours.ahead))
            var missing: [(Range<UInt64>, UInt32)] = []
            while cookie < end, missing.count < Neighbours.most {
                let known = good.reduce(cookie) { $1.begin <= cookie ? max($0, $1.end) : $0 }
                guard known == cookie else {
                    cookie = known
                    continue
                }
                let next = good.reduce(cookie + min(last - cookie, width(1))) { $1.begin > cookie ? min($0, $1.begin) : $0 }
                let expected = Double(next - cookie) / Double(last) * total
                missing.append((cookie..<next, min(Directories.pageEntries, UInt32(expected * 8 / 7) + 64)))
                cookie = next
            }
            return missing
        }

        mutating func end(_ page: Page, _ answer: Page?) {
            // One that took too long is not there any more.
            guard let place = pages.firstIndex(where: { $0.asked == page.asked && $0.begin == page.begin }) else { return }
            guard let answer else {
                pages.remove(at: place)
                hasFailed = true
                return
            }
            pages[place] = answer
            let came = pages.filter { $0.entries != nil }
            let width = came.reduce(0) { $0 + Double($1.end - $1.begin) }
            total = max(1, Double(came.reduce(0) { $0 + $1.count }) / width * Double(Neighbours.lastCookie))
        }
    }
}
