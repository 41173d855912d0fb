import Namespace
import Primitives
import Testing

/// What jobs on several hosts commonly do, without reloading.
@Suite struct MergePatternTests {
    private struct Hosts {
        var volume: NamespaceState
        private var sessions: [PublishedObjectsTests.Session] = []
        private var time: Int64 = 0

        init(_ start: [PathCall] = [], versionsKept: UInt32 = 100, conflictsKept: UInt32 = 100) throws {
            let settings = NamespaceSettings(salt: 1, versionsKept: versionsKept, conflictsKept: conflictsKept)
            volume = NamespaceState(settings: settings, time: WallTime(nanoseconds: 0))
            sessions = [.init(volume, "", seed: 9, stableNumbers: true)]
            try commit(0, start)
            sessions = (0..<3).map { .init(volume, "", seed: $0, stableNumbers: true) }
        }

        mutating func stage(_ host: Int, _ calls: [PathCall]) throws {
            time += 1_000_000_000
            for call in calls { try sessions[host].staged.perform(call, at: time) }
        }

        @discardableResult
        mutating func commit(_ host: Int, _ calls: [PathCall] = []) throws -> [ConflictReason] {
            try stage(host, calls)
            return try sessions[host].commit(&volume, time).conflicts.map(\.reason)
        }

        func files() throws -> [String: String] {
            let tree = try PlainTree(volume.tree)
            return tree.paths.compactMapValues { tree.nodes[$0].content }
        }
    }

