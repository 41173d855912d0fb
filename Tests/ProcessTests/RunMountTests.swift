import APIClient
import Foundation
import Primitives
import Testing

extension Processes {
    /// `atoll run --mount`: file systems at the paths that a program expects, which nobody else sees.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct RunMountTests {
        @Test func aProgramWithFileSystems() async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let (one, other) = (cluster.folder.path + "/new/one", cluster.folder.path + "/other")
            #expect(mkdir(other, 0o755) == 0)
            _ = FileManager.default.createFile(atPath: other + "/hidden", contents: nil)
            let mounts = ["--mount", "nfs/share:\(one)", "--mount", "volume/data:\(other)", "--region", "b"]
            func run(_ line: String, _ more: [String] = []) -> CommandResult {
                cluster.run(["run"] + mounts + more + ["--", "/bin/sh", "-c", line])
            }

            let app = cluster.run(["run", "job.py::main"])
            #expect(app.status == 2 && "\(app)".contains("python -m atoll run job.py::main"), "\(app)")

            let first = run("echo $ATOLL_APP; echo one > \(one)/x && echo two > \(other)/y && ls \(other) && exit 7", ["--app", "job"])
            #expect(first.status == 7 && first.output.hasPrefix("ap-") && first.output.hasSuffix("\ny\n"), "\(first)")
            // Nothing of it is left: no mount, no directory that was made for it, no app; a volume's changes are committed.
            #expect(LiveMount.shell("grep -c '\(cluster.folder.path)' /proc/mounts").output == "0\n")
            #expect(!FileManager.default.fileExists(atPath: cluster.folder.path + "/new"))
            #expect(FileManager.default.fileExists(atPath: other + "/hidden"))
            #expect(!cluster.run(["app", "list"]).output.contains("running"))
            #expect(cluster.run(["volume", "ls", "data", "--region", "a"]).output.contains("y"))
            let second = run("cat \(one)/x \(other)/y")
            #expect(second.status == 0 && second.output == "one\ntwo\n", "\(second)")
            let readOnly = cluster.run(["run", "--mount", "nfs/share:\(one):ro", "--", "/bin/sh", "-c", "cat \(one)/x; : > \(one)/z"])
            #expect(readOnly.status != 0 && readOnly.output == "one\n", "\(readOnly)")

