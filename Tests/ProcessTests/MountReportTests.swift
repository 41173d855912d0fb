import FUSEMount
import Foundation
import Testing

extension Processes {
    /// What a mount tells of itself: `mount stats`, `mount profile`, `explain`, the access log.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountReportTests {
        private struct Totals: Decodable {
            struct Counts: Decodable { let requests, bytes, roundTrips, failures: UInt64 }
            let source, region: String
            let requests: [String: Counts]
        }
        private struct Explanation: Decodable {
            struct Wait: Decodable {
                let cause, region: String
                let count: Int
                let milliseconds: Double
            }
            struct Step: Decodable {
                let operation: String
                let roundTrips: Int
                let waits: [Wait]?
            }
            struct Request: Decodable {
                let request, processName: String
                let milliseconds: Double
                let bytes: UInt64
                let operations: Int
                let steps: [Step]
            }
            let home: String?
            let requests: [Request]
        }

        private func decoded<Value: Decodable>(_ result: CommandResult, as type: Value.Type) throws -> Value {
            try #require(result.status == 0, "\(result)")
            return try JSONDecoder().decode(type, from: Data(result.output.utf8))
        }

        /// A change is answered on another thread than the one that sends reports, so a report could overtake its count.
        @Test func aReportIncludesEveryCallThatHasReturned() throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let mount = try LiveMount(cluster, "nfs/share", at: "share")
            defer { mount.end() }
            for count in 1...UInt64(1_500) {
                try #require(mkdir(mount.at("d\(count)"), 0o755) == 0)
                try #require(mount.statistics?.of(.mkdir).requests == count)
            }
        }

        @Test func tellsWhatWasAskedAndWhatItWaitedFor() throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let log = cluster.folder.appendingPathComponent("access.log").path
            let far = try LiveMount(cluster, "nfs/share", at: "far", ["--region", "b", "--access-log", log])
            defer { far.end() }
            let done = LiveMount.shell(
                "printf 'twelve bytes' > file && cat file && rm -f gone && : > \"$(printf 'odd\\tname')\"", in: far.path)
            #expect(done.output == "twelve bytes")

            let totals = try decoded(cluster.run(["mount", "stats", "--total", "--json", far.path]), as: Totals.self)
            #expect(totals.source == "nfs/share" && totals.region == "b")
            #expect(totals.requests["write"]?.bytes == 12)
            #expect(totals.requests["create"]?.requests == 2)
            // The file system lives in another region, and nothing of this was on the way back for nothing.
            #expect((totals.requests["create"]?.roundTrips ?? 0) >= 1, "\(totals)")
            #expect((totals.requests["lookup"]?.failures ?? 0) >= 1, "a name that was missing")

            let live = cluster.run(["mount", "stats", "--count", "2", "--every", "0.1", far.path])
            #expect(live.status == 0)
            #expect(live.output.split(separator: "\n").count == 3, "a title and two lines: \(live.output)")

            let profile = cluster.run(["mount", "profile", far.path])
            let rows = profile.output.split(separator: "\n").map { $0.split(separator: "\t").map(String.init) }
            #expect(rows.contains { $0.count == 8 && $0[2] == "create" && $0[3] == "2" }, "\(profile)")

            let told = try decoded(cluster.run(["explain", "--json", far.at("file")]), as: Explanation.self)
            #expect(told.home?.contains("a") == true)
            let write = try #require(told.requests.first { $0.request == "create" }, "\(told)")
            #expect(write.steps.contains { $0.roundTrips > 0 }, "\(write)")
            #expect(write.milliseconds > 0)
            // The link, and the leader's disk, are told apart, and are no more than the request took.
            let waits = write.steps.flatMap { $0.waits ?? [] }
            #expect(waits.contains { $0.cause == "link" && $0.region == "a" && $0.count >= 1 && $0.milliseconds > 0 }, "\(write)")
            #expect(waits.contains { $0.cause == "log" && $0.region == "a" && $0.milliseconds > 0 }, "\(write)")
            #expect(waits.reduce(0) { $0 + $1.milliseconds } <= write.milliseconds, "\(write)")
            let words = cluster.run(["explain", far.at("file")])
            #expect(words.output.contains("wait for another region") || words.output.contains("waits for another region"), "\(words)")
            #expect(words.output.contains(" ms  link to a, 1 round trip\n"), "\(words)")

            // By a link, and by a name that nobody has asked for.
            #expect(LiveMount.shell("mkdir d && ln -s ../file d/link", in: far.path).status == 0)
            #expect(cluster.run(["explain", far.at("d/link")]).output.contains(" ms  create by "), "\(words)")
            #expect(cluster.run(["explain", far.at("d/none/file")]).output.contains("no recent requests recorded"))

            // It is written behind the requests, and whole when the mount has ended.
            #expect(far.unmount().status == 0)
            let lines = try String(contentsOfFile: log, encoding: .utf8).split(separator: "\n").map { $0.components(separatedBy: "\t") }
            #expect(lines.allSatisfy { $0.count == 8 })
            #expect(lines.contains { $0[3] == "create" && $0[4] == "/odd\\x09name" }, "\(lines)")
            #expect(lines.contains { $0[3] == "write" && $0[4] == "/file" && $0[5] == "12" && $0[7] == "0" }, "\(lines)")

            for words in [["mount", "stats"], ["mount", "profile"], ["explain"]] {
                let elsewhere = cluster.run(words + [cluster.folder.path])
                #expect(elsewhere.status == 1 && elsewhere.errors.contains("it is not in an Atoll mount"), "\(elsewhere)")
            }
        }

        /// A listing brings attributes along, behind its first page too: from another region programs wait for directories, not for files.
        @Test func aWalkAsksForNoFile() throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let near = try LiveMount(cluster, "nfs/share", at: "near", ["--region", "a"])
            defer { near.end() }
            // The kernel takes some 25 entries at once.
            let script = "for d in 1 2 3; do mkdir d$d && for f in $(seq 60); do echo $f > d$d/f$f || exit 1; done; done"
            #expect(LiveMount.shell(script, in: near.path).status == 0)
            func walk(_ name: String) throws -> (totals: Totals, isDisturbed: Bool) {
                let far = try LiveMount(cluster, "nfs/share", at: name, ["--region", "b", "--attribute-cache", "60"])
                defer { far.end() }
                let before = try reclaimCounter()
                let walk = LiveMount.shell("find . -type f -printf '%s\\n' | sort | uniq -c | tr -s ' \\n' ' '", in: far.path)
                let isDisturbed = try reclaimCounter() != before
                #expect(walk.output == " 27 2 153 3 ", "\(walk)")
                return (try decoded(cluster.run(["mount", "stats", "--total", "--json", far.path]), as: Totals.self), isDisturbed)
            }
            // A kernel that is reclaiming memory drops names and attributes, and requests them again whatever the mount does.
            var (totals, isDisturbed) = try walk("far")
            for attempt in 1...20 where isDisturbed { (totals, isDisturbed) = try walk("far-\(attempt)") }
            #expect(totals.requests["lookup"] == nil, "\(totals)")
            #expect((1...12).contains(totals.requests.values.reduce(0) { $0 + $1.roundTrips }), "\(totals)")
        }

        /// Changes whenever the kernel shrinks its caches of names and inodes.
        private func reclaimCounter() throws -> Substring {
            try #require(LiveMount.shell("grep slabs_scanned /proc/vmstat").output.split(separator: " ").last)
        }
    }
}
