import Namespace
import Primitives
import Testing

/// Exclusive writers, and changes that are set aside.
@Suite struct FencingTests {
    private typealias Session = PublishedObjectsTests.Session

    private let context = CommandContext(time: WallTime(nanoseconds: 1_000))
    private var volume: NamespaceState

    /// One version is kept, so that only pins keep the others.
    init() throws {
        volume = NamespaceState(settings: NamespaceSettings(salt: 1, versionsKept: 1, conflictsKept: 2), time: WallTime(nanoseconds: 0))
        var first = Session(volume, "first", seed: 1, stableNumbers: true)
        for path in ["top/app/db", "top/app/log", "top/app/deep/er/file", "top/other/file"] { first.put(path, "first", 1) }
        try first.commit(&volume, 2)
        volume.hold([volume.version], pruningAt: nil)
    }

    private func session(_ seed: UInt64) -> Session {
        Session(volume, "s\(seed)", seed: seed, stableNumbers: true)
    }

    private func listing(_ tree: NamespaceTree) -> String { "\(NamespaceMergeTests.listing(tree))" }

    private mutating func apply(_ operation: NamespaceOperation) throws -> NamespaceReply {
        defer { volume.checkInvariants() }
        return try volume.apply(try NamespaceOperation(xdr: operation.xdrBytes), context: context).get()
    }

    @discardableResult
    private mutating func commit(_ session: inout Session, _ flags: CommitInfo.Flags = [], claim: UInt64 = 0) throws -> VolumeCommit {
        var info = CommitInfo()
        (info.flags, info.claim) = (flags, claim)
        guard case .committed(let commit) = try apply(.commitChanges(session.changes(for: volume), info)) else {
            throw NamespaceError(.invalid, object: "", cause: "no commit")
        }
        let result = try volume.tree(at: commit.version)
        _ = session.published.record(commit, base: session.base, published: session.staged.tree, result: result)
        (session.base, session.version) = (session.staged.tree, commit.version)
        return commit
    }

    private mutating func refusal(of operation: NamespaceOperation) -> NamespaceError? { volume.apply(operation, context: context).error }

    private func change(_ session: inout Session, _ text: String) throws {
        let words = text.split(separator: " ").map(String.init)
        func place(_ path: String) throws -> EntryName {
            let found = try session.staged.tree.walkToParent(Array(path.utf8))
            return EntryName(directory: found.directory, name: found.name)
        }
        switch words[0] {
        case "put": session.put(words[1], session.writer.name, 10)
        case "rm": try session.remove(words[1], 10)
        case "chmod":
            let id = try session.staged.tree.walk(Array(words[1].utf8))
            _ = try session.staged.apply(.setAttributes(inode: id, patch: AttributePatch(mode: 0o700)), context: context).get()
        default:
            let rename = NamespaceOperation.rename(from: try place(words[1]), to: try place(words[2]), how: .noReplace)
            _ = try session.staged.apply(rename, context: context).get()
        }
    }

