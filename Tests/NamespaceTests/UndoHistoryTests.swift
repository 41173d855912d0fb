import Foundation
import Namespace
import Primitives
import Testing

/// Random histories of a volume, checked against a plain record of what was deleted and of each hour's state.
@Suite struct UndoHistoryTests {
    private static let second: Int64 = 1_000_000_000
    private static let hour = 3_600 * second
    private static let seeds: UInt64 = ProcessInfo.processInfo.environment["ATOLL_TEST_LONG"] == nil ? 40 : 2_000

    private struct Run {
        struct Deletion {
            let path: String
            /// The files at or below the path, before the deletion began.
            let files: [String: String]
            let time: Int64
            /// For how long the youngest of them had its path and content.
            let lifetime: Int64
        }

        var volume: NamespaceState
        var now = 400 * hour
        var keepsUndo = true
        var files: [String: String] = [:]
        var writtenAt: [String: Int64] = [:]
        var deletions: [Deletion] = []
        /// The files at the end of each hour that had a commit, and the time of the next commit.
        var hours: [(files: [String: String], replacedAt: Int64)] = []
        private var lastCommit: Int64 = 0

        init(kept: UInt32, window: Int64? = nil, allowsUndo: Bool = true) {
            var settings = NamespaceSettings(salt: 1, versionsKept: kept, versionAgeKept: window.map { UInt64($0) })
            settings.allowsUndoVersions = allowsUndo
            volume = NamespaceState(settings: settings, time: WallTime(nanoseconds: 0))
        }

        var context: CommandContext { CommandContext(time: WallTime(nanoseconds: now)) }
        var count: Int { volume.history.versions.count }

        mutating func commit(put: [String: String] = [:], remove: [String] = []) throws {
            if lastCommit / hour != now / hour { hours.append((files, now)) }
            lastCommit = now
            var session = PublishedObjectsTests.Session(volume, "job", seed: UInt64(now), stableNumbers: true)
            for path in remove {
                try session.remove(path, now)
                files = files.filter { !PlainTree.isWithin($0.key, path) }
            }
            for (path, text) in put.sorted(by: { $0.key < $1.key }) {
                session.put(path, text, now)
                (files[path], writtenAt[path]) = (text, now)
            }
            var info = CommitInfo()
            if keepsUndo { info.flags = .keepsUndo }
            _ = try volume.apply(.commitChanges(session.changes(for: volume), try CommitInfo(xdr: info.xdrBytes)), context: context).get()
        }

        mutating func log(_ commits: Int, every pause: Int64 = 5 * second) throws {
            for _ in 0..<commits {
                now += pause
                try commit(put: ["train.log": "\(now)"])
            }
        }

        /// Deletes one file per commit while the log goes on, and then the path itself.
        mutating func delete(_ path: String) throws {
            let doomed = files.filter { PlainTree.isWithin($0.key, path) }
            let lifetime = now - (doomed.keys.compactMap { writtenAt[$0] }.max() ?? now)
            for file in doomed.keys.sorted().dropLast() + [path] {
                now += second
                try commit(put: ["train.log": "\(now)"], remove: [file])
            }
            deletions.append(Deletion(path: path, files: doomed, time: now, lifetime: lifetime))
        }

        /// Restores the path from that version on a copy of the volume, and reads it.
        func restored(_ path: String, from version: VersionID) -> [String: String]? {
            var copy = volume
            let restore = PathRestore(version: version, path: Array(path.utf8))
            guard copy.apply(.restorePath(restore, CommitInfo()), context: context).error == nil else { return nil }
            return Self.files(of: copy.tree).filter { path.isEmpty || PlainTree.isWithin($0.key, path) }
        }

        /// The broken promises. Files that existed for less than `shortest` may be missing.
        func faults(window: Int64, shortest: Int64 = 0) -> [String] {
            let kept = volume.history.versions.map { (id: $0.id, files: Self.files(of: $0.tree)) }
            func canRestore(_ path: String, _ wanted: [String: String]) -> Bool {
                // A folder may return with files whose deletion came just before its own.
                func isRight(_ files: [String: String]) -> Bool { path.isEmpty ? files == wanted : wanted.allSatisfy { files[$0] == $1 } }
                return kept.last { isRight($0.files) }.flatMap { restored(path, from: $0.id) }.map(isRight) ?? false
            }
            let lost = deletions.filter { now - $0.time <= window && $0.lifetime >= shortest && !canRestore($0.path, $0.files) }
            let gaps = hours.filter { now - $0.replacedAt <= window && !canRestore("", $0.files) }
            return lost.map { "\($0.path), deleted at \($0.time)" } + gaps.map { "the hour before \($0.replacedAt)" }
        }