    @Test func aRenamedDirectoryTakesAlongWhatOthersCommitted() throws {
        var hosts = try Hosts()
        try hosts.commit(1, [.mkdir("/run"), .mkdir("/run/tmp"), .put("/run/tmp/1", "one")])
        #expect(
            try hosts.commit(0, [.mkdir("/run"), .mkdir("/run/tmp"), .put("/run/tmp/0", "zero"), .rename("/run/tmp", to: "/run/step")])
                == [])
        #expect(try hosts.files() == ["/run/step/0": "zero", "/run/step/1": "one"])
    }

    @Test func aLateShardFollowsTheRenamedDirectory() throws {
        var hosts = try Hosts()
        try hosts.commit(1, [.mkdir("/tmp")])
        try hosts.stage(1, [.put("/tmp/1", "one")])
        try hosts.commit(0, [.mkdir("/tmp"), .put("/tmp/0", "zero"), .rename("/tmp", to: "/step")])
        #expect(try hosts.commit(1) == [.directoryFollowed])
        #expect(try hosts.files() == ["/step/0": "zero", "/step/1": "one"])
    }

    @Test(arguments: [false, true]) func ranksCommitAfterTheRename(commitsFirst: Bool) throws {
        var hosts = try Hosts()
        for rank in 0..<3 { try hosts.stage(rank, [.mkdir("/run"), .mkdir("/run/tmp"), .put("/run/tmp/config", "same")]) }
        for rank in 1..<3 { try hosts.stage(rank, [.mkdir("/run/tmp/shards"), .put("/run/tmp/shards/\(rank)", "shard \(rank)")]) }
        if commitsFirst { try hosts.commit(0) }
        try hosts.commit(0, [.rename("/run/tmp", to: "/run/step")])
        hosts.volume = try throughSnapshot(hosts.volume)
        for rank in 1..<3 { #expect(try hosts.commit(rank) == [.directoryFollowed]) }
        #expect(try hosts.files() == ["/run/step/config": "same", "/run/step/shards/1": "shard 1", "/run/step/shards/2": "shard 2"])
    }

    @Test func aDirectoryThatIsCreatedAfterTheRenameIsAnother() throws {
        var hosts = try Hosts()
        try hosts.commit(0, [.mkdir("/tmp"), .put("/tmp/0", "zero"), .rename("/tmp", to: "/first")])
        #expect(try hosts.commit(1, [.mkdir("/tmp"), .put("/tmp/1", "one")]) == [])
        #expect(try hosts.files() == ["/first/0": "zero", "/tmp/1": "one"])
    }

    @Test(arguments: [false, true], [false, true]) func eachStepUsesOneTemporaryName(isLate: Bool, isFrozen: Bool) throws {
        var hosts = try Hosts()
        var expected: [String: String] = [:]
        for step in 1...3 {
            let name = isFrozen ? "frozen" : "shard-\(step)"
            try hosts.stage(1, (step == 1 ? [.mkdir("/tmp")] : []) + [.put("/tmp/\(name)", "weights")])
            if !isLate { try hosts.commit(1) }
            try hosts.commit(0, [.mkdir("/tmp"), .rename("/tmp", to: "/step-\(step)")])
            if isLate { try hosts.commit(1) }
            expected["/step-\(step)/\(name)"] = "weights"
        }
        #expect(try hosts.files() == expected)
    }

    @Test(arguments: [("half and the rest", []), ("with a header", [ConflictReason.bothEdited])])
    func aShardThatWasCommittedUnfinishedIsCompleted(content: String, losses: [ConflictReason]) throws {
        var hosts = try Hosts()
        try hosts.commit(1, [.mkdir("/tmp"), .put("/tmp/1", "half")])
        try hosts.stage(1, [.write("/tmp/1", content)])
        try hosts.commit(0, [.mkdir("/tmp"), .rename("/tmp", to: "/step")])
        #expect(try hosts.commit(1) == losses + [.directoryFollowed])
        #expect(try hosts.files() == ["/step/1": content])
    }

    @Test func aRenameThatTakesAlongTheNextStepsShardIsReported() throws {
        var hosts = try Hosts([.mkdir("/tmp"), .put("/tmp/1", "step 1")])
        try hosts.stage(0, [.rename("/tmp", to: "/step-1")])
        try hosts.commit(1, [.write("/tmp/1", "step 2")])
        #expect(try hosts.commit(0) == [.writtenAfterRename])
    }

    @Test func aWriteAfterTheRenameLeavesTheRenamedDirectoryAlone() throws {
        var hosts = try Hosts([.mkdir("/best"), .put("/best/weights", "good")])
        try hosts.commit(0, [.rename("/best", to: "/archive")])
        #expect(try hosts.commit(1, [.write("/best/weights", "worse")]) == [.directoryRestored, .editedAfterDelete])
        #expect(try hosts.files() == ["/archive/weights": "good", "/best/weights": "worse"])
    }

    @Test func oneOfTwoRenamedDirectoriesWinsWhole() throws {
        var hosts = try Hosts()
        try hosts.commit(0, [.mkdir("/_a"), .put("/_a/part-a", "a"), .rename("/_a", to: "/out")])
        #expect(try hosts.commit(1, [.mkdir("/_b"), .put("/_b/part-b", "b"), .rename("/_b", to: "/out")]) == [.directoryHidden])
        #expect(try hosts.files() == ["/out/part-b": "b", "/.out.conflict-v1/part-a": "a"])
    }

    @Test func eachOverwriteThatLeavesAnotherWorkersFilesIsReported() throws {
        var hosts = try Hosts([.mkdir("/day"), .put("/day/old", "old")])
        #expect(try hosts.commit(0, [.unlink("/day/old"), .put("/day/a1", "a1")]) == [])
        #expect(try hosts.commit(1, [.unlink("/day/old"), .put("/day/b1", "b1")]) == [.directoryMixed, .removedTwice])
        #expect(try hosts.commit(0, [.unlink("/day/a1"), .put("/day/a2", "a2")]) == [.directoryMixed])
        #expect(try hosts.commit(1, [.put("/day/b2", "b2")]) == [])
        #expect(try hosts.commit(1, [.unlink("/day/b1"), .put("/day/b3", "b3")]) == [])
    }

    @Test func aStaleHostLeavesRenamedBackupsAlone() throws {
        var hosts = try Hosts([.mkdir("/best"), .put("/best/weights", "good"), .put("/model", "good")])
        try hosts.commit(0, [.rename("/model", to: "/model.bak"), .rename("/best", to: "/archive")])
        let calls: [PathCall] = [.write("/model", "first"), .unlink("/best/weights"), .rmdir("/best")]
        #expect(try hosts.commit(1, calls) == [.removedTwice, .editedAfterDelete])
        #expect(try hosts.commit(1, [.write("/model", "second")]) == [])
        #expect(try hosts.files() == ["/model": "second", "/model.bak": "good", "/archive/weights": "good"])
    }

    @Test func writingTheSameBytesAgainWins() throws {
        var hosts = try Hosts([.put("/latest", "a")])
        try hosts.commit(1, [.write("/latest", "b")])
        #expect(try hosts.commit(0, [.write("/latest", "a")]) == [.bothEdited])
        #expect(try hosts.files() == ["/latest": "a"])
    }

    @Test func equalContentIsNoConflictAndKeepsNoVersion() throws {
        var hosts = try Hosts(versionsKept: 1)
        for step in 1...3 {
            for host in 0..<3 { #expect(try hosts.commit(host, [.put("/config.json", "step \(step)")]) == []) }
        }
        #expect(try hosts.commit(0, [.unlink("/config.json")]) == [])
        #expect(try hosts.commit(1, [.unlink("/config.json")]) == [.removedTwice])
        #expect(hosts.volume.history.versions.count == 1)
    }

    @Test func conflictsThatLoseNothingPushOutNoOthers() throws {
        let names = (0..<5).map { "/f\($0)" }
        var hosts = try Hosts((names + ["/model"]).map { .put($0, "old") }, conflictsKept: 2)
        try hosts.commit(0, names.map(PathCall.unlink) + [.write("/model", "first")])
        try hosts.commit(1, [.write("/model", "second")])
        for name in names { try hosts.commit(1, [.unlink(name)]) }
        try hosts.commit(2, [.unlink("/f4")])
        #expect(hosts.volume.conflictLog.records.map { String(decoding: $0.path, as: UTF8.self) } == ["model", "f3", "f4"])

        let context = CommandContext(time: WallTime(nanoseconds: 100))
        let id = try #require(hosts.volume.conflictLog.records.last?.id)
        #expect(hosts.volume.apply(.resolveConflict(id: id, .restore(path: nil, CommitInfo())), context: context).error?.errno == .invalid)
        #expect(hosts.volume.apply(.resolveConflict(id: id, .dismiss), context: context).error == nil)
    }
}
