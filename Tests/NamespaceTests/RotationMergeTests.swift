import Namespace
import Primitives
import Testing

/// One host renames `new` to `current`. Another, which has not reloaded, first renames `current` to `old` and then does the same.
@Suite struct RotationMergeTests {
    private static let promotion: [PathCall] = [.rename("/new", to: "/current")]
    private static let rotation: [PathCall] = [.rename("/current", to: "/old")] + promotion

    private struct Merged {
        let tree: PlainTree
        let conflicts: [ConflictReason]
        let recordedFlags: CommitInfo.Flags

        var files: [String: String] { tree.paths.compactMapValues { tree.nodes[$0].content } }
    }

    /// Both commits begin with the same version. `created` is the order of the files' inode numbers.
    private func merge(
        _ earlier: [PathCall], _ later: [PathCall], flags: CommitInfo.Flags = .keepsFilesApart, created: [String] = ["current", "new"],
        versionsKept: UInt32 = 100
    ) throws -> Merged {
        var volume = NamespaceState(settings: NamespaceSettings(salt: 1, versionsKept: versionsKept), time: WallTime(nanoseconds: 0))
        var info = CommitInfo()
        info.flags = flags
        info = try CommitInfo(xdr: info.xdrBytes)
        var time: Int64 = 0
        func commit(_ calls: [PathCall], on loaded: NamespaceState) throws -> [ConflictReason] {
            time += 1
            var session = PublishedObjectsTests.Session(loaded, "", seed: UInt64(time), stableNumbers: true)
            for call in calls { try session.staged.perform(call, at: time) }
            let changes = session.changes(for: volume)
            let reply = try volume.apply(.commitChanges(changes, info), context: CommandContext(time: WallTime(nanoseconds: time))).get()
            guard case .committed(let result) = reply else { throw NamespaceError(.invalid, object: "", cause: "no commit") }
            volume.checkInvariants()
            return result.conflicts.map(\.reason)
        }
        let empty = volume
        _ = try commit(created.map { PathCall.put("/\($0)", "was \($0)") }, on: empty)
        let base = volume
        _ = try commit(earlier, on: base)
        let conflicts = try commit(later, on: base)
        return Merged(tree: try PlainTree(volume.tree), conflicts: conflicts, recordedFlags: volume.history.latest.info.flags)
    }

    @Test(arguments: [["current", "new"], ["new", "current"]], [1, 100] as [UInt32])
    func theTwoNamesAreSeparateFiles(created: [String], versionsKept: UInt32) throws {
        let merged = try merge(Self.promotion, Self.rotation, created: created, versionsKept: versionsKept)
        #expect(merged.files == ["/current": "was new", "/old": "was new"])
        #expect(merged.tree.links("/current") == ["/current"])
        #expect(merged.conflicts == [.editedAfterDelete])
        #expect(merged.recordedFlags == .byPath)
    }

    @Test func theEarlierCommitsWriteMovesWithTheFile() throws {
        let merged = try merge(Self.promotion + [.write("/current", "edited")], Self.rotation)
        #expect(merged.files == ["/current": "was new", "/old": "edited"])
        #expect(merged.conflicts == [.editedAfterDelete])
    }

    @Test func theSameRenameAloneKeepsTheEarlierCommitsWrite() throws {
        let merged = try merge(Self.promotion + [.write("/current", "edited")], Self.promotion)
        #expect(merged.files == ["/current": "edited"])
        #expect(merged.conflicts == [.notRenamed])
    }

    /// Replicas must agree on log entries from below feature level 23.
    @Test func aCommitWithoutTheFlagKeepsItsResult() throws {
        let merged = try merge(Self.promotion, Self.rotation, flags: [])
        #expect(merged.tree.links("/current") == ["/current", "/old"])
        #expect(merged.conflicts == [.notRenamed])
    }
}
