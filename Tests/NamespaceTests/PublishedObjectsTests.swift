import Namespace
import Primitives
import Testing

/// Sessions that commit repeatedly without leaving their snapshot.
@Suite struct PublishedObjectsTests {
    struct Session {
        var staged: NamespaceState
        var base: NamespaceTree
        var version: VersionID
        var published = PublishedObjects()
        var writer: NamespaceMergeTests.Writer
        /// Another one than `byPath` stands for a commit of an earlier release.
        var form = VolumeChanges.Form.byPath
        let hasStableNumbers: Bool

        init(_ volume: NamespaceState, _ name: String, seed: UInt64, on tree: NamespaceTree? = nil, stableNumbers: Bool = false) {
            hasStableNumbers = stableNumbers
            staged = volume.session(on: tree)
            if stableNumbers { staged.startStableNumbers(seed: seed) }
            (base, version) = (staged.tree, volume.version)
            writer = NamespaceMergeTests.Writer(generator: SeededGenerator(seed: seed), name: name)
        }

        mutating func change(_ times: Int, _ now: inout Int64) {
            // Enough new objects for the first commit to be recorded without a row for each.
            if hasStableNumbers, writer.count == 0 { for index in 0..<16 { put("\(writer.name)-\(index)", "", now) } }
            for _ in 0..<times {
                now += 1
                writer.change(&staged, now)
            }
        }

        mutating func put(_ path: String, _ text: String, _ now: Int64) {
            let put = PutFile(path: Array(path.utf8), content: .inline(Array(text.utf8)), createParents: true)
            #expect(staged.apply(.putFile(put), context: CommandContext(time: WallTime(nanoseconds: now))).error == nil)
        }

        mutating func remove(_ path: String, _ now: Int64) throws {
            let place = try staged.tree.walkToParent(Array(path.utf8))
            let remove = NamespaceOperation.removeTree(parent: place.directory, name: place.name, limit: 0)
            #expect(staged.apply(remove, context: CommandContext(time: WallTime(nanoseconds: now))).error == nil)
        }

        func changes(for volume: NamespaceState) -> VolumeChanges {
            var changes = published.changes(base: base, staged: staged.tree, version: version, latest: volume.tree)
            changes.form = form
            if form == .original { changes.times = [] }
            changes.patchContent(against: volume.tree)
            return changes
        }

        /// Returns the conflicts, and whether the session could stay.
        @discardableResult
        mutating func commit(_ volume: inout NamespaceState, _ now: Int64) throws -> (conflicts: [ConflictRecord], stayed: Bool) {
            let changes = try VolumeChanges(xdr: changes(for: volume).xdrBytes)
            if changes.isEmpty { return ([], true) }
            var info = CommitInfo()
            if form == .byPath { info.flags.insert(.keepsFilesApart) }
            let reply = try volume.apply(.commitChanges(changes, info), context: CommandContext(time: WallTime(nanoseconds: now)))
                .get()
            guard case .committed(let commit) = reply else { throw NamespaceError(.invalid, object: "", cause: "no commit") }
            volume.checkInvariants()
            let stayed = published.record(commit, base: base, published: staged.tree, result: volume.tree)
            if !stayed { (staged, published) = (volume.session(after: staged), PublishedObjects()) }
            (base, version) = (staged.tree, commit.version)
            return (commit.conflicts, stayed)
        }
    }

    private func empty(_ seed: UInt64 = 1) -> NamespaceState {
        NamespaceState(settings: NamespaceSettings(salt: seed), time: WallTime(nanoseconds: 0))
    }

    @Test(arguments: 0..<80) func aloneEveryCommitIsExactAndWithoutConflicts(seed: UInt64) throws {
        var (volume, now) = (empty(seed), Int64(0))
        var session = Session(volume, "x", seed: seed, stableNumbers: seed >= 60)
        for round in 0..<12 {
            session.change(8, &now)
            let (conflicts, stayed) = try session.commit(&volume, now)
            #expect(conflicts.isEmpty && stayed, "round \(round): \(conflicts)")
            #expect(NamespaceMergeTests.listing(volume.tree) == NamespaceMergeTests.listing(session.staged.tree), "round \(round)")
        }
    }

