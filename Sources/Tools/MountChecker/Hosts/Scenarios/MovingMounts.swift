import Foundation
import Synchronization

/// One host commits versions of a volume, while threads read a mount that follows them or is reloaded.
///
/// - Everything that one descriptor or mapping yields is of one version, or of a later one that has only appended to that.
/// - After a move has completed, a descriptor of a file that has only been appended to has its new size. With passthrough none grows.
/// - An open fails only if the name is missing in a version that the mount can show.
/// - After a reload has returned, an open sees that version or a later one.
final class MovingMounts: Sendable {
    typealias Tree = [String: StampedContent]

    /// `trees[n]` is the state after `n` commits. An entry is added before its commit starts.
    private struct Timeline {
        var trees: [Tree] = []
        /// The mount has completed its move to this commit.
        var reached = 0
        /// The last commit that has changed each name other than by appending.
        var rewritten: [String: Int] = [:]
    }

    private static let permanent = (0..<16).map { "file-\($0)" }
    private static let removable = (0..<4).map { "removable-\($0)" }
    /// These exist in every version, but their directory is replaced.
    private static let nested = (0..<3).map { "release/part-\($0)" }
    private static let busy = permanent + removable + nested
    /// These are closed when a move starts, and the kernel has only their attributes.
    private static let idle = (0..<6).map { "idle-\($0)" }
    /// Unchanged directories in the kernel's cache. They make a move take longer.
    private static let bystanders = (0..<400).flatMap { ["bystander-\($0)", "bystander-\($0)/inner"] }
    /// Its size is the number of commits.
    private static let marker = "marker"

    private let run: ScenarioRun
    private let follows: Bool
    /// The follower's disk cache, if it uses passthrough.
    private let cache: String?
    private let writer: HostMount
    private let moving: HostMount
    /// The destination of `copy_file_range`, so that the moving mount stages nothing.
    private let copies: HostMount
    private let timeline = Mutex(Timeline())

    init(_ run: ScenarioRun, follows: Bool, usesPassthrough: Bool = false) throws {
        self.run = run
        cache = usesPassthrough ? "\(run.directory)/cache" : nil
        self.follows = follows
        var random = run.newRandom()
        let volume = try HostVolume(run)
        writer = try run.mount(volume.source, as: "writer", in: .home, HostMount.manualCommits)
        for name in Self.bystanders + ["release"] { try HostFile.makeDirectory(writer[name]) }
        var tree = Tree()
        for name in Self.busy + Self.idle + [Self.marker] {
            let content = StampedContent(size: name == Self.marker ? 0 : random.fileSize(oftenLarge: usesPassthrough))
            try HostFile.store(content, at: writer[name])
            tree[name] = content
        }
        try run.cluster.require(["volume", "commit", writer.path, "--wait", "all"])
        timeline.withLock { $0.trees = [tree] }
        // The cache is smaller than a few versions, so files are evicted while they are mapped.
        let caching = cache.map { ["--passthrough", "--warm", "--cache-dir", $0, "--cache-size", "64MiB"] } ?? []
        moving = try run.mount(volume.source, as: follows ? "follower" : "reloaded", in: .away, caching + (follows ? ["--follow"] : []))
        copies = try run.mount(run.createNetworkFilesystem(), as: "copies", in: .home)
    }

    func check() throws {
        var random = run.newRandom()
        for name in Self.bystanders { try SystemCallFailure.require("access", moving[name]) { access(moving[name], F_OK) } }
        try run.alongside(threads: 4) { index, isActive, random in
            if index == 0 { try self.readDuringMoves(while: isActive, &random) } else { try self.read(while: isActive, &random) }
        } body: {
            var shown = 0
            try run.rounds(atLeast: 8) { _ in
                let commits = try commitChanges(&random)
                // Files that are open through the kernel's cache are then cached again, and opened in both ways at once.
                if let cache, random.oneIn(5) { try? FileManager.default.removeItem(atPath: cache) }
                // Sometimes the next move skips a version, or starts while this one is in progress.
                if random.oneIn(4) { return }
                if follows {
                    // The marker shows that a move has begun, and therefore that the move before it is complete.
                    let previous = shown
                    shown = try waitForFollower(toShow: commits)
                    timeline.withLock { $0.reached = previous }
                } else {
                    try moving.reload()
                    timeline.withLock { $0.reached = commits }
                }
            }
        }
        if cache != nil { try requirePassthroughOpens() }
    }

