import Namespace
import Primitives
import Testing

/// Content, attributes and names merge separately.
@Suite struct SeparateMergeTests {
    private typealias Session = PublishedObjectsTests.Session

    private let context = CommandContext(time: WallTime(nanoseconds: 1_000))
    private var volume = NamespaceState(settings: NamespaceSettings(salt: 1), time: WallTime(nanoseconds: 0))
    private var earlier: Session
    private var later: Session

    init() throws {
        var first = Session(volume, "first", seed: 1, stableNumbers: true)
        for path in ["model", "a/shard-a", "b/shard-b"] { first.put(path, "old", 1) }
        try first.commit(&volume, 2)
        earlier = Session(volume, "earlier", seed: 2, stableNumbers: true)
        later = Session(volume, "later", seed: 3, stableNumbers: true)
    }

    private func change(_ session: inout Session, _ text: String) throws {
        let words = text.split(separator: " ").map(String.init)
        let (tree, path) = (session.staged.tree, Array(words[1].utf8))
        let operation: NamespaceOperation
        switch words[0] {
        case "rm": return try session.remove(words[1], 10)
        case "replace":
            try session.remove(words[1], 10)
            return session.put(words[1], words[2], 10)
        case "write": operation = .writeInline(inode: try tree.walk(path), write: InlineWrite(offset: 0, Array(words[2].utf8)))
        case "chmod": operation = .setAttributes(inode: try tree.walk(path), patch: AttributePatch(mode: 0o600))
        case "chown": operation = .setAttributes(inode: try tree.walk(path), patch: AttributePatch(owner: 7))
        default:
            let to = EntryName(directory: .root, name: Array(words[2].utf8))
            operation = .rename(from: EntryName(directory: .root, name: path), to: to, how: .noReplace)
        }
        _ = try session.staged.apply(operation, context: context).get()
    }

    private func describe(_ path: String) -> String {
        guard let id = try? volume.tree.walk(Array(path.utf8)), let inode = volume.tree.inode(id) else { return "missing" }
        let content = String(decoding: (try? volume.tree.inlineContent(of: id)) ?? [], as: UTF8.self)
        return "\(content) \(String(inode.mode, radix: 8)) \(inode.owner)"
    }

    private func merge(_ first: String, _ second: String) throws -> (test: Self, conflicts: [ConflictRecord]) {
        var (test, earlier, later) = (self, earlier, later)
        try change(&earlier, first)
        try change(&later, second)
        try earlier.commit(&test.volume, 2_000)
        let conflicts = try later.commit(&test.volume, 3_000).conflicts
        test.later = later
        return (test, conflicts)
    }

    @Test(arguments: [
        ("replace model new", "chmod model", "new 600 0", 0), ("rm model", "chmod model", "missing", 1),
        ("write model new", "chmod model", "new 600 0", 0), ("chmod model", "write model new", "new 600 0", 0),
        ("chown model", "chmod model", "old 600 7", 0), ("write model one", "write model two", "two 644 0", 1),
        ("rm model", "write model new", "new 644 0", 1), ("rm model", "write model old", "old 644 0", 1),
    ])
    func eachCommitChangesOnlyWhatItsSessionDid(first: String, second: String, result: String, conflicts: Int) throws {
        let merged = try merge(first, second)
        #expect(merged.test.describe("model") == result && merged.conflicts.count == conflicts)
    }

    /// The session still shows the old file.
    @Test(arguments: ["write model new", "replace model new"]) func aWriteAfterAChmodStillListsWhatItOverwrites(first: String) throws {
        let merged = try merge(first, "chmod model").test
        var (volume, session) = (merged.volume, merged.later)
        try change(&session, "write model own")
        let losing = try #require(try session.commit(&volume, 4_000).conflicts.first?.losing)
        #expect(try volume.tree(at: losing.version).inlineContent(of: losing.id) == Array("new".utf8))
    }

    @Test(arguments: ["write model new", "rm model"]) func aConditionalChmodIsRefused(first: String) throws {
        var (volume, earlier, later) = (volume, earlier, later)
        try change(&earlier, first)
        try change(&later, "chmod model")
        try earlier.commit(&volume, 2_000)
        let commit = NamespaceOperation.commitChanges(later.changes(for: volume), CommitInfo(ifUnchanged: true))
        #expect(volume.apply(commit, context: context).error?.errno == .conflict)
    }

    @Test(arguments: ["mv b out", "mv model out"]) func aDirectoryThatLosesItsNameKeepsItsFiles(second: String) throws {
        let (test, conflicts) = try merge("mv a out", second)
        #expect(test.describe(".out.conflict-v2/shard-a") == "old 644 0")
        #expect(test.describe(second == "mv b out" ? "out/shard-b" : "out") == "old 644 0")
        #expect(conflicts.map(\.reason) == [.directoryHidden] && test.volume.conflictLog.records.count == 1)
    }
}
