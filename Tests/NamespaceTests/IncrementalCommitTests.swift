import Namespace
import Primitives
import Testing

/// Commits of the incremental form: extent patches, stable inode numbers and the session's change times.
@Suite struct IncrementalCommitTests {
    private typealias Session = PublishedObjectsTests.Session

    private func empty(versionsKept: UInt32 = 1_000) -> NamespaceState {
        NamespaceState(settings: NamespaceSettings(salt: 1, versionsKept: versionsKept), time: WallTime(nanoseconds: 0))
    }

    private func context(_ now: Int64) -> CommandContext { CommandContext(time: WallTime(nanoseconds: now)) }

    private func find(_ path: String, in tree: NamespaceTree) throws -> (id: InodeID, inode: Inode) {
        let id = try tree.walk(Array(path.utf8))
        return (id, try tree.attributes(of: id))
    }

    private func extents(_ tree: NamespaceTree) throws -> [Extent] { try tree.extents(of: find("log", in: tree).id, in: 0..<1 << 30) }

    /// The inline bytes, padded with the zeros that a reader sees after them.
    private func head(_ tree: NamespaceTree) throws -> [UInt8] {
        let bytes = try tree.inlineContent(of: find("log", in: tree).id)
        return bytes + [UInt8](repeating: 0, count: NamespaceLimits.inlineBytes - bytes.count)
    }

    private func extent(_ offset: UInt64, _ length: UInt64, _ tag: Int64) -> Extent {
        let chunk = ChunkReference(id: SHA256.hash(Array("\(offset) \(tag)".utf8)), length: UInt32(length))
        return Extent(offset: offset, length: length, chunk: chunk, chunkOffset: 0)
    }

    private func write(_ extents: [Extent], _ session: inout Session, _ now: Int64) throws {
        let id = try find("log", in: session.staged.tree).id
        _ = try session.staged.apply(.writeExtents(inode: id, write: ExtentWrite(extents)), context: context(now)).get()
    }

    /// A session that has committed `log`: a few inline bytes, then `count` extents of 100 bytes from offset 100.
    private func logWriter(_ volume: inout NamespaceState, count: UInt64) throws -> Session {
        var session = Session(volume, "x", seed: 1, stableNumbers: true)
        session.put("log", "header", 1)
        try write((1...count).map { extent($0 * 100, 100, 2) }, &session, 2)
        try session.commit(&volume, 3)
        return session
    }

    // MARK: Patches

    @Test func appendingLogsOnlyTheNewExtent() throws {
        var volume = empty()
        var session = try logWriter(&volume, count: 1_000)
        for round in Int64(1)...3 {
            let line = extent(100_000 + UInt64(round) * 100, 100, round)
            try write([line], &session, round * 10)
            let changes = session.changes(for: volume)
            #expect(changes.xdrBytes.count < 1_000 && changes.chunks == [line.chunk])
            #expect(try session.commit(&volume, round * 10 + 1).conflicts.isEmpty)
        }
        #expect(try extents(volume.tree) == extents(session.staged.tree))
    }

    @Test(arguments: 0..<20) func patchesReproduceTheContentOfTheSession(seed: UInt64) throws {
        var volume = empty()
        var session = try logWriter(&volume, count: 60)
        var generator = SeededGenerator(seed: seed)
        let id = try find("log", in: session.staged.tree).id
        var patched = 0
        for now in Int64(10)..<22 {
            let (offset, length) = (UInt64(generator.below(generator.below(2) == 0 ? 300 : 7_000)), UInt64(1 + generator.below(300)))
            let operation: NamespaceOperation =
                switch generator.below(4) {
                case 0: .writeInline(inode: id, write: InlineWrite(offset: offset % 300, [1, 2, 3]))
                case 1: .setAttributes(inode: id, patch: AttributePatch(size: 5_000 + offset))
                default: .writeExtents(inode: id, write: ExtentWrite([extent(offset, length, now)]))
                }
            _ = try session.staged.apply(operation, context: context(now)).get()
            patched += session.changes(for: volume).patches.count
            #expect(try session.commit(&volume, now).conflicts.isEmpty, "at \(now)")
            #expect(try extents(volume.tree) == extents(session.staged.tree), "at \(now)")
            #expect(try head(volume.tree) == head(session.staged.tree), "at \(now)")
            #expect(try find("log", in: volume.tree).inode.size == find("log", in: session.staged.tree).inode.size, "at \(now)")
        }
        #expect(patched > 0)
    }

