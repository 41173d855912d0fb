import FileAPI
import Primitives
import Synchronization

// Directories that are asked for before a program comes to them (`TreeWalk`).

extension MountedFiles {
    /// Answers may be given that came for another question: they are believed for a while, and asking costs a round trip to another region.
    var keepsListings: Bool { isFar && options.attributeSeconds > 0 }

    /// A directory that was asked for ahead, by its name.
    func entryAhead(_ place: Place) async -> Entry? {
        guard let parent = try? inode(place.parent),
            let guess = await guess(where: { $0.parent == parent && $0.name == place.name }), let answer = guess.answer,
            state.withLock({ $0.nodes[place.parent]?.lostName ?? 0 }) < guess.asked
        else { return nil }
        return give(answer.attributes, at: place, asked: guess.asked, age: (.now - answer.page.came) / .seconds(1))
    }

    /// A program begins to list a directory: its first page, where that was asked for ahead. Others are then on their way.
    func pageAhead(_ number: UInt64) async -> OpenDirectory? {
        guard keepsListings, let inode = try? inode(number) else { return nil }
        let guess = await guess { $0.inode == inode }
        let (page, next) = state.withLock { state -> (OpenDirectory?, [TreeWalk.Guess]) in
            let page = guess.flatMap { state.walk.take($0) }
            guard let node = state.nodes[number], let place = node.place, let parent = state.nodes[place.parent]?.inode else {
                return (nil, [])
            }
            let asked = state.nodes.tick()
            let next = state.walk.follow(place.name, in: parent, asked: asked, now: .now)
            return (page.flatMap { node.lostName < $0.asked ? $0 : nil }, next)
        }
        for guess in next { fetch(guess) }
        guard var page else { return nil }
        page.node = number
        return page
    }

    /// A program was given a page of a directory.
    func hasListed(_ page: OpenDirectory, of inode: InodeID) {
        guard keepsListings else { return }
        let next = state.withLock { state in
            let asked = state.nodes.tick()
            return state.walk.learn(page, of: inode, asked: asked, now: .now)
        }
        for guess in next { fetch(guess) }
    }

    /// Waits for it where it is on its way: that began before a question of its own would.
    private func guess(where isMeant: (TreeWalk.Child) -> Bool) async -> TreeWalk.Guess? {
        let age = Duration.seconds(options.attributeSeconds)
        guard let found = state.withLock({ $0.walk.guess(now: .now, age: age, where: isMeant) }) else { return nil }
        if found.answer != nil { return found }
        await found.isOver.wait()
        return state.withLock { $0.walk.guess(now: .now, age: age, where: isMeant) }
    }

    /// Whoever waits for it and gets nothing asks by itself: a failure is told to nobody else.
    private func fetch(_ guess: TreeWalk.Guess) {
        let trace = RequestTrace()
        Task {
            let child = guess.child
            let answer = await RequestTrace.$current.withValue(trace) { () -> TreeWalk.Answer? in
                let name = FilePath(base: child.parent, components: [child.name])
                async let status = try? attributes(.stat(path: name, followLinks: false))
                async let listing = try? page(of: child.inode, after: 0)
                guard let found = await status, let files = await listing, found.inode == child.inode else { return nil }
                return TreeWalk.Answer(attributes: found, page: files)
            }
            let number = state.withLock { state in
                state.walk.end(guess, answer, now: .now)
                return state.nodes.number(of: child.parent)
            }
            guess.isOver.end()
            if let number { didByItself.function?(.readahead, number, trace) }
        }
    }
}
