import Foundation

/// Two hosts write to one volume in turns, while programs of the first host keep files open.
final class VolumeWriters {
    private let run: ScenarioRun
    private let volume: HostVolume
    private let first: HostMount
    private let second: HostMount
    private let reader: HostReader
    private var random: HostRandom

    init(_ run: ScenarioRun) throws {
        self.run = run
        random = run.newRandom()
        volume = try HostVolume(run)
        first = try run.mount(volume.source, as: "first", in: .away, HostMount.manualCommits)
        second = try run.mount(volume.source, as: "second", in: .home, HostMount.manualCommits)
        reader = try HostReader(run, copyingTo: run.mount(run.createNetworkFilesystem(), as: "copies", in: .home).path)
    }

    /// Each host reloads, appends to a log and commits. The first keeps its descriptor open. No committed record may be lost.
    func checkTurns() throws {
        try withFiles(atLeast: 1) { name, content in
            var log = content
            let kept = try HostFile(first[name], O_WRONLY | O_APPEND)
            for turn in 0..<4 + random.below(8) {
                let host = turn < 3 ? [first, second][turn % 2] : random.pick([first, second])
                try run.step("in turn \(turn) of reload, append and commit") {
                    try host.reload()
                    // A read would refresh the kernel's size, so most turns append without one.
                    if turn >= 3, random.oneIn(3) { try reader.expectByAllMethods(log, at: host[name], &random) }
                    let file = host.path == first.path ? kept : try HostFile(host[name], O_WRONLY | O_APPEND)
                    for _ in 0...random.below(4) {
                        let end = log.size
                        log.size += 1 + random.below(random.oneIn(4) ? 10_000 : 80)
                        try file.append(log, from: end)
                        run.count()
                    }
                    if file !== kept { try file.close() }
                    try host.commit(&random)
                    if random.oneIn(2) { try reader.expectByAllMethods(log, at: host[name], &random) }
                }
            }
            try kept.close()
            try first.commit(&random)
            try run.step("after both hosts appended in turns") { try volume.expect(log, named: name, reader) }
        }
    }

    /// An `O_RDWR` descriptor of a file that another host changed keeps its content, and its writes fail with ESTALE.
    func checkStaleDescriptors() throws {
        try withFiles(atLeast: 2) { name, old in
            let file = try HostFile(first[name], O_RDWR)
            if random.oneIn(2) { try reader.expect(old, in: file, by: reader.method(&random)) }
            let new = try rewriteAndReload(name, old)
            try run.step("after a reload changed a file that is open with O_RDWR") {
                if random.oneIn(2) { try reader.expectByAllMethods(new, at: first[name], &random) }
                try reader.expectByAllMethods(old, in: file, &random)
                do {
                    let offset = random.below(old.size + 1)
                    _ = try file.writeOnce(StampedContent(size: 0), offset..<offset + 1 + random.below(5_000))
                    throw MountViolation("\(file.path): a write succeeded; expected ESTALE")
                } catch let failure as SystemCallFailure where failure.code == ESTALE {
                    run.count()
                }
                try reader.expectByAllMethods(old, in: file, &random)
                try? file.close()
                try reader.expectByAllMethods(new, at: first[name], &random)
                try first.commit(&random)
                try volume.expect(new, named: name, reader)
            }
        }
    }