    /// The session's inline bytes end in zeros below an extent, and the volume stores the file without them.
    @Test func aSessionRecognisesItsOwnFileWithoutTrailingZeros() throws {
        var volume = empty()
        var session = try logWriter(&volume, count: 1)
        let id = try find("log", in: session.staged.tree).id
        _ = try session.staged.apply(.writeInline(inode: id, write: InlineWrite(offset: 200, [1, 2, 3])), context: context(4)).get()
        try write([extent(200, 100, 5)], &session, 5)
        try session.commit(&volume, 6)
        let stored = try volume.tree.inlineContent(of: find("log", in: volume.tree).id)
        try #require(stored.count < (try session.staged.tree.inlineContent(of: id)).count)
        try write([extent(300, 100, 7)], &session, 7)
        #expect(try session.commit(&volume, 8).conflicts.isEmpty)
    }

    enum Interference: CaseIterable { case overwrite, remove, rollback }

    /// The patch is computed before the other commit is applied.
    @Test(arguments: Interference.allCases, [true, false])
    func aPatchNeverMixesTwoWriters(interference: Interference, keepsBase: Bool) throws {
        var volume = empty(versionsKept: keepsBase ? 10 : 2)
        var session = try logWriter(&volume, count: 20)
        try write([extent(500, 100, 4)], &session, 4)
        try session.commit(&volume, 5)
        try write([extent(2_100, 100, 6)], &session, 6)
        let changes = session.changes(for: volume)
        try #require(changes.patches.count == 1)

        var other = Session(volume, "y", seed: 2, stableNumbers: true)
        switch interference {
        case .overwrite: try write([extent(700, 100, 7)], &other, 7)
        case .remove: try other.remove("log", 7)
        case .rollback: _ = try volume.apply(.rollback(to: VersionID(1), CommitInfo()), context: context(7)).get()
        }
        try other.commit(&volume, 8)
        other.put("unrelated", "", 9)
        try other.commit(&volume, 9)

        let before = volume.namespaceDigest
        let result = volume.apply(.commitChanges(changes, CommitInfo()), context: context(10))
        let conflicts: [ConflictRecord]
        if case .success(.committed(let commit)) = result {
            #expect(keepsBase)
            conflicts = commit.conflicts
        } else {
            #expect(!keepsBase && result.error?.errno == .noData && volume.namespaceDigest == before)
            conflicts = try session.commit(&volume, 10).conflicts
        }
        volume.checkInvariants()
        #expect(try extents(volume.tree) == extents(session.staged.tree))
        #expect(conflicts.map(\.reason) == [interference == .remove ? .editedAfterDelete : .bothEdited])
        #expect(try find("log", in: volume.tree).inode.changed == WallTime(nanoseconds: 10))
    }

    @Test func malformedPatchesAreRefused() throws {
        var volume = empty()
        var session = try logWriter(&volume, count: 20)
        try write([extent(2_100, 100, 4)], &session, 4)
        let valid = session.changes(for: volume)
        try #require(valid.patches.count == 1)
        var (twice, directory, beyondSize) = (valid, valid, valid)
        twice.patches += valid.patches
        directory.patches[0].id = .root
        beyondSize.patches[0].written.size = 1
        for changes in [twice, directory, beyondSize] {
            #expect(volume.apply(.commitChanges(changes, CommitInfo()), context: context(5)).error?.errno == .invalid)
        }
    }

    // MARK: Numbers

    @Test func newObjectsKeepTheirNumberUnlessItIsInUse() throws {
        var volume = empty()
        var first = Session(volume, "x", seed: 1, stableNumbers: true)
        var twin = Session(volume, "y", seed: 1, stableNumbers: true)
        first.put("d/file", "1", 1)
        try first.commit(&volume, 1)
        for path in ["d", "d/file"] {
            let number = try find(path, in: volume.tree).id.rawValue
            #expect(InodeID.stableNumbers.contains(number))
            #expect(try find(path, in: first.staged.tree).id.rawValue == number | InodeID.provisionalBit)
        }
        twin.put("other", "2", 2)
        try twin.commit(&volume, 2)
        #expect(try find("other", in: volume.tree).id == InodeID(2))

        var clone = try throughSnapshot(volume).clone(info: CommitInfo(), time: WallTime(nanoseconds: 3))
        _ = try clone.apply(.makeDirectory(parent: .root, name: Array("e".utf8), mode: 0o755), context: context(3)).get()
        clone.checkInvariants()
        #expect(try find("e", in: clone.tree).id == InodeID(3))
    }

