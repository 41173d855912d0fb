import Foundation
import Testing

extension Processes {
    /// Runs that share a mount path, locks on volumes, and commands that take a mount point.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct RunSafetyTests {
        @Test func writesNeverReachTheLocalDisk() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            try await runsShareAMissingPath(cluster)
            try await aProcessOutlivesItsRun(cluster)
            try await theMountPointIsRemoved(cluster)
            // The working directory is the mount point.
            let place = cluster.folder.appendingPathComponent("current")
            #expect(mkdir(place.path, 0o755) == 0)
            let words = ["run", "--data-dir", cluster.directory, "--mount", "volume/data:\(place.path)", "--", "touch", "relative"]
            let result = LocalCluster.run(words, in: place)
            #expect(result.status == 0, "\(result)")
            #expect(cluster.run(["volume", "ls", "data"]).output == "after\nrelative\n")
            // Entering the directory again keeps every variable.
            let line = "env a.b=1 '\(LocalCluster.program)' run --data-dir \(cluster.directory) --mount volume/data:\(place.path)"
            let variable = LiveMount.shell(line + " -- printenv a.b", in: place.path)
            #expect(variable.status == 0 && variable.output == "1\n", "\(variable)")
        }

        @Test(.enabled(if: LiveMount.has("sqlite3"), "needs sqlite3")) func locksAndCommandsOnAMountedVolume() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let place = cluster.folder.path + "/place"
            func run(_ line: String, suffix: String = "", options: [String] = []) -> CommandResult {
                let head: [String] = ["run", "--mount", "volume/data:\(place)\(suffix)"]
                return cluster.run(head + options + ["--", "/bin/sh", "-c", "cd \(place) || exit; \(line)"])
            }
            let script = """
                sqlite3 db 'create table t(x)'
                for n in 1 2 3 4; do sqlite3 -cmd '.timeout 60000' db "insert into t values ($n)" & done; wait
                sqlite3 db 'select sum(x) from t'
                flock db flock -n db true || echo held
                flock -w 60 db echo free
                env -u ATOLL_CLUSTER -u ATOLL_RUN '\(LocalCluster.program)' volume commit \(place) >/dev/null && echo committed
                """
            let written = run(script)
            #expect(written.status == 0 && written.output == "10\nheld\nfree\ncommitted\n", "\(written)")
            #expect(written.errors.components(separatedBy: "not between hosts").count == 2, "\(written)")
            let read = run("flock -s db sqlite3 db 'select sum(x) from t'", suffix: ":ro")
            #expect(read.status == 0 && read.output == "10\n", "\(read)")
            let refused = run("flock db true", options: ["--refuse-locks"])
            #expect(refused.status != 0 && refused.errors.contains("Operation not supported"), "\(refused)")

            let mount = try LiveMount(cluster, "volume/data", at: "background")
            defer { mount.end() }
            #expect(LiveMount.shell("flock db true", in: mount.path).status == 0)
            let status = "'\(LocalCluster.program)' volume status \(mount.path)"
            let outside = LiveMount.shell("env -u ATOLL_CLUSTER \(status)", in: "/")
            #expect(outside.status == 0, "\(outside)")
            let inside = run(status)
            #expect(inside.status == 0, "\(inside)")
            let unmounted = mount.unmount()
            #expect(unmounted.status == 0 && unmounted.errors.contains("not between hosts"), "\(unmounted)")
        }

        /// A shell command that waits until `signal` creates this file, or the cluster's folder is gone.
        private func waitFor(_ name: String, _ cluster: LocalCluster) -> String {
            "while test -d \(cluster.folder.path) && ! test -e \(cluster.folder.path)/\(name); do sleep 0.05; done"
        }

        private func signal(_ name: String, _ cluster: LocalCluster) throws {
            try Data().write(to: cluster.folder.appendingPathComponent(name))
        }

        private func start(_ line: String, at place: String, _ cluster: LocalCluster) async throws -> RunningCommand {
            let words = ["run", "--mount", "volume/data:\(place)", "--", "/bin/sh", "-c", "echo ready; \(line)"]
            let command = try RunningCommand(words, cluster: cluster.directory, in: cluster.folder)
            try #require(await command.says("ready"), "\(command.output)")
            return command
        }

        private func runsShareAMissingPath(_ cluster: LocalCluster) async throws {
            let place = cluster.folder.path + "/missing/cache"
            let first = try await start(waitFor("first", cluster), at: place, cluster)
            let second = try await start("\(waitFor("second", cluster)); mkdir -p \(place); echo b > \(place)/after", at: place, cluster)
            try signal("first", cluster)
            #expect(await first.ends())
            try signal("second", cluster)
            #expect(await second.ends() && second.process.terminationStatus == 0, "\(second.output)")
            #expect(!FileManager.default.fileExists(atPath: place + "/after"))
        }

        private func aProcessOutlivesItsRun(_ cluster: LocalCluster) async throws {
            let place = cluster.folder.path + "/outlived"
            let line = "(\(waitFor("late", cluster)); mkdir -p \(place); touch \(place)/late; echo tried) & echo $PPID > run.pid"
            let command = try await start(line, at: place, cluster)
            // Foundation does not see the run end while a descendant holds its descriptors.
            let ended = "pid=$(cat run.pid) && test -n \"$pid\" && ! grep -qs '^State:.[^Z]' /proc/$pid/status"
            #expect(await LocalCluster.eventually { LiveMount.shell(ended, in: cluster.folder.path).status == 0 })
            try signal("late", cluster)
            #expect(await command.says("tried"), "\(command.output)")
            #expect(command.output.contains("Read-only file system"), "\(command.output)")
            #expect(!FileManager.default.fileExists(atPath: place + "/late"))
        }

        private func theMountPointIsRemoved(_ cluster: LocalCluster) async throws {
            let place = cluster.folder.path + "/removed"
            let command = try await start("(\(waitFor("never", cluster))) & wait", at: place, cluster)
            #expect(rmdir(place) == 0)
            #expect(await command.ends() && command.process.terminationStatus == 1, "\(command.output)")
            #expect(command.output.contains("removed or renamed from outside"), "\(command.output)")
        }
    }
}