    @Test(arguments: [
        ("put top/app/log", "put top/app/log", true), ("put top/app/log", "put top/app/db", true),
        ("put top/app/log", "chmod top/app/db", true), ("put top/app/log", "put top/app/new", true),
        ("put top/app/new", "rm top/app/db", true), ("chmod top/app/log", "rm top/app", true), ("put top/app/log", "mv top moved", true),
        ("mv top/app old", "put top/app/deep/er/file", true), ("rm top/app", "put top/app/deep/er/new", true),
        ("put top/app/log", "put top/other/file", false), ("put top/app/log", "put top/app/deep/er/file", false),
        ("put top/app/log", "put top/new", false), ("put top/app/new/file", "rm top/other", false),
    ])
    mutating func recoveredChangesYieldToChangesOfTheirDirectories(old: String, newer: String, isSetAside: Bool) throws {
        var (dead, successor) = (session(2), session(3))
        try change(&dead, old)
        try change(&successor, newer)
        try commit(&successor)
        let before = listing(volume.tree)
        let commit = try commit(&dead, [.recovered, .setsAside])
        #expect(commit.conflicts.map(\.reason) == (isSetAside ? [.outdated] : []))
        #expect((listing(volume.tree) == before) == isSetAside && !volume.history.latest.isSetAside)
        if isSetAside { #expect(try listing(volume.tree(at: commit.version)) == listing(dead.staged.tree)) }
    }

    /// Applying them gives what their commit would have given.
    @Test(arguments: 0..<200) func randomChangesAreKeptWholeAndCanBeApplied(seed: UInt64) throws {
        var (test, now) = (self, Int64(10))
        var shared = test.session(seed * 3 + 2)
        shared.change(10, &now)
        try test.commit(&shared)
        test.volume.hold([test.volume.version], pruningAt: nil)
        var (dead, successor) = (test.session(seed * 3 + 3), test.session(seed * 3 + 4))
        dead.change(6, &now)
        successor.change(6, &now)
        try test.commit(&successor)
        var (plain, live) = (test, dead)
        try plain.commit(&live)

        let before = listing(test.volume.tree)
        let conflict = try #require(try test.commit(&dead, [.recovered, .setsAside]).conflicts.first)
        #expect(conflict.reason == .outdated && listing(test.volume.tree) == before)
        #expect(try listing(test.volume.tree(at: conflict.version)) == listing(dead.staged.tree))
        test.volume.hold([], pruningAt: context.time)
        _ = try test.apply(.resolveConflict(id: conflict.id, .apply(CommitInfo())))
        #expect(NamespaceMergeTests.tokens(test.volume.tree).sorted() == NamespaceMergeTests.tokens(plain.volume.tree).sorted())
        #expect(test.volume.conflictLog.setAsideCount == 0)
    }

    @Test mutating func changesWhoseBaseIsGoneAreSetAside() throws {
        var (dead, successor) = (session(2), session(3))
        try change(&dead, "put top/app/log")
        try change(&successor, "put top/other/file")
        volume.hold([], pruningAt: nil)
        try commit(&successor)
        #expect(try commit(&dead, [.recovered, .setsAside]).conflicts.map(\.reason) == [.outdated])
    }

    @Test mutating func theyOutlastRetentionOtherConflictsAndASnapshot() throws {
        var (dead, others) = (session(2), (UInt64(3)...8).map { session($0) })
        try change(&dead, "put top/app/log")
        for index in others.indices { try change(&others[index], "put top/app/db") }
        try commit(&others[0])
        let kept = try #require(try commit(&dead, [.recovered, .setsAside]).conflicts.first)
        #expect(kept.path == Array("top/app".utf8))
        for index in others.indices.dropFirst() { try commit(&others[index]) }
        volume.hold([], pruningAt: context.time)
        _ = try apply(.pruneVersions(.count(1)))
        _ = try apply(.changeWriter(.claim(nonce: 1, name: "host:/mnt", takeOver: false)))

        var (encoder, decoder) = (SnapshotEncoder(volume, target: 100), SnapshotDecoder())
        while let piece = encoder.next() { try decoder.consume(piece) }
        volume = try decoder.finish()
        #expect(volume.conflictLog.records.count == 3 && volume.conflictLog[kept.id] == kept && volume.conflictLog.setAsideCount == 1)
        #expect(volume.history.isSetAside(kept.version) && volume.history.contains(VersionID(1)))
        #expect(volume.writers.current?.name == "host:/mnt")
        #expect(refusal(of: .changeTag(TagChange("prod", to: kept.version)))?.errno == .invalid)
        _ = try apply(.resolveConflict(id: kept.id, .dismiss))
        #expect(!volume.history.contains(kept.version))
    }

    @Test mutating func onlyTheExclusiveWriterChangesFiles() throws {
        var (owner, other) = (session(2), session(3))
        try change(&owner, "put top/app/db")
        try change(&other, "put top/other/file")
        for _ in 0..<2 { _ = try apply(.changeWriter(.claim(nonce: 7, name: "owner", takeOver: false))) }
        #expect(volume.writers.current?.claim == 1)
        let refused: [NamespaceOperation] = [
            .commitChanges(other.changes(for: volume), CommitInfo()), .rollback(to: VersionID(1), CommitInfo()),
            .changeWriter(.claim(nonce: 8, name: "other", takeOver: false)),
        ]
        for operation in refused {
            let error = refusal(of: operation)
            #expect(error?.errno == .readOnly && error?.cause.contains("owner") == true)
        }
        #expect(try commit(&owner, .setsAside, claim: 1).conflicts.isEmpty)
        _ = try apply(.changeWriter(.release(claim: 1)))
        #expect(try commit(&other).conflicts.isEmpty)
    }

    /// Also after its successor has left. Its commits add up in one conflict.
    @Test mutating func aReplacedWriterStaysFenced() throws {
        var former = session(2)
        _ = try apply(.changeWriter(.claim(nonce: 1, name: "former", takeOver: false)))
        _ = try apply(.changeWriter(.claim(nonce: 2, name: "successor", takeOver: true)))
        _ = try apply(.changeWriter(.release(claim: 1)))
        #expect(volume.writers.current?.name == "successor")
        _ = try apply(.changeWriter(.release(claim: 2)))
        let before = listing(volume.tree)
        for text in ["put top/app/new", "put top/other/file", "mv top/app/new top/app/renamed"] {
            try change(&former, text)
            #expect(try commit(&former, .setsAside, claim: 1).conflicts.map(\.reason) == [.fenced])
        }
        let conflict = try #require(volume.conflictLog.records.first)
        #expect(listing(volume.tree) == before && volume.conflictLog.records.count == 1 && conflict.path == Array("top".utf8))
        _ = try apply(.resolveConflict(id: conflict.id, .apply(CommitInfo())))
        #expect(listing(volume.tree) == listing(former.staged.tree))
    }

    @Test(arguments: [true, false]) mutating func aTakeoverHasAGapUnlessTheLastHolderHasCommitted(byLastHolder: Bool) throws {
        func lease(_ change: LeaseChange) -> NamespaceOperation { .changeWriter(.lease(claim: 1, change)) }
        let holders = (UInt64(1)...2).map { WriterLease.Holder(generation: $0, node: NodeID($0), session: 7) }
        let succeed = lease(.succeed(nonce: 2, name: "successor", Takeover(former: "former", version: volume.version, gap: "silent")))
        _ = try apply(.changeWriter(.claim(nonce: 1, name: "former", takeOver: false)))
        for holder in holders + holders.reversed() { _ = try apply(lease(.acquire(holder))) }
        #expect(volume.writers.isLeased(to: holders[1], claim: 1))
        for early in [succeed, .changeWriter(.claim(nonce: 2, name: "successor", takeOver: true))] { #expect(refusal(of: early) != nil) }
        for change in [LeaseChange.revoke, .report(holders[byLastHolder ? 1 : 0], .committed)] { _ = try apply(lease(change)) }
        #expect(!volume.writers.isLeased(to: holders[1], claim: 1) && volume.writers.refusal(of: 1) == nil)
        #expect(try WriterTable(xdr: volume.writers.xdrBytes) == volume.writers)

        for operation in [succeed, succeed, lease(.revoke)] { _ = try apply(operation) }
        #expect(volume.writers.current?.claim == 2 && volume.writers.lease == WriterLease())
        #expect(volume.writers.current?.takeover?.gap == (byLastHolder ? nil : "silent"))
        #expect(try WriterTable(xdr: volume.writers.xdrBytes) == volume.writers)
    }

    /// These bytes are in logs and snapshots. Without flags, they are those of every earlier release.
    @Test func theWireFormIsFixed() throws {
        let rest = "0000000000000005" + "00000000" + "00000000"
        var info = CommitInfo(ifUnchanged: true, session: 5)
        #expect(Hex.encode(info.xdrBytes) == "00000001" + rest)
        (info.ifUnchanged, info.flags, info.claim) = (false, [.setsAside, .recovered], 3)
        #expect(Hex.encode(info.xdrBytes) == "00000016" + "0000000000000003" + rest)
        #expect(try CommitInfo(xdr: info.xdrBytes) == info)
        let claim = NamespaceOperation.changeWriter(.claim(nonce: 9, name: "a", takeOver: true))
        #expect(Hex.encode(claim.xdrBytes) == "00000020" + "00000001" + "0000000000000009" + "00000001" + "61000000" + "00000001")
        #expect(Hex.encode(NamespaceOperation.changeWriter(.release(claim: 2)).xdrBytes) == "00000020" + "00000002" + "0000000000000002")
        #expect(Hex.encode(WriterChange.lease(claim: 2, .revoke).xdrBytes) == "00000003" + "0000000000000002" + "00000002")
    }
}