    /// A lock excludes the other programs of the mount, also after a reload changed the file.
    func checkLocks() throws {
        try withFiles(atLeast: 2) { name, content in
            let kind = HostLock.allCases[run.completedRounds % 2]
            let isShared = random.oneIn(3)
            // flock(1) opens its file for reading, and an exclusive fcntl lock needs write access.
            let usualMode = kind == .flock || isShared ? O_RDONLY : O_WRONLY
            let isVaried = run.completedRounds >= 2
            let holder = try HostFile(first[name], isVaried && random.oneIn(3) ? O_RDWR : usualMode)
            try holder.lock(kind, shared: isShared)
            var (content, contenders) = (content, [HostFile]())
            for reloads in 0...1 + random.below(2) {
                if !isVaried || random.oneIn(2) { contenders = [] }
                if reloads > 0 { content = try rewriteAndReload(name, content) }
                contenders.append(try HostFile(first[name], O_RDWR))
                for contender in contenders {
                    guard try !contender.lock(kind, waiting: false) else {
                        throw MountViolation("\(holder.path): a second program got the \(kind) lock; reloads since locking: \(reloads)")
                    }
                    run.count()
                }
                try reader.expectByAllMethods(content, at: first[name], &random)
            }
            // The kernel releases the lock of a closed file asynchronously.
            if kind == .flock, random.oneIn(2) { try? holder.close() } else { try holder.unlock(kind) }
            // A descriptor of an earlier version cannot write, and gets no exclusive fcntl lock.
            let next = random.pick(kind == .flock ? contenders : Array(contenders.suffix(1)))
            guard try pollHost(for: 30, until: { try next.lock(kind, waiting: false) }) else {
                throw MountViolation("\(holder.path): the \(kind) lock is still held 30 s after its release")
            }
            run.count()
            try next.unlock(kind)
        }
    }

    /// A file that is removed or replaced while open stays usable and private. The other host's later commit of that name wins.
    func checkUnlinkedFiles() throws {
        try withFiles(atLeast: 2) { name, content in
            var held = content
            let file = try HostFile(first[name], O_RDWR)
            func use(_ moment: String) throws {
                try run.step("using an unlinked file \(moment)") {
                    if random.oneIn(2) { try reader.expect(held, in: file, by: reader.method(&random)) }
                    let start = random.oneIn(3) ? 0 : held.size
                    held = start == 0 ? StampedContent(size: held.size) : held
                    held.size += random.below(20_000)
                    try file.write(held, from: start)
                    if random.oneIn(2) { try file.sync() }
                    try reader.expectByAllMethods(held, in: file, &random)
                }
            }
            var named = run.completedRounds % 2 == 0 ? nil : content.successor(&random)
            if let named { try HostFile.replace(first[name], with: named) } else { try HostFile.remove(first[name]) }
            if random.oneIn(2) { try use("before a commit") }
            try first.commit(&random)
            try run.step("while an unlinked file is open") { try volume.inspectNewVersions { _ in } }
            try use("after a commit")
            if random.oneIn(2) { try first.commit(&random) }
            if run.completedRounds < 2 || random.oneIn(2) {
                // The second host has not reloaded, so it still sees the old file.
                let last = content.successor(&random)
                try HostFile.store(last, at: second[name])
                try second.commit(&random)
                named = last
            }
            try first.reload()
            try use("after a reload")
            if random.oneIn(2) { try first.commit(&random) }
            try file.close()
            try first.commit(&random)
            try run.step("after the last close of an unlinked file") { try volume.expect(named, named: name, reader) }
        }
        try volume.inspectNewVersions { _ in }
    }

    /// Runs rounds, each with a new file that both hosts see.
    private func withFiles(atLeast minimum: Int, _ round: (String, StampedContent) throws -> Void) throws {
        try run.rounds(atLeast: minimum) { number in
            let (name, content) = ("file-\(number)", StampedContent(size: random.fileSize()))
            let (creator, other) = random.oneIn(2) ? (first, second) : (second, first)
            try creator.reload()
            let previous = creator["file-\(number - 1)"]
            if access(previous, F_OK) == 0 { try HostFile.remove(previous) }
            try HostFile.store(content, at: creator[name])
            try creator.commit(&random)
            try other.reload()
            try round(name, content)
        }
    }

    /// The second host rewrites a file in place and commits, and the first reloads. Returns the new content.
    private func rewriteAndReload(_ name: String, _ old: StampedContent) throws -> StampedContent {
        let new = old.successor(&random)
        try HostFile.store(new, at: second[name], truncating: random.oneIn(2))
        try second.commit(&random)
        try first.reload()
        return new
    }
}
