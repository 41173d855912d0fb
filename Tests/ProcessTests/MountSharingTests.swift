import CLinux
import Foundation
import Testing

extension Processes {
    /// One file system, mounted twice: each mount has a kernel's view of its own, as on two hosts.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountSharingTests {
        @Test(.long) func logsOfTwoHosts() async throws {
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let here = try LiveMount(cluster, "nfs/share", at: "here", ["--region", "a"])
            defer { here.end() }
            let there = try LiveMount(cluster, "nfs/share", at: "there", ["--region", "b"])
            defer { there.end() }
            try appends(here, there)
            try await staysOpen(here, there)
        }

        /// SQLite in rollback mode: two hosts insert at the same moment, each row by a process of its own.
        @Test(.long) func oneDatabaseOfTwoHosts() async throws {
            guard LiveMount.has("sqlite3") else { return print("sqlite3 is not here: a database of two hosts is not tried") }
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let mounts = try ["a", "b"].map { try LiveMount(cluster, "nfs/share", at: "in-\($0)", ["--region", $0]) }
            defer { for mount in mounts { mount.end() } }
            #expect(LiveMount.shell("sqlite3 shared.db 'create table t(x)'", in: mounts[0].path).status == 0)
            let rows = "for n in $(seq 25); do sqlite3 -cmd '.timeout 60000' shared.db 'insert into t values (1)' || exit 1; done"
            await withTaskGroup(of: CommandResult.self) { group in
                for folder in mounts.map(\.path) { group.addTask { LiveMount.shell(rows, in: folder, within: 300) } }
                for await result in group { #expect(result.status == 0, "\(result.output)") }
            }
            for mount in mounts {
                let found = LiveMount.shell("sqlite3 shared.db 'select sum(x) from t; pragma integrity_check'", in: mount.path)
                #expect(found.output == "50\nok\n", "\(found)")
                // No journal is left, and none under a name that it had while it was open.
                #expect(LiveMount.shell("ls -A", in: mount.path).output == "shared.db\n")
            }
        }

        /// SQLite in WAL mode shares memory, which two hosts do not have: the second one is told, and the programs of the first go on.
        @Test(.enabled(if: LiveMount.has("sqlite3"), "needs sqlite3")) func aDatabaseWithSharedMemory() async throws {
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let here = try LiveMount(cluster, "nfs/share", at: "here", ["--region", "a"])
            defer { here.end() }
            let there = try LiveMount(cluster, "nfs/share", at: "there", ["--region", "b"])
            defer { there.end() }
            // One program reads for as long as its input lasts.
            let found = LiveMount.shell(
                """
                sqlite3 here/data.db 'pragma journal_mode=wal; create table t(x); insert into t values (1)'
                mkfifo words
                sqlite3 here/data.db < words > read &
                exec 3> words
                echo 'begin; select sum(x) from t;' >&3
                until test -s read; do sleep 0.05; done
                sqlite3 there/data.db 'select sum(x) from t' 2>&1 | grep -o 'unable to open database file'
                sqlite3 here/data.db 'insert into t values (2); select sum(x) from t'
                tar -cf copy.tar --exclude='*-shm' there && echo copied
                exec 3>&-
                wait
                sqlite3 there/data.db 'insert into t values (3); select sum(x) from t; pragma integrity_check'
                sqlite3 here/data.db 'select sum(x) from t'
                """, in: cluster.folder.path, within: 120)
            #expect(found.output == "wal\nunable to open database file\n3\ncopied\n6\nok\n6\n", "\(found)")
        }

        /// The kernel asks once for what a snapshot has and has not, and anew after a reload.
        @Test func versionsOfAVolume() async throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let writer = try LiveMount(cluster, "volume/data", at: "writer", ["--commit-every", "0"])
            defer { writer.end() }
            for name in ["file", "gone", "replaced"] { try writer.write(name, "old") }
            #expect(LiveMount.shell("sync '\(writer.path)'").status == 0)
            let log = cluster.folder.appendingPathComponent("requests").path
            let reader = try LiveMount(cluster, "volume/data", at: "reader", ["--attribute-cache", "600", "--access-log", log])
            defer { reader.end() }
            for _ in 0..<20 { #expect(access(reader.at("missing"), F_OK) == -1 && errno == ENOENT) }
            var status = stat()
            for name in ["file", "gone", "replaced"] { #expect(lstat(reader.at(name), &status) == 0) }

            try writer.write("missing", "here")
            try writer.write("file", "new and longer")
            #expect(unlink(writer.at("gone")) == 0)
            // As editors save.
            try writer.write("new", "another")
            #expect(rename(writer.at("new"), writer.at("replaced")) == 0)
            #expect(LiveMount.shell("sync '\(writer.path)'").status == 0)
            #expect(access(reader.at("missing"), F_OK) == -1)
            let reloaded = cluster.run(["volume", "reload", reader.path])
            #expect(reloaded.status == 0, "\(reloaded)")
            #expect(reader.text("missing") == "here")
            #expect(lstat(reader.at("file"), &status) == 0 && status.st_size == 14)
            #expect(lstat(reader.at("replaced"), &status) == 0 && status.st_size == 7 && reader.text("replaced") == "another")
            #expect(lstat(reader.at("gone"), &status) == -1 && errno == ENOENT)
            #expect(reader.unmount().status == 0)
            // Once before the reload, and once or twice after it.
            let lines = ((try? String(contentsOfFile: log, encoding: .utf8)) ?? "").split(separator: "\n")
            #expect((2...3).contains(lines.filter { $0.contains("\tlookup\t/missing\t") }.count), "\(lines)")
        }

        /// A service writes its log and never closes it.
        private func staysOpen(_ here: LiveMount, _ there: LiveMount) async throws {
            let log = open(here.at("service"), O_WRONLY | O_CREAT | O_APPEND, 0o644)
            defer { close(log) }
            for line in ["one\n", "one\ntwo\n"] {
                #expect(write(log, Array(line.utf8.suffix(4)), 4) == 4)
                let isSeen = await LocalCluster.eventually(within: 40) { there.text("service") == line }
                #expect(isSeen, "\(there.text("service") ?? "nothing")")
            }
        }

        /// By turns, and without looking at the file between: a shell appends by O_APPEND alone, so the kernel knows only the size that it
        /// was told up to 3 s ago. Through /dev/fd no name is looked up either.
        private func appends(_ here: LiveMount, _ there: LiveMount) throws {
            var expected = ""
            for turn in 0..<12 {
                let mount = turn % 2 == 0 ? here : there
                // Longer than a page now and then.
                let line = "\(turn) " + String(repeating: "x", count: turn % 5 == 4 ? 9_000 : 10)
                let target = turn % 4 == 3 ? "exec 5<log; echo \(line) >> /dev/fd/5" : "echo \(line) >> log"
                let result = LiveMount.shell(target, in: mount.path)
                #expect(result.status == 0, "\(result.output)")
                expected += line + "\n"
            }
            #expect(here.text("log") == expected)
            #expect(there.text("log") == expected)
            // Cut off by one, as logs are rotated: the other leaves no hole.
            #expect(LiveMount.shell(": > log", in: here.path).status == 0)
            #expect(LiveMount.shell("echo anew >> log", in: there.path).status == 0)
            #expect(here.text("log") == "anew\n" && there.text("log") == "anew\n")
        }
    }
}
