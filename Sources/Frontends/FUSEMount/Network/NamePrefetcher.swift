import FileAPI
import Primitives
import Synchronization

/// Answers the lookups and listings of a network file system from pages that it fetches ahead: `Neighbours` within a directory, and
/// `TreeWalk` across directories.
final class NamePrefetcher: Sendable {
    private struct State {
        var neighbours = Neighbours()
        var walk = TreeWalk()
    }

    private let calls: SessionCalls
    private let inodes: Inodes
    private let kernel: KernelCache
    private let options: MountOptions
    /// This lock is taken before that of `inodes`.
    private let state = Mutex(State())

    init(_ calls: SessionCalls, _ inodes: Inodes, _ kernel: KernelCache, options: MountOptions) {
        (self.calls, self.inodes, self.kernel, self.options) = (calls, inodes, kernel, options)
        if walksAhead { calls.didChange.set { [weak self] path in self?.state.withLock { $0.walk.drop(path) } } }
    }

    var isFetching: Bool { state.withLock { $0.neighbours.underWay > 0 } }
    private var walksAhead: Bool { options.isFar && options.attributeSeconds > 0 }
    private var lifetime: Duration { .seconds(options.attributeSeconds) }

    // MARK: Lookups

    /// Nil if no listing has the name. Another host may have created it since.
    func entry(at place: Place) async -> Entry? {
        // If the kernel asks for a name that it may still cache, it wants to know whether that name exists now.
        let isCached = inodes.with { $0.node(at: place)?.lists?.until }.map { .now < $0 } ?? false
        guard options.attributeSeconds > 0, !isCached, options.isFar || isScanning(place) else { return nil }
        if let entry = await directoryAhead(place) { return entry }
        var (item, next) = state.withLock { state in
            let (lost, asked) = inodes.with { ($0[place.parent]?.lostName ?? 0, $0.tick()) }
            return state.neighbours.look(place, lost: lost, asked: asked, now: .now, age: lifetime, isNear: !options.isFar)
        }
        if item == nil, next.count == 1, next[0].begin == 0 {
            // It arrives as soon as a reply for the name alone would, and most likely has the name.
            await fetch(next[0])
            item = state.withLock { $0.neighbours.find(place, lost: inodes[place.parent]?.lostName ?? 0) }
        } else {
            for page in next {
                calls.inBackground(.readahead, of: page.directory) {
                    await self.fetch(page)
                    return 0
                }
            }
        }
        return item.flatMap { inodes.give($0, in: place.parent, kernel) }
    }

    private func isScanning(_ place: Place) -> Bool { state.withLock { state in inodes.with { state.neighbours.run.note(place, &$0) } } }

    private func fetch(_ page: Neighbours.Page) async {
        var answer: Neighbours.Page?
        if let inode = inodes[page.directory]?.inode, let found = try? await list(inode, after: page.begin, limit: page.limit) {
            answer = page.answered(by: found)
        }
        state.withLock { [answer] in $0.neighbours.end(page, answer) }
    }

    private func list(_ inode: InodeID, after cookie: UInt64, limit: UInt32) async throws(FileFailure) -> DirectoryPage {
        let asked = inodes.tick()
        let value = try await calls.ask(.list(path: FilePath(base: inode, components: []), cookie: cookie, limit: limit))
        return try DirectoryPage(value, after: cookie, asked: asked)
    }

    // MARK: Tree walks

    private func directoryAhead(_ place: Place) async -> Entry? {
        guard let parent = inodes[place.parent]?.inode, let guess = await guess(where: { $0.parent == parent && $0.name == place.name }),
            let answer = guess.answer, inodes[place.parent]?.lostName ?? 0 < guess.asked
        else { return nil }
        let (found, freshness) = (answer.attributes, inodes.freshness(asked: guess.asked, age: (.now - answer.page.came) / .seconds(1)))
        return inodes.with { $0.present($0.give(found.inode, found.type, at: place), found, freshness) }
    }

    /// A program begins to list a directory. Returns its first page if that was fetched ahead, and starts fetching its siblings.
    func firstPage(of number: UInt64) async -> DirectoryPage? {
        guard walksAhead, let inode = inodes[number]?.inode else { return nil }
        let guess = await guess { $0.inode == inode }
        let (page, next) = state.withLock { state -> (DirectoryPage?, [TreeWalk.Guess]) in
            let page = guess.flatMap { state.walk.take($0) }
            guard let node = inodes[number], let place = node.place, let parent = inodes[place.parent]?.inode else { return (nil, []) }
            let next = state.walk.follow(place.name, in: parent, asked: inodes.tick(), now: .now)
            return (page.flatMap { node.lostName < $0.asked ? $0 : nil }, next)
        }
        for guess in next { fetch(guess) }
        return page
    }

    /// A program has received a page of a directory.
    func didList(_ page: DirectoryPage, of inode: InodeID) {
        guard walksAhead else { return }
        for guess in state.withLock({ $0.walk.learn(page, of: inode, asked: inodes.tick(), now: .now) }) { fetch(guess) }
    }

    /// Waits for one that is in flight: it began before a request of the caller's own would.
    private func guess(where isMeant: (TreeWalk.Child) -> Bool) async -> TreeWalk.Guess? {
        guard let found = state.withLock({ $0.walk.guess(now: .now, age: lifetime, where: isMeant) }) else { return nil }
        if found.answer != nil { return found }
        await found.isOver.wait()
        return state.withLock { $0.walk.guess(now: .now, age: lifetime, where: isMeant) }
    }

    /// A failure is not reported: a program that needs the directory requests it again.
    private func fetch(_ guess: TreeWalk.Guess) {
        let child = guess.child
        calls.inBackground(.readahead, of: inodes.with { $0.number(of: child.parent) } ?? NodeTable.root) { [self] in
            async let status = try? calls.ask(.stat(path: FilePath(base: child.parent, components: [child.name]), followLinks: false))
            async let listing = try? list(child.inode, after: 0, limit: Directories.firstEntries)
            var answer: TreeWalk.Answer?
            if case .attributes(let found)? = await status, let page = await listing, found.inode == child.inode {
                answer = TreeWalk.Answer(attributes: found, page: page)
            }
            state.withLock { [answer] in $0.walk.end(guess, answer, now: .now) }
            guess.isOver.end()
            return 0
        }
    }
}
