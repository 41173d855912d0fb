import CLinux
import Foundation
import Testing

extension Processes {
    /// What programs that are made for a file system of several hosts see on a volume instead: each host works on a version of its own, and has no
    /// lock that others respect (docs/guides/mounts.md).
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountVersionTests {
        private func sync(_ mount: LiveMount, _ location: SourceLocation = #_sourceLocation) {
            let result = LiveMount.shell("sync '\(mount.path)'")
            #expect(result.status == 0, "\(result)", sourceLocation: location)
        }

        private func reload(_ mount: LiveMount, _ location: SourceLocation = #_sourceLocation) {
            let result = mount.cluster.run(["volume", "reload", mount.path])
            #expect(result.status == 0, "\(result)", sourceLocation: location)
        }

        /// Many write files of their own on two hosts, and somebody on a third waits for them: he sees them after their commits, once he
        /// reloads, and all at once. On a network file system he sees each as it comes (`MountProgramTests`).
        @Test func episodes() async throws {
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let writers = try ["a", "b"].map {
                try LiveMount(cluster, "volume/data", at: "writer-\($0)", ["--region", $0, "--commit-every", "0"])
            }
            defer { for writer in writers { writer.end() } }
            let poller = try LiveMount(cluster, "volume/data", at: "poller", ["--region", "b"])
            defer { poller.end() }
            func seen(by mount: LiveMount) -> String { LiveMount.shell("cat episode-*.json 2>/dev/null", in: mount.path).output }

            for (writer, numbers) in zip(writers, ["1 2 3", "4 5 6"]) {
                // Who waits on the same host looks for a name that is missing, and has it as soon as it is there.
                let line = """
                    for n in \(numbers); do
                        (cat episode-$n.json 2>/dev/null
                        echo done $n > .new-$n && mv .new-$n episode-$n.json && cat episode-$n.json > /dev/null || echo $n is missing) &
                    done; wait
                    """
                let worked = LiveMount.shell(line, in: writer.path)
                #expect(worked.status == 0 && worked.output.isEmpty, "\(worked)")
            }
            #expect(seen(by: writers[0]) == "done 1\ndone 2\ndone 3\n" && seen(by: writers[1]) == "done 4\ndone 5\ndone 6\n")
            #expect(seen(by: poller) == "")
            for writer in writers { sync(writer) }
            #expect(seen(by: poller) == "")
            reload(poller)
            let all = (1...6).map { "done \($0)\n" }.joined()
            #expect(seen(by: poller) == all)
            reload(writers[0])
            #expect(seen(by: writers[0]) == all)
            // They did not meet.
            #expect(!cluster.run(["volume", "conflicts", "data"]).output.contains("episode"))
        }

        /// The old file and the old directory live on under other names, and the kernel was told to believe theirs for a minute.
        @Test func namesThatAreAnothersAfterAReload() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let writer = try LiveMount(cluster, "volume/data", at: "writer")
            defer { writer.end() }
            let reader = try LiveMount(cluster, "volume/data", at: "reader", ["--attribute-cache", "60"])
            defer { reader.end() }
            for (text, before) in [("old", "true"), ("new", "mv model model.old && mv run run.old")] {
                #expect(LiveMount.shell("\(before) && mkdir run && printf \(text) | tee model run/log", in: writer.path).status == 0)
                sync(writer)
                reload(reader)
                #expect(reader.text("model") == text && reader.text("run/log") == text)
            }
            #expect(reader.text("model.old") == "old" && reader.text("run.old/log") == "old")
        }

        /// Without locks SQLite does not touch a database. With those of `--local-locks` two hosts write the same one, and one of them loses: its
        /// version is kept beside.
        @Test func aDatabaseOfTwoHosts() async throws {
            guard LiveMount.has("sqlite3") else { return print("sqlite3 is not here: a database on a volume is not tried") }
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let mounts = try ["a", "b"].map {
                try LiveMount(cluster, "volume/data", at: "in-\($0)", ["--region", $0, "--commit-every", "0", "--local-locks"])
            }
            defer { for mount in mounts { mount.end() } }
            #expect(mounts[0].mounted.errors.contains("locks hold within this machine only"), "\(mounts[0].mounted)")
            func ask(_ mount: LiveMount, _ line: String, database: String = "shared.db") -> CommandResult {
                LiveMount.shell("sqlite3 '\(database)' '\(line)'", in: mount.path)
            }
            #expect(ask(mounts[0], "create table t(x); insert into t values (1)").status == 0)
            sync(mounts[0])
            reload(mounts[1])
            for (mount, row) in zip(mounts, [10, 100]) {
                #expect(ask(mount, "insert into t values (\(row)); select sum(x) from t").output == "\(row + 1)\n", "\(mount.path)")
            }
            for mount in mounts { sync(mount) }
            for mount in mounts {
                reload(mount)
                #expect(ask(mount, "select sum(x) from t; pragma integrity_check").output == "101\nok\n", "\(mount.path)")
            }
            let conflicts = cluster.run(["volume", "conflicts", "data"])
            #expect(conflicts.output.contains("shared.db"), "\(conflicts)")

            let strict = try LiveMount(cluster, "volume/data", at: "strict", ["--region", "a", "--commit-every", "0", "--refuse-locks"])
            defer { strict.end() }
            #expect(ask(strict, "insert into t values (1000)").status != 0)
            // Readers who say that nobody writes it need no lock.
            let read = ask(strict, "select sum(x) from t", database: "file:shared.db?immutable=1")
            #expect(read.output == "101\n", "\(read)")
        }
    }
}