    /// Without them the scenario has checked nothing new, unless this machine has no passthrough.
    private func requirePassthroughOpens() throws {
        struct Statistics: Decodable {
            struct Passthrough: Decodable {
                let active: Bool
                let opens: Int
            }

            let passthrough: Passthrough
        }
        let output = try run.cluster.require(["mount", "stats", moving.path, "--total", "--json"])
        let found = try JSONDecoder().decode(Statistics.self, from: Data(output.utf8)).passthrough
        guard !found.active || found.opens > 0 else { throw MountViolation("no open used passthrough") }
    }

    // MARK: The writing host

    /// Returns the number of commits so far.
    private func commitChanges(_ random: inout HostRandom) throws -> Int {
        var (tree, commits) = timeline.withLock { ($0.trees[$0.trees.count - 1], $0.trees.count) }
        var rewritten: [String] = []
        for _ in 0...random.below(8) {
            let name = random.pick(Self.permanent + Self.removable)
            let before = tree[name]
            try change(name, in: &tree, &random)
            if let before, let after = tree[name], after.serial == before.serial, after.size >= before.size { continue }
            rewritten.append(name)
        }
        for name in Self.idle where random.oneIn(2) {
            // Files of many read requests, whose end the kernel reaches by readahead.
            let content = StampedContent(size: 8 + random.below(random.oneIn(3) ? 3_000_000 : 400_000))
            try HostFile.store(content, at: writer[name])
            tree[name] = content
        }
        if random.oneIn(4) {
            try replaceDirectory(in: &tree, &random)
            rewritten += Self.nested
        }
        try HostFile.store(StampedContent(size: commits), at: writer[Self.marker])
        timeline.withLock { timeline in
            timeline.trees.append(tree)
            for name in rewritten { timeline.rewritten[name] = commits }
        }
        try writer.commit(&random)
        return commits
    }

    private func change(_ name: String, in tree: inout Tree, _ random: inout HostRandom) throws {
        if tree[name] != nil, Self.removable.contains(name), random.oneIn(2) {
            tree[name] = nil
            return try HostFile.remove(writer[name])
        }
        if var content = tree[name], content.size < (cache == nil ? 1 : 4) << 20, random.oneIn(4) {
            // An append or a truncation keeps the other bytes, so only the size distinguishes the versions.
            let oldSize = content.size
            content.size = random.oneIn(2) ? oldSize + 1 + random.below(20_000) : 8 + random.below(oldSize - 7)
            let file = try HostFile(writer[name], O_WRONLY)
            try file.write(content, from: oldSize)
            if content.size < oldSize { try file.require("ftruncate") { ftruncate(file.descriptor, content.size) } }
            tree[name] = content
            return try file.close()
        }
        var content = tree[name]?.successor(&random) ?? StampedContent(size: random.fileSize())
        if cache != nil, content.size != tree[name]?.size { content.size = random.fileSize(oftenLarge: true) }
        tree[name] = content
        if random.oneIn(3) { return try HostFile.replace(writer[name], with: content) }
        try HostFile.store(content, at: writer[name], truncating: random.oneIn(2))
    }

    private func replaceDirectory(in tree: inout Tree, _ random: inout HostRandom) throws {
        try HostFile.makeDirectory(writer["next-release"])
        for name in Self.nested {
            let content = StampedContent(size: random.fileSize())
            try HostFile.store(content, at: writer["next-" + name])
            try HostFile.remove(writer[name])
            tree[name] = content
        }
        try HostFile.move(writer["next-release"], to: writer["release"])
    }