    @Test func theOriginalFormAllocatesNumbersAndStampsTimes() throws {
        var volume = empty()
        var session = Session(volume, "x", seed: 1, stableNumbers: true)
        session.form = .original
        session.put("file", "1", 1)
        try session.commit(&volume, 2)
        let file = try find("file", in: volume.tree)
        #expect(file.id == InodeID(2) && file.inode.changed == WallTime(nanoseconds: 2))
    }

    @Test func theTableOfPublishedObjectsGrowsByCommitsNotByFiles() throws {
        var volume = empty()
        var session = Session(volume, "x", seed: 1, stableNumbers: true)
        for round in Int64(1)...3 {
            for index in 0..<40 { session.put("\(round)/\(index)", "x", round) }
            try session.commit(&volume, round)
        }
        #expect(session.published.rowCount == 3)
        let renumbering = session.published.renumbering
        #expect(renumbering.count == 123 && renumbering.allSatisfy { volume.contains($0.real) })
        for round in 1...3 { session.put("\(round)/7", "y", 4) }
        #expect(try session.commit(&volume, 4).conflicts.isEmpty)
    }

    // MARK: Times

    private func times(_ tree: NamespaceTree, _ id: InodeID = .root, path: String = "") throws -> [String] {
        let inode = try tree.attributes(of: id)
        let own = "\(path) \([inode.changed, inode.modified, inode.accessed, inode.born].map(\.nanoseconds))"
        let entries = inode.isDirectory ? try tree.readDirectory(id, limit: .max).entries : []
        return try [own] + entries.flatMap { try times(tree, $0.inode, path: path + "/" + String(decoding: $0.name, as: UTF8.self)) }
    }

    @Test(arguments: 0..<20) func aloneTheVolumeHasTheTimesThatTheSessionSaw(seed: UInt64) throws {
        var (volume, now) = (empty(), Int64(1))
        var session = Session(volume, "x", seed: seed, stableNumbers: true)
        for round in 0..<8 {
            session.change(10, &now)
            session.put("round", "\(round)", now + 1)
            now += 100
            try session.commit(&volume, now)
            #expect(try times(volume.tree) == times(session.staged.tree), "round \(round)")
        }
    }

    @Test func aDirectoryThatAnotherSessionChangedGetsTheTimeOfTheCommit() throws {
        var volume = empty()
        var (one, other) = (Session(volume, "x", seed: 1, stableNumbers: true), Session(volume, "y", seed: 2, stableNumbers: true))
        other.put("theirs", "1", 1)
        one.put("ours", "2", 2)
        try other.commit(&volume, 3)
        try one.commit(&volume, 4)
        #expect(try ["theirs", "ours"].map { try find($0, in: volume.tree).inode.changed.nanoseconds } == [1, 2])
        #expect(volume.tree.inode(.root)?.changed == WallTime(nanoseconds: 4))
    }

    @Test func aFileLeftOutOfACommitKeepsItsTimeUntilItIsPublished() throws {
        var volume = empty()
        var session = try logWriter(&volume, count: 1)
        try write([extent(200, 100, 4)], &session, 4)
        let id = try find("log", in: session.staged.tree).id
        let partial = OpenFiles([id], staged: session.staged.tree, settled: session.base).tree(
            settling: session.staged, base: session.base, time: WallTime(nanoseconds: 5))
        #expect(partial.inode(id)?.changed == WallTime(nanoseconds: 2))
    }

    /// Caches identify a state by its counter and change time, and the time no longer differs.
    @Test func theChangeCounterExceedsThoseThatTheSessionShowed() throws {
        var volume = empty()
        var session = Session(volume, "x", seed: 1, stableNumbers: true)
        session.put("log", "", 1)
        for index in UInt64(1)...3 { try write([extent(index * 100, 100, 1)], &session, 1) }
        try session.commit(&volume, 1)
        #expect(try find("log", in: volume.tree).inode.changeID > find("log", in: session.staged.tree).inode.changeID)
    }
}
