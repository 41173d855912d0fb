import CLinux
import Foundation
import Synchronization
import Testing

extension Processes {
    /// Mounts in a region that the others do not hear.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountCutOffTests {
        /// Writing to a volume asks nobody: a commit that can not be made holds it up for a moment only.
        @Test func aVolumeIsWrittenOn() async throws {
            let cluster = try LocalCluster(regions: ["a", "b", "c"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let mount = try LiveMount(
                cluster, "volume/data", at: "v", ["--region", "b", "--commit-every", "1", "--on-unreachable", "block"])
            defer { mount.end() }
            #expect(cluster.run(["fault", "isolate", "b"]).status == 0)
            try mount.write("first", "1")
            // A commit was tried, and given up.
            #expect(await LocalCluster.eventually { mount.log.contains("waits: commit") }, "\(mount.log)")
            for name in ["second", "third", "fourth"] {
                let written = LiveMount.shell("echo \(name) > \(name)", in: mount.path, within: 15)
                #expect(written.status == 0, "\(name): \(written) \(mount.log)")
            }
            #expect(cluster.run(["fault", "heal"]).status == 0)
            let isPublished = await LocalCluster.eventually(within: 120) {
                cluster.run(["volume", "get", "data", "/fourth", "-", "--region", "a"]).output == "fourth\n"
            }
            #expect(isPublished, "\(mount.log)")
            #expect(cluster.run(["volume", "get", "data", "/first", "-", "--region", "a"]).output == "1")
            // What a commit that was given up had published counts as this mount's own.
            #expect(!cluster.run(["volume", "conflicts", "data", "--region", "a"]).output.contains("/"))
        }

        /// Whoever takes a mount away hears what that waits for, and how to give it up.
        @Test func anUnmountThatWaits() async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let mount = try LiveMount(cluster, "nfs/share", at: "n", ["--region", "b", "--on-unreachable", "block"])
            defer { mount.end() }
            // A program that is killed before it closes what it has written.
            let (writer, words) = (Process(), Pipe())
            writer.executableURL = URL(fileURLWithPath: "/bin/sh")
            writer.arguments = ["-c", "exec cat > n/file"]
            writer.currentDirectoryURL = cluster.folder
            writer.standardInput = words
            try writer.run()
            func has(_ request: String) async -> Bool {
                await LocalCluster.eventually { LocalCluster.run(["mount", "profile", mount.path], limit: 20).output.contains(request) }
            }
            #expect(await has("create"))
            #expect(cluster.run(["fault", "isolate", "a"]).status == 0)
            try words.fileHandleForWriting.write(contentsOf: Data("text\n".utf8))
            #expect(await has("write"))
            kill(writer.processIdentifier, SIGKILL)
            #expect(await LocalCluster.eventually { !writer.isRunning })
            let process = try #require((mount.record["owner"] as? [String: Any])?["pid"] as? Int)
            let unmount = try RunningCommand(["unmount", mount.path], cluster: cluster.directory, in: cluster.folder)
            let isTold = await unmount.says("`kill -9 \(process)` aborts the flush: the latest writes are lost", within: 20)
            #expect(isTold && unmount.process.isRunning, "\(unmount.output)")
            kill(pid_t(process), SIGKILL)
            #expect(await unmount.ends())
        }

        /// A container has a copy of the mount: its process does not hear that it is over, and has nothing left to lose.
        @Test func anUnmountThatOnlyTakesLonger() throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share"]).status == 0)
            let mount = try LiveMount(cluster, "nfs/share", at: "n")
            defer { mount.end() }
            try mount.write("file", "text")
            let (container, words) = (Process(), Pipe())
            container.executableURL = URL(fileURLWithPath: "/usr/bin/unshare")
            container.arguments = ["--mount", "--propagation", "private", "/bin/sh", "-c", "echo ready; exec sleep 60"]
            container.standardOutput = words
            try container.run()
            defer { container.terminate() }
            #expect(words.fileHandleForReading.availableData == Data("ready\n".utf8))
            let unmounted = mount.unmount()
            #expect(unmounted.status == 0 && unmounted.errors.isEmpty, "\(unmounted)")
            #expect(cluster.run(["nfs", "get", "share", "/file", "-"]).output == "text")
        }

        /// A thread that looks at a file.
        private final class Caller: Sendable {
            let thread = Mutex<pthread_t?>(nil)
            /// An errno(3), 0 where it was answered.
            let answer = Mutex<Int32?>(nil)
            /// It can be signalled until then.
            let end = DispatchSemaphore(value: 0)

            init(_ path: String) {
                _ = Foundation.signal(SIGUSR2) { _ in }
                Thread { [self] in
                    var signals = sigset_t()
                    sigemptyset(&signals)
                    sigaddset(&signals, SIGUSR2)
                    pthread_sigmask(SIG_UNBLOCK, &signals, nil)
                    thread.withLock { $0 = pthread_self() }
                    var status = stat()
                    let result = lstat(path, &status) == 0 ? 0 : errno
                    answer.withLock { $0 = result }
                    end.wait()
                }.start()
            }
        }

        /// None waits in the kernel for another's answer, where it could not be interrupted.
        @Test func namesOfOneDirectoryAreLookedUpTogether() async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let mount = try LiveMount(
                cluster, "nfs/share", at: "n", ["--region", "b", "--on-unreachable", "block", "--attribute-cache", "60"])
            defer { mount.end() }
            // The kernel knows the directory's permissions from here on.
            #expect(mount.text("missing") == nil)
            #expect(cluster.run(["fault", "isolate", "a"]).status == 0)
            let callers = (0..<8).map { Caller(mount.at("missing-\($0)")) }
            defer { for caller in callers { caller.end.signal() } }
            #expect(await LocalCluster.eventually(within: 20) { mount.statistics?.underWay == callers.count })
            #expect(cluster.run(["fault", "heal"]).status == 0)
            #expect(await LocalCluster.eventually { callers.allSatisfy { $0.answer.withLock { $0 } == ENOENT } })
        }

        /// The home region is away: programs that wait are not disturbed by their timers, and the mount goes on to tell of itself.
        @Test func aNetworkFileSystemIsWaitedFor() async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let mount = try LiveMount(
                cluster, "nfs/share", at: "n", ["--region", "b", "--on-unreachable", "block", "--attribute-cache", "0"])
            defer { mount.end() }
            try mount.write("file", "text")
            #expect(cluster.run(["fault", "isolate", "a"]).status == 0)
            for words in [
                ["mount", "stats", "--total", mount.at("file")], ["mount", "profile", mount.path], ["explain", mount.at("file")],
            ] {
                let told = LocalCluster.run(words, limit: 20)
                #expect(told.status == 0 && told.output.contains("create"), "\(told)")
            }
            let caller = Caller(mount.at("file"))
            defer { caller.end.signal() }
            let isInterrupted = await LocalCluster.eventually(within: 6) {
                if let thread = caller.thread.withLock({ $0 }) { pthread_kill(thread, SIGUSR2) }
                return caller.answer.withLock { $0 } != nil
            }
            #expect(!isInterrupted, "errno \(caller.answer.withLock { $0 } ?? 0)")
            #expect(cluster.run(["fault", "heal"]).status == 0)
            #expect(await LocalCluster.eventually { caller.answer.withLock { $0 } != nil })
            #expect(caller.answer.withLock { $0 } == 0)
        }
    }
}
