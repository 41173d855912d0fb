import Foundation
import Namespace
import Primitives
import Testing

/// The rule of docs/reference/merges.md, on seeded sessions of system calls that rarely reload.
@Suite struct MergeRuleTests {
    private enum Clause: CaseIterable {
        /// A silent merge gives the result of replaying the calls by path.
        case replay
        /// Content that the session never saw under a path is destroyed only by a conflict that keeps it.
        case unseenContent
        case listed
        /// What the session has written is published.
        case lastCommitWins
        /// There is no conflict where others have changed none of the session's paths.
        case noFalseConflict
    }

    private struct Commit {
        let seen: PlainTree
        let calls: PathCalls
        let latest: PlainTree
        let result: PlainTree
        let conflicts: [ConflictRecord]
        let volume: NamespaceState

        /// The content that the session has seen under a path, also through its own renames of the directories above.
        func contentsSeen(at path: String) -> [String] {
            let parent = PlainTree.parent(path)
            let former = seen.paths.first { $0.value == calls.view.paths[parent] }?.key
            return [parent, former].compactMap { $0.flatMap { seen[$0 + path.dropFirst(parent.count)]?.content } }
        }
    }

    private static let batches = ProcessInfo.processInfo.environment["ATOLL_TEST_LONG"] == nil ? 6 : 400

    /// `hidden` plants a fault: conflicts of that reason are not reported.
    private func breaches(seed: UInt64, form: VolumeChanges.Form = .byPath, hidden: ConflictReason? = nil) throws -> [(Clause, String)] {
        var generator = SeededGenerator(seed: seed)
        let settings = NamespaceSettings(salt: seed, versionsKept: seed % 3 == 0 ? 1 : 100)
        var (volume, serial) = (NamespaceState(settings: settings, time: WallTime(nanoseconds: 0)), 0)
        _ = try volume.apply(.pruneVersions(.retention), context: CommandContext(time: WallTime(nanoseconds: 0))).get()
        var sessions: [Int: PublishedObjectsTests.Session] = [:]
        var found: [(Clause, String)] = []
        let undoes = seed % 4 == 3
        // Each host's calls then precede those of the commits before it, so its new directories can follow their renames.
        let commitsLate = seed % 5 == 4
        for round in 0..<24 {
            let host = generator.below(3)
            if generator.below(3) == 0 { sessions[host] = nil }
            var session = sessions[host] ?? .init(volume, "", seed: seed * 100 + UInt64(round), stableNumbers: true)
            session.form = form
            // Some hosts load the volume now, and commit only after others have.
            for other in 0..<3 where sessions[other] == nil && other != host {
                sessions[other] = .init(volume, "", seed: seed * 100 + UInt64(round + 25 * (other + 1)), stableNumbers: true)
            }
            let seen = try PlainTree(session.staged.tree)
            var calls = PathCalls(on: seen, undoes: undoes)
            for _ in 0...generator.below(round < 2 ? 20 : 8) {
                serial += 1
                calls.draw(&generator, serial: serial)
            }
            for call in calls.calls { try session.staged.perform(call, at: Int64(commitsLate ? 100 - round : round * 2 + 1)) }
            try #require(try PlainTree(session.staged.tree).listing() == calls.view.listing(), "the model differs after \(calls.calls)")
            let latest = try PlainTree(volume.tree)
            let conflicts = try session.commit(&volume, Int64(round * 2 + 2)).conflicts.filter { $0.reason != hidden }
            sessions[host] = session
            let commit = Commit(
                seen: seen, calls: calls, latest: latest, result: try PlainTree(volume.tree), conflicts: conflicts, volume: volume)
            let skipped: [Clause] = (undoes ? [.replay] : []) + (commitsLate ? [.noFalseConflict] : [])
            for clause in Clause.allCases where try !skipped.contains(clause) && !holds(clause, commit) {
                let parts: [Any] = [seen.listing(), calls.calls, latest.listing(), commit.result.listing(), conflicts.map(\.reason)]
                let lines = zip(["seen", "calls", "latest", "result", "conflicts"], parts).map { "\($0): \($1)" }
                found.append((clause, "seed \(seed), round \(round), \(clause)\n" + lines.joined(separator: "\n")))
            }
        }
        return found
    }