    private func waitForFollower(toShow commits: Int) throws -> Int {
        guard try pollHost(for: 60, until: { try HostFile(moving[Self.marker]).size() == commits }) else {
            throw MountViolation("the follower does not show commit \(commits) after 60 s")
        }
        return commits
    }

    // MARK: The reading threads

    /// A descriptor, a mapping or both, with the content that the first read returned.
    private struct Kept {
        let name: String
        let content: StampedContent
        var file: HostFile?
        var mapping: HostMapping?
        /// The commit that the mount had reached before the open, and the number of commits after it.
        let reached: Int
        let openedAt: Int
    }

    private var commitCount: Int { timeline.withLock { $0.trees.count - 1 } }

    private func read(while isActive: () -> Bool, _ random: inout HostRandom) throws {
        let reader = try HostReader(run, copyingTo: copies.path)
        // Slot 0 is filled once, and each later slot is replaced more often than the one before it.
        let odds = [Int.max, 2_000, 50]
        var kept = [Kept?](repeating: nil, count: odds.count)
        while isActive() {
            let name = random.pick(Self.busy)
            if random.oneIn(6) {
                try checkSize(of: name)
            } else if random.oneIn(2), let old = random.pick(kept) {
                try check(old, reader, &random)
            } else if var opened = try open(name, reader, &random) {
                for _ in 0..<random.below(5) { try check(opened, reader, &random) }
                guard let slot = kept.indices.first(where: { kept[$0] == nil || random.oneIn(odds[$0]) }) else { continue }
                if random.oneIn(2), let file = opened.file { opened.mapping = try HostMapping(file) }
                if opened.mapping != nil, random.oneIn(2) { opened.file = nil }
                kept[slot] = opened
            }
        }
    }

    /// Caches the attributes of the idle files, and opens them as soon as a move shows.
    private func readDuringMoves(while isActive: () -> Bool, _ random: inout HostRandom) throws {
        let reader = try HostReader(run)
        func shownCommits() throws -> Int { try reader.read(HostFile(moving[Self.marker]), by: .pread).count }
        while isActive() {
            let shown = try shownCommits()
            for name in Self.idle { try checkSize(of: name) }
            while isActive(), try shownCommits() == shown { usleep(1_000) }
            for name in Self.idle.shuffled(using: &random) { _ = try open(name, reader, &random) }
        }
    }

    /// Calls `lookUp`, and returns its result with every state of `name` that the mount was allowed to show meanwhile.
    /// Returns nil if the name was missing, and was allowed to be.
    private func observe<Value>(_ name: String, _ lookUp: () throws -> Value) throws -> (value: Value, allowed: [StampedContent])? {
        let first = timeline.withLock { $0.reached }
        let result = Result(catching: lookUp)
        let states = timeline.withLock { $0.trees[first...].map { $0[name] } }
        if case .failure(let failure as SystemCallFailure) = result, failure.code == ENOENT, states.contains(nil) {
            run.count()
            return nil
        }
        return (try result.get(), states.compactMap { $0 })
    }

    private func checkSize(of name: String) throws {
        var status = stat()
        let path = moving[name]
        guard let seen = try observe(name, { try SystemCallFailure.require("stat", path) { stat(path, &status) } }) else { return }
        guard seen.allowed.contains(where: { $0.size == status.st_size }) else {
            throw MountViolation("\(path): stat returned \(status.st_size) bytes; expected \(Self.list(seen.allowed))")
        }
        run.count()
    }

