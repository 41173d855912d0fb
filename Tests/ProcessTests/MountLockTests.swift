import CLinux
import Foundation
import Testing

extension Processes {
    /// Two hosts that take turns by locks, on files that stay open.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountLockTests {
        private func withTwoHosts(_ body: ([LiveMount]) async throws -> Void) async throws {
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let mounts = try ["a", "b"].map { try LiveMount(cluster, "nfs/share", at: "in-\($0)", ["--region", $0]) }
            defer { for mount in mounts { mount.end() } }
            try await body(mounts)
        }

        /// Opened by each of them, once it is there for all.
        private func open(_ name: String, _ mounts: [LiveMount], _ flags: Int32, _ content: String = "") throws -> [Int32] {
            try mounts[0].write(name, content)
            let files = mounts.map { Glibc.open($0.at(name), flags) }
            try #require(files.allSatisfy { $0 >= 0 })
            return files
        }

        /// As services share a log.
        @Test func appendsUnderALock() async throws {
            try await withTwoHosts { mounts in
                for kind in ["flock", "fcntl"] {
                    let files = try open(kind, mounts, O_RDWR | O_APPEND)
                    var expected = ""
                    for turn in 0..<8 {
                        let (file, line) = (files[turn % 2], "\(turn) of \(kind)\n")
                        #expect(lock(file, kind, F_WRLCK) == 0)
                        #expect(write(file, line, line.utf8.count) == line.utf8.count)
                        #expect(lock(file, kind, F_UNLCK) == 0)
                        expected += line
                    }
                    for file in files { close(file) }
                    for mount in mounts { #expect(mount.text(kind) == expected) }
                }
            }
        }

        /// A counter in memory that is mapped, without msync(2).
        @Test func mappingsUnderALock() async throws {
            try await withTwoHosts { mounts in
                let files = try open("counter", mounts, O_RDWR, String(repeating: "\0", count: 8_192))
                let maps = try files.map { try #require(mmap(nil, 8_192, PROT_READ | PROT_WRITE, MAP_SHARED, $0, 0)) }
                try #require(maps.allSatisfy { $0 != MAP_FAILED })
                for kind in ["flock", "fcntl"] {
                    for turn in 0..<12 {
                        #expect(lock(files[turn % 2], kind, F_WRLCK) == 0)
                        let counter = maps[turn % 2].assumingMemoryBound(to: UInt32.self)
                        counter.pointee += 1
                        #expect(lock(files[turn % 2], kind, F_UNLCK) == 0)
                    }
                }
                for (file, map) in zip(files, maps) {
                    #expect(lock(file, "flock", F_WRLCK) == 0)
                    #expect(map.load(as: UInt32.self) == 24)
                    #expect(lock(file, "flock", F_UNLCK) == 0)
                    munmap(map, 8_192)
                    close(file)
                }
            }
        }

        /// As alarm(2) sends them. Python's own functions would ask again.
        @Test(.enabled(if: LiveMount.has("python3"), "needs python3")) func signals() async throws {
            let program = """
                import ctypes, errno, os, signal, sys
                libc = ctypes.CDLL(None, use_errno=True)
                (exclusive, at_once, unlock) = (2, 4, 8)
                here, there = [os.open(folder + "/lock", os.O_RDWR | os.O_CREAT) for folder in sys.argv[1:]]
                signal.signal(signal.SIGALRM, lambda *_: None)
                for turn in range(40):
                    signal.setitimer(signal.ITIMER_REAL, 0.001 + turn % 10 / 1000, 0.002)
                    locked = libc.flock(here, exclusive)
                    unlocked = libc.flock(here, unlock)
                    signal.setitimer(signal.ITIMER_REAL, 0)
                    assert (locked, unlocked) == (0, 0), (turn, locked, unlocked)
                    assert libc.flock(there, exclusive | at_once) == 0, turn
                    assert libc.flock(there, unlock) == 0
                assert libc.flock(there, exclusive) == 0
                signal.setitimer(signal.ITIMER_REAL, 0.1)
                assert libc.flock(here, exclusive) == -1 and ctypes.get_errno() == errno.EINTR
                assert libc.flock(there, unlock) == 0
                print("done")
                """
            try await withTwoHosts { mounts in
                let file = mounts[0].cluster.folder.appendingPathComponent("signals.py")
                try Data(program.utf8).write(to: file)
                let result = LiveMount.shell("python3 '\(file.path)' '\(mounts[0].path)' '\(mounts[1].path)'")
                #expect(result.output == "done\n", "\(result)")
            }
        }

        /// The next mount at the same place has it at once, also what SQLite has in WAL mode. By itself the node ends the session after 60 s.
        @Test(arguments: [false, true]) func locksOfAKilledMount(isUnmounted: Bool) async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let first = try LiveMount(cluster, "nfs/share", at: "in")
            defer { first.end() }
            let names = ["lock", "data.db-shm"]
            let files = names.map { Glibc.open(first.at($0), O_RDWR | O_CREAT, 0o644) }
            try #require(files.allSatisfy { $0 >= 0 })
            #expect(lock(files[0], "flock", F_WRLCK) == 0)
            kill(try #require(first.process), SIGKILL)
            let isStale = await LocalCluster.eventually(within: 10) { access(first.path, F_OK) != 0 && errno == ENOTCONN }
            try #require(isStale)
            for file in files { close(file) }
            if isUnmounted { #expect(first.unmount().status == 0) }

            let second = try LiveMount(cluster, "nfs/share", at: "in")
            defer { second.end() }
            for name in names {
                let isFree = await LocalCluster.eventually(within: 20) {
                    let file = Glibc.open(second.at(name), O_RDWR)
                    defer { close(file) }
                    // Whoever may open the second one for writing has it: flock(2) is refused there, beside the mount's own lock.
                    return file >= 0 && (name.hasSuffix("-shm") || flock(file, LOCK_EX | LOCK_NB) == 0)
                }
                #expect(isFree, "\(name)")
            }
            #expect(second.unmount().status == 0)
        }

        private func lock(_ file: Int32, _ kind: String, _ type: Int32) -> Int32 {
            if kind == "flock" { return flock(file, type == F_UNLCK ? LOCK_UN : LOCK_EX) }
            var range = Glibc.flock()
            (range.l_type, range.l_whence) = (Int16(type), Int16(SEEK_SET))
            return fcntl(file, F_SETLKW, &range)
        }
    }
}
