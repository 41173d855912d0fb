import Synchronization

// The kernel keeps what it was told of until its own memory is short, and the mount has to know all of that: after a walk of a million files,
// a million. Once there are many, the kernel is asked to let go of the files that were asked for least recently.
//
// Of files that nobody has open, and never of directories: a name is taken from under whoever uses it (`d_invalidate` in fs/dcache.c), and
// programs that work in a directory would not know any more where they are (getcwd(2)).

struct LettingGo {
    var isUnderWay = false
    /// Files that stayed the last time, and some more: below that it is not tried again.
    var enough = 0
}

extension MountedFiles {
    /// False where listings are to give names alone: they could come faster than `letGo`, which waits for each answer on the same directory.
    var hasRoom: Bool { state.withLock { $0.nodes.files < options.knownLimit / 2 * 3 } }

    /// Where there are too many. Nobody waits for it: the kernel waits for the requests on a directory before it forgets a name in it.
    func letGoOfSome() {
        let begins = state.withLock { state in
            let files = state.nodes.files
            // The kernel forgets by itself, too.
            state.lettingGo.enough = min(state.lettingGo.enough, files + options.knownLimit / 8)
            guard files > max(options.knownLimit, state.lettingGo.enough), !state.lettingGo.isUnderWay else { return false }
            state.lettingGo.isUnderWay = true
            return true
        }
        if begins { Task { await letGo() } }
    }

    /// A quarter goes at once: then they need not be looked for each time.
    private func letGo() async {
        let tell = notify.function
        let (count, files) = state.withLock { state in
            (state.nodes.files, state.nodes.nodes.values.compactMap { $0.mayGo ? (number: $0.number, known: $0.known) : nil })
        }
        let oldest = files.sorted { ($0.known, $0.number) < ($1.known, $1.number) }.prefix(max(0, count - options.knownLimit / 4 * 3))
        for (number, known) in oldest {
            // It may have been used since.
            let places = state.withLock { state in state.nodes[number].flatMap { $0.mayGo && $0.known == known ? $0.places : nil } ?? [] }
            for place in places { await tell?(place.parent, .name(place.name)) }
        }
        state.withLock { state in
            state.lettingGo = LettingGo(enough: state.nodes.files + options.knownLimit / 8)
        }
    }
}

extension Node {
    fileprivate var mayGo: Bool { opens == 0 && !isDirectory && place != nil }
}