    /// Three sessions work on the same few names and never reload. What one has written since its last commit is in the volume after the
    /// next, and what it displaces of the others' newer work is in a conflict.
    @Test(arguments: 0..<800) func nothingIsLostSilently(seed: UInt64) throws {
        var (volume, now) = (empty(seed), Int64(0))
        var sessions = ["x", "y", "z"].enumerated().map { Session(volume, $1, seed: seed * 3 + UInt64($0), stableNumbers: seed >= 200) }
        for round in 0..<18 {
            let index = round % 3
            let seen = NamespaceMergeTests.tokens(sessions[index].base)
            sessions[index].change(6, &now)
            let written = NamespaceMergeTests.tokens(sessions[index].staged.tree).filter { !seen.contains($0) }
            let before = volume
            let (conflicts, stayed) = try sessions[index].commit(&volume, now)
            #expect(stayed || seed < 200, "round \(round)")
            let after = NamespaceMergeTests.tokens(volume.tree)
            #expect(written.filter { !after.contains($0) } == [], "round \(round)")
            let kept = conflicts.compactMap(\.losing).flatMap { NamespaceMergeTests.tokens(before.tree, below: $0.id) }
            let lost = NamespaceMergeTests.tokens(before.tree).filter { !after.contains($0) && !seen.contains($0) && !kept.contains($0) }
            #expect(lost == [], "round \(round)")
            // After a reload, the volume's objects would be shown under these numbers. None may be a directory's own: only a file
            // then gets a fresh number (`VolumeSession.move`).
            for entry in sessions[index].published.renumbering(into: volume.tree) where seed >= 200 {
                let shown = InodeID(entry.provisional.rawValue & ~(1 << 63))
                #expect(shown == entry.real || volume.tree.inode(shown)?.isDirectory != true, "round \(round)")
            }
        }
    }

    @Test func filesInADirectoryThatAnotherRecreatedCanBeRemoved() throws {
        var volume = empty()
        var job = Session(volume, "x", seed: 1)
        job.put("out/first", "1", 1)
        try job.commit(&volume, 1)
        var other = Session(volume, "y", seed: 2)
        try other.remove("out", 2)
        other.put("out/theirs", "2", 2)
        try other.commit(&volume, 2)
        job.put("out/temporary", "3", 3)
        try job.commit(&volume, 3)
        #expect(NamespaceMergeTests.tokens(volume.tree) == ["2", "3"])
        try job.remove("out/temporary", 4)
        try job.commit(&volume, 4)
        #expect(NamespaceMergeTests.tokens(volume.tree) == ["2"])
    }

    @Test(arguments: [false, true]) func aSessionStaysWhenItsNewDirectoryIsOneThatAnotherRenamed(madeIt: Bool) throws {
        var volume = empty()
        var first = Session(volume, "w", seed: 1, stableNumbers: true)
        first.put("tmp/deep/old", "old", 1)
        try first.commit(&volume, 1)
        var job = madeIt ? first : Session(volume, "x", seed: 2, stableNumbers: true)
        var other = Session(volume, "y", seed: 3, stableNumbers: true)
        let (from, to) = (EntryName(directory: .root, name: Array("tmp".utf8)), EntryName(directory: .root, name: Array("out".utf8)))
        let context = CommandContext(time: WallTime(nanoseconds: 2))
        #expect(other.staged.apply(.rename(from: from, to: to, how: .replace), context: context).error == nil)
        try other.commit(&volume, 2)

        var restored = PublishedObjects()
        for piece in job.published.pieces(base: job.base, since: nil) { try restored.put(piece: piece[...]) }
        let earlier = (base: job.base, generations: job.published.generationCount)
        job.put("out/deep/task", "task", 3)
        #expect(try job.commit(&volume, 3).stayed)
        for piece in job.published.pieces(base: job.base, since: earlier) { try restored.put(piece: piece[...]) }
        restored.endRestore(base: job.base)
        job.published = restored
        #expect(job.changes(for: volume).isEmpty)

        try job.remove("out/deep/task", 4)
        for name in ["out", "tmp"] { job.put("\(name)/deep/same", name, 4) }
        try job.commit(&volume, 4)
        #expect(NamespaceMergeTests.tokens(volume.tree) == ["old", "out", "tmp"])
        for name in ["out", "tmp"] {
            let place = try volume.tree.walkToParent(Array("\(name)/deep/same".utf8))
            let file = try #require(volume.tree.entry(place.directory, place.name))
            #expect(NamespaceMergeTests.tokens(volume.tree, below: file.inode) == [name])
        }
    }

    @Test func aRenameOfADirectoryThatAnotherDeletedIsAConflict() throws {
        var volume = empty()
        var job = Session(volume, "x", seed: 1)
        job.put("d/file", "1", 1)
        try job.commit(&volume, 1)
        var other = Session(volume, "y", seed: 2)
        try other.remove("d", 2)
        try other.commit(&volume, 2)
        job.put("unrelated", "2", 3)
        try job.commit(&volume, 3)
        let (from, to) = (EntryName(directory: .root, name: Array("d".utf8)), EntryName(directory: .root, name: Array("e".utf8)))
        let context = CommandContext(time: WallTime(nanoseconds: 4))
        #expect(job.staged.apply(.rename(from: from, to: to, how: .replace), context: context).error == nil)
        #expect(try job.commit(&volume, 4).conflicts.map(\.reason) == [.notRenamed])
        #expect(volume.tree.entry(.root, to.name) == nil)
    }
}