        static func files(of tree: NamespaceTree) -> [String: String] {
            PathRestoreTests.objects(of: tree).filter { $0.value.type == .file }.mapValues(\.content)
        }
    }

    /// Returns the broken promises. With `churns`, short-lived files exceed the bound on versions that are kept for deletions.
    private func play(seed: UInt64, churns: Bool, keepsUndo: Bool = true) throws -> [String] {
        var random = SeededGenerator(seed: seed)
        let limit: Int64? = [nil, 3 * Self.hour, 72 * Self.hour][random.below(3)]
        let (window, kept) = (limit ?? 24 * Self.hour, churns ? 8 : 24)
        let bound = kept * UndoHistory.deletionsFactor
        var run = Run(kept: UInt32(kept), window: limit)
        run.keepsUndo = keepsUndo
        var faults: [String] = []
        for step in 1...120 {
            run.now += Int64(random.below(Int(window / (random.below(30) == 0 ? 1 : 100))) + 1)
            let folder = "home/\(random.below(4))"
            let path = "\(folder)/\(random.below(2))/f\(random.below(4))"
            switch random.below(10) {
            case 0..<5: try run.commit(put: [path: "\(step)", "\(folder)/g\(random.below(3))": "\(step)"])
            case 5: if run.files[path] != nil { try run.delete(path) }
            case 6: if run.files.keys.contains(where: { PlainTree.isWithin($0, folder) }) { try run.delete(folder) }
            case 7 where churns:
                for turn in 0..<15 {
                    run.now += Self.second
                    try run.commit(put: ["lock": "\(step) \(turn)"])
                    try run.delete("lock")
                }
            case 8: _ = try run.volume.apply(.pruneVersions(.retention), context: run.context).get()
            default: try run.log(random.below(2 * kept))
            }
            #expect(run.count <= kept + bound + Int(window / Self.hour) + 2, "seed \(seed)")
            guard step % 15 == 0 else { continue }
            faults += run.faults(window: window, shortest: churns ? 2 * window / Int64(bound - 3) : 0)
            // The rest of the history runs on a replica that was loaded from a snapshot.
            var (encoder, decoder) = (SnapshotEncoder(run.volume), SnapshotDecoder())
            while let piece = encoder.next() { try decoder.consume(piece) }
            let loaded = try decoder.finish()
            #expect(loaded.undo == run.volume.undo)
            run.volume = loaded
        }
        run.now += window + Self.hour + 1
        _ = try run.volume.apply(.pruneVersions(.retention), context: run.context).get()
        #expect(run.count == (limit == nil ? kept : 1) && !run.volume.isRetentionDue(at: run.context.time), "seed \(seed)")
        return faults
    }

    @Test(arguments: 0..<seeds) func everyPromisedStateCanBeRestored(seed: UInt64) throws {
        let faults = try play(seed: seed, churns: seed % 2 == 1)
        #expect(faults.isEmpty, "\(faults)")
    }

    @Test func theCheckCatchesRetentionWithoutUndo() throws {
        let faults = try (0..<8).flatMap { try play(seed: $0, churns: false, keepsUndo: false) }
        #expect(faults.contains { $0.contains("deleted") } && faults.contains { $0.contains("hour") })
    }

    @Test func aLongDeletionAndALogCostOneVersion() throws {
        var run = Run(kept: 5)
        try run.log(1)
        try run.commit(put: Dictionary(uniqueKeysWithValues: (0..<40).map { ("results/\($0 % 3)/\($0)", "\($0)") }))
        let whole = run.volume.version
        try run.delete("results")
        let deleted = run.now
        try run.log(100)
        // Version 0 is the last one of its hour.
        #expect(run.volume.undo.entries.map(\.version) == [VersionID(0), whole] && run.count == 7)
        let event = try #require(PathHistory(run.volume, isVolume: true).events(of: Array("results".utf8), limit: 1).events.first)
        #expect(event.kind == .deleted && event.before?.version == whole && event.removed == 44 && event.time?.nanoseconds == deleted)
    }

