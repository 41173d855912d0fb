import Primitives
import Synchronization

extension MountedFiles {
    /// What the listing of its directory says of a name; nil where that is not to be asked, or does not have it: others may have made it
    /// since.
    func neighbour(_ place: Place) async -> Entry? {
        // Where the kernel asks for a name that it may still believe, it wants to know whether that is there now.
        let isBelieved = state.withLock { state in
            state.nodes.number(at: place).flatMap { state.nodes[$0]?.lists?.until }.map { .now < $0 } ?? false
        }
        guard options.kind == .nfs, options.attributeSeconds > 0, !isBelieved, isFar || isScanning(place) else { return nil }
        if let entry = await entryAhead(place) { return entry }
        let age = Duration.seconds(options.attributeSeconds)
        var (item, next) = state.withLock { state in
            let asked = state.nodes.tick()
            return state.neighbours.look(
                place, lost: state.nodes[place.parent]?.lostName ?? 0, asked: asked, now: .now, age: age, isNear: !isFar)
        }
        if item == nil, next.count == 1, next[0].begin == 0 {
            // It is here as soon as an answer for the name alone, and most likely has it.
            await fetch(next[0])
            item = state.withLock { $0.neighbours.find(place, lost: $0.nodes[place.parent]?.lostName ?? 0) }
        } else {
            for page in next { fetchAhead(page) }
        }
        return item.flatMap { give($0, in: place.parent) }
    }

    private func isScanning(_ place: Place) -> Bool {
        state.withLock { state in
            var run = state.neighbours.run
            defer { state.neighbours.run = run }
            return run.note(place, &state.nodes)
        }
    }

    private func fetch(_ page: Neighbours.Page) async {
        var answer: Neighbours.Page?
        if let inode = try? inode(page.directory), let found = try? await self.page(of: inode, after: page.begin, limit: page.limit) {
            answer = page.answered(by: found)
        }
        state.withLock { [answer] in $0.neighbours.end(page, answer) }
    }

    /// Nobody waits for it: names are asked for by themselves meanwhile.
    private func fetchAhead(_ page: Neighbours.Page) {
        let trace = RequestTrace()
        Task {
            await RequestTrace.$current.withValue(trace) { await fetch(page) }
            didByItself.function?(.readahead, page.directory, trace)
        }
    }
}