            try await signals(cluster, other)
            try inheritance(cluster, other)
            try await whileItRuns(cluster, other)
            let refused: [([String], Int32, String)] = [
                (["--mount", "share:\(one)", "--", "true"], 2, "--mount"),
                (["--mount", "nfs/share:/tmp", "--", "true"], 2, "not allowed as a mount point"),
                (["--mount", "nfs/share:x", "--", "true"], 2, "absolute"),
                (["--mount", "nfs/none:\(one)", "--", "true"], 1, "there is no such"),
                (["--mount", "nfs/share:\(one)", "--", "no-such-program"], 1, "No such file"),
            ]
            for (words, status, says) in refused {
                let result = cluster.run(["run"] + words)
                #expect(result.status == status && result.errors.contains(says), "\(words): \(result)")
            }
        }

        /// As temporary files are: a program ends without a close of what it has removed, and the mount at once with it.
        @Test(.enabled(if: LiveMount.has("python3"))) func removedFilesLeaveNothing() async throws {
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let script = """
                import os
                open("kept", "w").close()
                for number in range(20):
                    file = os.open(f"t{number}", os.O_RDWR | os.O_CREAT | os.O_EXCL)
                    os.unlink(f"t{number}")
                    os.write(file, b"x" * 1000)
                """
            try Data(script.utf8).write(to: cluster.folder.appendingPathComponent("program.py"))
            let place = cluster.folder.path + "/place"
            for (source, list) in [("nfs/share", ["nfs", "ls", "share"]), ("volume/data", ["volume", "ls", "data"])] {
                let line = "cd \(place) && exec python3 \(cluster.folder.path)/program.py"
                let result = cluster.run(["run", "--mount", "\(source):\(place)", "--region", "b", "--", "/bin/sh", "-c", line])
                #expect(result.status == 0 && !result.errors.contains("no longer serves"), "\(source): \(result)")
                #expect(cluster.run(list).output == "kept\n", "\(source)")
            }
        }

        /// The program has its caller's descriptors, and ignores the signals that its caller has it ignore, and no others.
        private func inheritance(_ cluster: LocalCluster, _ place: String) throws {
            let given = cluster.folder.appendingPathComponent("given")
            try Data("handed on\n".utf8).write(to: given)
            let caller = "env --default-signal=PIPE --ignore-signal=HUP ATOLL_CLUSTER='\(cluster.directory)'"
            let program = "/bin/sh -c 'cat <&3; grep SigIgn /proc/self/status'"
            let result = LiveMount.shell(
                "\(caller) '\(LocalCluster.program)' run --mount 'volume/data:\(place)' -- \(program) 3<'\(given.path)'")
            #expect(result.status == 0 && result.output.contains("handed on\n"), "\(result)")
            let line = try #require(result.output.split(separator: "\n").first { $0.hasPrefix("SigIgn:") }, "\(result)")
            let ignored = try #require(UInt64(line.suffix(16), radix: 16))
            let (hangUp, brokenPipe) = (UInt64(1) << UInt64(SIGHUP - 1), UInt64(1) << UInt64(SIGPIPE - 1))
            #expect(ignored & (hangUp | brokenPipe) == hangUp, "\(line)")
        }

        /// Others see the directory as it was; what is ephemeral in the program's app goes with it.
        private func whileItRuns(_ cluster: LocalCluster, _ place: String) async throws {
            let line = "test -e \(place)/y && echo $ATOLL_APP ready; exec sleep 60"
            let program = try RunningCommand(
                ["run", "--mount", "volume/data:\(place)", "--app", "scratch", "--", "/bin/sh", "-c", line], cluster: cluster.directory,
                in: cluster.folder)
            try #require(await program.says("ready"), "\(program.output)")
            #expect(try FileManager.default.contentsOfDirectory(atPath: place) == ["hidden"])
            let app = program.output.split(whereSeparator: \.isWhitespace).compactMap { AppID(String($0)) }.first
            let client = cluster.client(cluster.nodes[0])
            let made = try? await client.createFilesystem(NewFilesystem(kind: .nfs, name: nil, mode: .ephemeral, owner: app))
            await client.shutdown()
            let id = try #require(made).id.description
            #expect(cluster.run(["nfs", "ls", id]).status == 0)
            program.signal(SIGTERM)
            #expect(await program.ends(within: 30))
            // Sooner than the app's lease would end.
            #expect(await LocalCluster.eventually(within: 15) { cluster.run(["nfs", "ls", id]).status == 1 })
        }

        /// Signals reach the program, and how it ends is how `atoll run` ends; what it had written is committed all the same.
        private func signals(_ cluster: LocalCluster, _ place: String) async throws {
            let script = "trap 'echo last > \(place)/last; exit 3' TERM; echo ready; while :; do sleep 0.1; done"
            let trapping = try RunningCommand(
                ["run", "--mount", "volume/data:\(place)", "--", "/bin/sh", "-c", script], cluster: cluster.directory, in: cluster.folder)
            #expect(await trapping.says("ready"), "\(trapping.output)")
            trapping.signal(SIGTERM)
            #expect(await trapping.ends(within: 30) && trapping.process.terminationStatus == 3, "\(trapping.output)")
            #expect(cluster.run(["volume", "ls", "data"]).output.contains("last"))
            let plain = try RunningCommand(
                ["run", "--mount", "volume/data:\(place)", "--", "/bin/sh", "-c", "echo ready; exec sleep 60"], cluster: cluster.directory,
                in: cluster.folder)
            #expect(await plain.says("ready"), "\(plain.output)")
            plain.signal(SIGHUP)
            #expect(await plain.ends(within: 30), "\(plain.output)")
            #expect(plain.process.terminationReason == .uncaughtSignal && plain.process.terminationStatus == SIGHUP)
        }
    }
}
