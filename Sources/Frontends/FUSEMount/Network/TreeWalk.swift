import FileAPI
import Primitives

/// Directories that a program lists one after the other, as `find` and `git status` do it with a tree. From another region each costs two
/// round trips: its name is looked up again, since the kernel was told of it too long ago, and it is listed. So once some children of a
/// directory were listed in the order of its own listing, or in that of their names, the next ones are asked for ahead, several at a time, and
/// so are the first within one, where a program goes down into each. What comes is believed as long as attributes are, and given to one listing.
struct TreeWalk {
    /// Directories asked for ahead that no program has listed yet, on their way or kept: at first, and at most; as many again may be children of
    /// the one that is listed. Of each a page is kept.
    static let (first, most) = (4, 16)
    /// Of the children right before one so many show an order, where as many of them were listed.
    private static let (near, enough) = (4, 2)
    /// Directories whose children are kept in mind, and all these children.
    private static let (familiesLimit, childrenLimit) = (64, 65_536)

    struct Child {
        let parent: InodeID
        let name: [UInt8]
        let inode: InodeID
        fileprivate let cookie: UInt64
        fileprivate var isListed = false
    }

    struct Answer {
        let attributes: FileAttributes
        let page: DirectoryPage
    }

    /// A directory that was asked for ahead.
    struct Guess {
        let child: Child
        /// When, by `NodeTable.tick`.
        let asked: UInt64
        let isOver = Flight()
        /// Nil while it is on its way.
        fileprivate(set) var answer: Answer?
        /// When it was asked for, and then when it came.
        fileprivate var since: ContinuousClock.Instant
        /// Something was changed here meanwhile.
        fileprivate var isOld = false
    }

    private var guesses: [Guess] = []
    /// How many there may be: one more with each that is used, one less with each that is not.
    private var width = Self.first
    /// Those used last at the end.
    private var families: [Family] = []
    /// The directory that was listed last, if it has others in it, and how many such were followed by one of their own.
    private var above: InodeID?
    private var descents = 0

    // MARK: The order

    /// A program was given a page of a directory. Returns what is to be asked for now: children of it, where the program went down into others.
    mutating func learn(_ page: DirectoryPage, of inode: InodeID, asked: UInt64, now: ContinuousClock.Instant) -> [Guess] {
        var family = Family(inode: inode)
        if let place = families.firstIndex(where: { $0.inode == inode }) {
            let known = families.remove(at: place)
            if page.begin > 0 { family = known }
        }
        family.add(page)
        if !family.children.isEmpty { families.append(family) }
        while families.count > Self.familiesLimit || families.reduce(0, { $0 + $1.children.count }) > Self.childrenLimit {
            families.removeFirst()
        }
        guard page.begin == 0 else { return [] }
        above = family.children.isEmpty ? nil : inode
        // Those beside it may have taken all places, and come later.
        return descents < Self.enough ? [] : begin(Array(family.children.prefix(width)), upTo: 2 * width, asked, now)
    }

    /// A program begins to list the child `name` of `parent`. Returns what is to be asked for now: those beside it.
    mutating func follow(_ name: [UInt8], in parent: InodeID, asked: UInt64, now: ContinuousClock.Instant) -> [Guess] {
        if let above { descents = above == parent ? descents + 1 : 0 }
        above = nil
        guard let place = families.firstIndex(where: { $0.inode == parent }) else { return [] }
        var family = families.remove(at: place)
        let next = family.follow(name)
        families.append(family)
        return begin(next, upTo: width, asked, now)
    }

    private mutating func begin(_ children: [Child], upTo limit: Int, _ asked: UInt64, _ now: ContinuousClock.Instant) -> [Guess] {
        let begun = children.filter { child in !child.isListed && !guesses.contains { $0.child.inode == child.inode } }
            .prefix(max(0, limit - guesses.count)).map { Guess(child: $0, asked: asked, since: now) }
        guesses += begun
        return begun
    }

    /// Children of one directory.
    private struct Family {
        let inode: InodeID
        private(set) var children: [Child] = []
        /// And not in the order of the listing.
        private var isByName = false
        private var last = 0
        /// Listed without an order.
        private var strays = 0

        init(inode: InodeID) { self.inode = inode }

        mutating func add(_ page: DirectoryPage) {
            // Read again from there.
            children.removeAll { $0.cookie > page.begin }
            for entry in page.page where entry.attributes.type == .directory {
                children.append(Child(parent: inode, name: entry.name, inode: entry.attributes.inode, cookie: entry.cookie))
            }
            if isByName { sort() }
        }

        /// The children that are likely to be listed next.
        mutating func follow(_ name: [UInt8]) -> [Child] {
            guard let index = index(of: name) else { return [] }
            children[index].isListed = true
            last = index
            if let next { return next }
            strays += 1
            guard strays > TreeWalk.enough, !isByName else { return [] }
            isByName = true
            sort()
            last = self.index(of: name) ?? 0
            return next ?? []
        }

        /// Nil where those listed before show no order. Whoever keeps a stack of what is left to do comes from the end.
        private var next: [Child]? {
            let (before, behind) = (children[..<last], children[(last + 1)...])
            func isWay(_ near: ArraySlice<Child>) -> Bool { near.count { $0.isListed } >= TreeWalk.enough }
            if isWay(before.suffix(TreeWalk.near)) { return Array(behind.prefix(TreeWalk.most * 2)) }
            return isWay(behind.prefix(TreeWalk.near)) ? before.suffix(TreeWalk.most * 2).reversed() : nil
        }

        /// Mostly it is beside the last one.
        private func index(of name: [UInt8]) -> Int? {
            let last = min(last, children.count)
            if last > 0, children[last - 1].name == name { return last - 1 }
            return children[last...].firstIndex { $0.name == name } ?? children[..<last].firstIndex { $0.name == name }
        }

        private mutating func sort() { children.sort { $0.name.lexicographicallyPrecedes($1.name) } }
    }

    // MARK: What was asked for

    /// What was asked for ahead, or is on its way, and is not older than `age`.
    mutating func guess(now: ContinuousClock.Instant, age: Duration, where isMeant: (Child) -> Bool) -> Guess? {
        let count = guesses.count
        guesses.removeAll { $0.answer != nil && ($0.isOld || now - $0.since >= age) }
        width = max(1, width - (count - guesses.count))
        return guesses.first { isMeant($0.child) && !$0.isOld && now - $0.since < age }
    }

    /// Nil where it was not to be had.
    mutating func end(_ guess: Guess, _ answer: Answer?, now: ContinuousClock.Instant) {
        guard let place = guesses.firstIndex(where: { $0.isOver === guess.isOver }) else { return }
        (guesses[place].answer, guesses[place].since) = (answer, now)
        if answer == nil { guesses.remove(at: place) }
    }

    /// For a program that lists it; nil where another one was given it, or something has changed.
    mutating func take(_ guess: Guess) -> DirectoryPage? {
        guard let place = guesses.firstIndex(where: { $0.isOver === guess.isOver && !$0.isOld }), let page = guesses[place].answer?.page
        else { return nil }
        guesses.remove(at: place)
        width = min(Self.most, width + 1)
        return page
    }

    /// Something was changed here: an object, or a name in a directory.
    mutating func drop(_ path: FilePath) {
        for place in guesses.indices {
            let child = guesses[place].child
            if path.base == child.inode || path.base == child.parent && path.components == [child.name] { guesses[place].isOld = true }
        }
    }
}