    private func holds(_ clause: Clause, _ commit: Commit) throws -> Bool {
        switch clause {
        case .replay:
            guard commit.conflicts.isEmpty else { return true }
            var replayed = commit.latest
            var displaced: [(content: String, by: Int)] = []
            for (position, call) in commit.calls.calls.enumerated() where !replayed.apply(call) {
                // A commit holds net changes, so a link may take the name of a file whose content it has only after a later write.
                if case .link(let from, let to) = call, !replayed.isDirectory(from), let node = replayed.paths[from],
                    let content = replayed[to]?.content
                {
                    displaced.append((content, node))
                    replayed.paths[to] = node
                    continue
                }
                // A directory that is renamed within the commit does not need its first name.
                return commit.calls.renamedMkdirs.contains(position)
            }
            return replayed.listing() == commit.result.listing() && displaced.allSatisfy { replayed.nodes[$0.by].content == $0.content }
        case .unseenContent:
            let surviving = commit.result.contents
            return try commit.latest.subtree("").allSatisfy { path in
                guard let content = commit.latest[path]?.content, !surviving.contains(content) else { return true }
                let links = commit.latest.links(path)
                return try links.contains { commit.contentsSeen(at: $0).contains(content) }
                    || commit.conflicts.contains { conflict in
                        guard let version = conflict.losing?.version else { return false }
                        let told = "/" + String(decoding: conflict.path, as: UTF8.self)
                        return try links.contains(told) && PlainTree(commit.volume.tree(at: version))[told]?.content == content
                    }
            }
        case .listed:
            return commit.conflicts.allSatisfy { commit.volume.conflictLog[$0.id]?.path == $0.path }
        case .lastCommitWins:
            return commit.calls.view.contents.subtracting(commit.seen.contents).isSubset(of: commit.result.contents)
        case .noFalseConflict:
            let isUntouched = commit.calls.calls.flatMap(\.paths).allSatisfy { path in
                let parent = PlainTree.parent(path)
                return commit.seen.listing(path) == commit.latest.listing(path)
                    && commit.seen.isDirectory(parent) == commit.latest.isDirectory(parent)
            }
            // A directory whose files were all replaced counts as changed itself.
            return !isUntouched
                || commit.conflicts.allSatisfy { conflict in
                    let path = conflict.path.isEmpty ? "" : "/" + String(decoding: conflict.path, as: UTF8.self)
                    return conflict.reason == .directoryMixed && commit.result.listing(path) != commit.calls.view.listing(path)
                }
        }
    }

    @Test(arguments: 0..<batches) func theRuleHolds(batch: Int) throws {
        for seed in UInt64(batch * 50)..<UInt64(batch * 50 + 50) {
            if let breach = try breaches(seed: seed).first { Issue.record("\(breach.1)") }
        }
    }

    /// A session changes a file's mode through one name, and removes another name, under which a different commit has written.
    @Test(arguments: [1_651, 8_173, 10_723, 11_007, 11_074, 11_527] as [UInt64]) func aRemovedLinkKeepsUnseenContent(seed: UInt64) throws {
        for breach in try breaches(seed: seed) { Issue.record("\(breach.1)") }
    }

    /// Two commits give a directory the same new name, and the later one replaces or removes a file that it has seen in it.
    @Test(arguments: [1_811, 4_484, 7_484, 11_092, 11_553] as [UInt64]) func seenContentMovesWithItsDirectory(seed: UInt64) throws {
        for breach in try breaches(seed: seed) { Issue.record("\(breach.1)") }
    }

    /// In the renamed directory, the session also replaces a file whose content it has seen only under another name.
    @Test func contentSeenUnderAnotherNameNeedsItsConflict() throws {
        #expect(try breaches(seed: 1_811, hidden: .nameTaken).contains { $0.1.hasPrefix("seed 1811, round 8, unseenContent") })
    }

    /// A session links a file to a name that another commit has taken, and then writes the same content as that commit.
    @Test func aLinkIsComparedByItsFinalContent() throws {
        for breach in try breaches(seed: 10_420) { Issue.record("\(breach.1)") }
    }

    @Test func theMergeByInodeBreaksIt() throws {
        var missing: Set<Clause> = [.replay, .unseenContent, .listed]
        for seed in 0..<UInt64(500) where !missing.isEmpty { missing.subtract(try breaches(seed: seed, form: .separating).map(\.0)) }
        #expect(missing == [])
    }

    @Test(arguments: [
        ConflictReason.bothEdited, .deletedAfterEdit, .editedAfterDelete, .nameTaken, .directoryKept, .directoryRestored, .removedTwice,
        .notRenamed, .directoryFollowed, .attributesDropped, .directoryHidden,
    ])
    func aConflictThatIsNotReportedBreaksIt(reason: ConflictReason) throws {
        #expect(try (0..<UInt64(2_000)).contains { try !breaches(seed: $0, hidden: reason).isEmpty })
    }
}