    /// With a count of 3, all but the undo history is gone by then.
    @Test(arguments: [UInt32(3), 1_000]) func aDeletionBesideARunningJobIsUndoneWholeAndWithTheLastContent(kept: UInt32) throws {
        var run = Run(kept: kept)
        try run.log(1)
        try run.commit(put: Dictionary(uniqueKeysWithValues: (0..<9).map { ("big/\($0 / 3)/\($0)", "\($0)") } + [("big/c0", "")]))
        for step in 1...6 {
            run.now += 5 * Self.second
            try run.commit(
                put: ["big/c\(step)": "", "big/paper": "draft \(step)"],
                remove: ["big/c\(step - 1)"] + (step > 3 && step != 5 ? ["big/\(step % 3)"] : []))
        }
        run.now += 5 * Self.second
        try run.commit(remove: ["big"])
        try run.log(20)
        let (history, path) = (PathHistory(run.volume, isVolume: true), Array("big".utf8))
        let deletion = try #require(history.deletion(of: path))
        var restore = PathRestore(version: try #require(deletion.before?.version), path: path, onlyMissing: true)
        restore.through = deletion.through
        #expect(history.deletion(of: path, after: restore.version) == deletion)
        _ = try run.volume.apply(.restorePath(try PathRestore(xdr: restore.xdrBytes), CommitInfo()), context: run.context).get()
        run.volume.checkInvariants()
        let files = Run.files(of: run.volume.tree)
        #expect((0..<9).allSatisfy { files["big/\($0 / 3)/\($0)"] == "\($0)" } && files["big/paper"] == "draft 6", "\(files)")
        #expect(files.keys.filter { $0.hasPrefix("big/c") }.sorted() == ["big/c3", "big/c4", "big/c5", "big/c6"])
    }

    @Test func theAgeOfAnIdleVersionCountsFromItsReplacement() throws {
        var run = Run(kept: 1_000, window: 48 * Self.hour)
        try run.commit(put: ["thesis": "text"])
        run.now += 500 * Self.hour
        try run.delete("thesis")
        run.now += 47 * Self.hour
        try run.log(1)
        #expect(run.restored("thesis", from: VersionID(1)) == ["thesis": "text"])
        run.now += 3 * Self.hour
        #expect(run.volume.isRetentionDue(at: run.context.time))
        #expect(run.volume.versionsDropped(by: .retention, at: run.context.time) == [VersionID(1)])
    }

    @Test func commitsFromTwoClocksLeaveTheCountBounded() throws {
        var run = Run(kept: 2)
        for turn in 0..<100 { try run.log(1, every: Self.second + (turn % 2 == 0 ? Self.hour : -Self.hour)) }
        #expect(run.count <= 2 + 2 * UndoHistory.deletionsFactor + 3)
    }

    @Test func anExplicitCountIsAHardLimit() throws {
        var run = Run(kept: 4, allowsUndo: false)
        try run.commit(put: ["a": "1"])
        try run.delete("a")
        try run.log(10, every: Self.hour)
        #expect(run.volume.history.versions.map(\.id.rawValue) == [9, 10, 11, 12])
        #expect(try NamespaceSettings(xdr: run.volume.settings.xdrBytes) == run.volume.settings)
    }

    @Test(arguments: [VersionLimit.withoutUndo, .count(3)]) func aLowDiskOrAPruneDropsTheUndoHistory(limit: VersionLimit) throws {
        var run = Run(kept: 3)
        try run.commit(put: ["a": "1"])
        try run.delete("a")
        try run.log(10)
        #expect(run.count > 3)
        _ = try run.volume.apply(.pruneVersions(try VersionLimit(xdr: limit.xdrBytes)), context: run.context).get()
        #expect(run.count == 3 && run.volume.undo.entries.isEmpty)
        #expect(run.volume.undo.droppedAt == (limit == .withoutUndo ? run.context.time : nil))
    }

    @Test func aDeletionOverSeveralRecentCommitsIsOneEventAndIsFoundByName() throws {
        var run = Run(kept: 100)
        try run.commit(put: ["u/ana/results/a": "1", "u/ana/results/b": "2", "u/ana/results/c/d": "3", "u/bo/results/a": "4"])
        run.now += Self.hour
        try run.commit(put: ["u/ana/results/a": "5"])
        try run.delete("u/ana/results")
        try run.log(3)
        let (history, path) = (PathHistory(run.volume, isVolume: true), Array("u/ana/results".utf8))
        #expect(history.deletedPaths(named: Array("results".utf8), limit: 5).paths == [path])
        let events = history.events(of: path, limit: 10).events
        #expect(
            events.map { "\($0.kind) +\($0.added) ~\($0.changed) -\($0.removed)" } == [
                "deleted +0 ~0 -5", "changed +0 ~1 -0", "created +5 ~0 -0",
            ])
        #expect(history.deletion(of: path)?.before?.version == VersionID(2))
        #expect(history.deletion(of: Array("u".utf8))?.before?.version == VersionID(2))
        #expect(history.events(of: Array("u/bo".utf8), onlyDeletions: true, limit: 10).events.isEmpty)
    }
}
