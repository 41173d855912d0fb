import CLinux
import Foundation
import Testing

@testable import AtollClient

extension Processes {
    /// What a volume has staged when the node under its mount is killed: it is staged again, or its loss is told.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountJournalTests {
        private func withMount(_ options: [String], _ body: (LiveMount) async throws -> Void) async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let mount = try LiveMount(cluster, "volume/data", at: "v", options)
            defer { mount.end() }
            try await body(mount)
        }

        private func loseSession(_ mount: LiveMount) throws {
            for verb in ["kill", "restart"] { try #require(mount.cluster.run(["fault", verb, mount.cluster.nodes[0].name]).status == 0) }
        }

        private func published(_ mount: LiveMount) -> String { mount.cluster.run(["volume", "ls", "data"]).output }

        private static let large = "seq 30000000 | head -c \(SessionJournal.memoryLimit + 40 << 20)"

        @Test(.long) func moreThanMemoryHolds() async throws {
            try await withMount(["--commit-every", "0"]) { mount in
                #expect(LiveMount.shell("\(Self.large) > model", in: mount.path).status == 0)
                try loseSession(mount)
                let synced = LiveMount.shell("sync .", in: mount.path)
                #expect(synced.status == 0, "\(synced) \(mount.log)")
                let other = try LiveMount(mount.cluster, "volume/data", at: "other")
                defer { other.end() }
                let compared = LiveMount.shell("\(Self.large) | cmp - model", in: other.path)
                #expect(compared.status == 0, "\(compared)")
            }
        }

        /// Neither what was published nor what was dropped is staged again; what came right behind is.
        @Test func afterVerbsOnTheMountPoint() async throws {
            try await withMount(["--commit-every", "0"]) { mount in
                let file = open(mount.at("one"), O_WRONLY | O_CREAT | O_CLOEXEC, 0o644)
                #expect(write(file, "1", 1) == 1)
                #expect(mount.cluster.run(["volume", "commit", mount.path]).status == 0)
                #expect(mount.cluster.run(["volume", "get", "data", "/one", "-"]).output == "1")
                close(file)
                try mount.write("dropped", "0")
                #expect(mount.cluster.run(["volume", "reload", mount.path, "--discard"]).status == 0)
                try mount.write("two", "2")
                try loseSession(mount)
                let committed = mount.cluster.run(["volume", "commit", mount.path])
                #expect(committed.status == 0, "\(committed) \(mount.log)")
                #expect(published(mount) == "one\ntwo\n")
                #expect(!mount.cluster.run(["volume", "conflicts", "data"]).output.contains("/one"))
            }
        }

        /// As tar leaves a directory, whenever commits come between (`check mount --faults`, seed 1607).
        @Test func aDirectoryKeepsTheTimeThatWasSet() async throws {
            try await withMount(["--commit-every", "1", "--attribute-cache", "0"]) { mount in
                func time(after line: String) -> String { LiveMount.shell("\(line) && stat -c %Y d", in: mount.path).output }
                #expect(time(after: "mkdir d && sync . && touch d/closed && touch -d @500 d && sync .") == "500\n")
                let file = open(mount.at("d/open"), O_WRONLY | O_CREAT | O_CLOEXEC, 0o644)
                #expect(time(after: "touch -d @400 d && touch mark") == "400\n")
                #expect(await LocalCluster.eventually { published(mount).contains("mark") })
                #expect(time(after: "touch later") == "400\n")
                try loseSession(mount)
                #expect(time(after: "test -e d/open") == "400\n")
                close(file)
                #expect(time(after: "sync .") == "400\n")
            }
        }

        /// Changes fail until a commit has reported the loss, so nothing is built on the state that was lost.
        @Test func aLossIsTold() async throws {
            try await withMount(["--commit-every", "0", "--spool-size", "0"]) { mount in
                let tellers = [{ LiveMount.shell("sync .", in: mount.path) }, { mount.cluster.run(["volume", "commit", mount.path]) }]
                for (round, commit) in tellers.enumerated() {
                    let length = SessionJournal.memoryLimit + 1 << 20
                    #expect(LiveMount.shell("head -c \(length) /dev/zero >> model", in: mount.path).status == 0)
                    try loseSession(mount)
                    #expect(LiveMount.shell("echo text > refused", in: mount.path).status != 0, "\(mount.log)")
                    let told = commit()
                    #expect(told.status == 1 && (told.output.contains("Input/output") || told.errors.contains("were lost")), "\(told)")
                    try mount.write("later-\(round)", "text")
                    #expect(commit().status == 0)
                    #expect(published(mount) == (0...round).map { "later-\($0)\n" }.joined())
                }
            }
        }
    }
}