    private func open(_ name: String, _ reader: HostReader, _ random: inout HostRandom) throws -> Kept? {
        let method = reader.method(&random)
        let flags = O_RDONLY | (method == .direct ? GNUCalls.direct : 0)
        let reached = timeline.withLock { $0.reached }
        guard let (file, allowed) = try observe(name, { try HostFile(moving[name], flags) }) else { return nil }
        let data = try reader.read(file, by: method)
        let matches = allowed.filter { content in
            let sizes = content.size...longestSize(of: content, named: name, since: reached)
            return Self.difference(of: content, from: data, sizes: sizes, isMapped: method == .mmap) == nil
        }
        // A direct read can return appended bytes before the kernel has the new size.
        let sorted = matches.sorted { $0.size < $1.size }
        guard let content = method == .direct ? sorted.first : sorted.last else {
            let nearest = allowed.last { $0.difference(from: UnsafeRawBufferPointer(rebasing: data.prefix(8)), sizes: 8...8) == nil }
            let found = nearest?.difference(from: data) ?? "got \(data.count) bytes, first \(StampedContent.describe(data, at: 0))"
            throw MountViolation("\(file.path): \(method.rawValue) after open: \(found); the file must be \(Self.list(allowed))")
        }
        run.count()
        // The kernel opens the backing file with the same flags, and splices from it with O_DIRECT even after fcntl(2) has cleared that.
        guard cache == nil || method != .direct else { return nil }
        return Kept(name: name, content: content, file: file, mapping: nil, reached: reached, openedAt: commitCount)
    }

    private func check(_ kept: Kept, _ reader: HostReader, _ random: inout HostRandom) throws {
        do {
            let shortest = shortestSize(of: kept)
            // Call it after the read, during which the file may grow.
            func sizes() -> ClosedRange<Int> {
                shortest...max(shortest, longestSize(of: kept.content, named: kept.name, since: kept.reached))
            }
            func expect(_ data: UnsafeRawBufferPointer, _ source: String, isMapped: Bool) throws {
                guard let found = Self.difference(of: kept.content, from: data, sizes: sizes(), isMapped: isMapped) else { return }
                throw MountViolation("\(moving[kept.name]): \(source): \(found)")
            }
            if let mapping = kept.mapping, kept.file == nil || random.oneIn(3) {
                try expect(try reader.read(mapping), "a mapping that was kept", isMapped: true)
            } else if let file = kept.file, random.oneIn(4) {
                let size = try file.size()
                guard sizes().contains(size) else { throw MountViolation("\(file.path): fstat returned \(size) bytes, not \(sizes())") }
            } else if let file = kept.file {
                let method = reader.method(&random)
                try expect(try reader.read(file, by: method), method.rawValue, isMapped: method == .mmap)
            }
            run.count()
        } catch {
            throw MountViolation("\(commitCount - kept.openedAt) commits after an open that read \(kept.content): \(error)")
        }
    }

    // MARK: Growth

    /// The size that an open file must have reached.
    private func shortestSize(of kept: Kept) -> Int {
        timeline.withLock { timeline -> Int in
            guard cache == nil, timeline.rewritten[kept.name] ?? 0 <= kept.reached else { return kept.content.size }
            return max(kept.content.size, timeline.trees[timeline.reached][kept.name]?.size ?? 0)
        }
    }

    /// The size to which a file may have grown since it had `content`, in commit `first` or later.
    private func longestSize(of content: StampedContent, named name: String, since first: Int) -> Int {
        guard cache == nil else { return content.size }
        let states: [StampedContent] = timeline.withLock { $0.trees[first...].compactMap { $0[name] } }
        return states.drop { $0 != content }.filter { $0.serial == content.serial }.map(\.size).max() ?? content.size
    }

    /// As on any file system, a mapping that is read while its file grows may have zeros from the former end to the end of that page.
    private static func difference(of content: StampedContent, from data: UnsafeRawBufferPointer, sizes: ClosedRange<Int>, isMapped: Bool)
        -> String?
    {
        guard isMapped, sizes.count > 1, let start = data.baseAddress, let zero = memchr(start, 0, data.count) else {
            return content.difference(from: data, sizes: sizes)
        }
        return content.difference(from: UnsafeRawBufferPointer(start: start, count: UnsafeRawPointer(zero) - start), sizes: sizes)
    }

    private static func list(_ allowed: [StampedContent]) -> String {
        let distinct = allowed.indices.filter { $0 == 0 || allowed[$0] != allowed[$0 - 1] }.map { "\(allowed[$0])" }
        return distinct.isEmpty ? "missing" : distinct.joined(separator: " or ")
    }
}
