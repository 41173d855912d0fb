import APIClient
import CLinux
import Foundation
import Primitives
import Testing

extension Processes {
    /// What programs are told by a mount that can not do what they ask, and that both go on afterwards.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountRefusalTests {
        private func noise(_ count: Int, _ seed: UInt64 = 1) -> [UInt8] { LocalCluster.noise(count, seed: seed) }

        /// The errno(3) of whatever failed when a file was to be written; 0 where it is there.
        private func store(_ path: String, _ bytes: [UInt8]) -> Int32 {
            let file = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0o644)
            guard file >= 0 else { return errno }
            guard put(file, bytes) else {
                let number = errno
                close(file)
                return number
            }
            return close(file) == 0 ? 0 : errno
        }

        /// At the file's place, however many calls that takes.
        private func put(_ file: Int32, _ bytes: [UInt8]) -> Bool {
            var done = 0
            while done < bytes.count {
                let count = bytes[done...].withUnsafeBytes { Glibc.write(file, $0.baseAddress, min($0.count, 128 << 10)) }
                guard count > 0 else { return false }
                done += count
            }
            return true
        }

        private func size(_ file: Int32) -> Int {
            var status = stat()
            return fstat(file, &status) == 0 ? Int(status.st_size) : -1
        }

        private func holds(_ path: String, _ bytes: [UInt8]) -> Bool { FileManager.default.contents(atPath: path) == Data(bytes) }

        // MARK: A quota

        private func withQuota(_ kind: FilesystemKind, _ body: (LocalCluster) async throws -> Void) async throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            let client = cluster.client(cluster.nodes[0])
            var new = NewFilesystem(kind: kind, name: "small", environment: cluster.environment)
            new.quotaBytes = 1 << 20
            _ = try await client.createFilesystem(new)
            await client.shutdown()
            try await body(cluster)
        }

        @Test(arguments: [FilesystemKind.nfs, .volume]) func aQuota(kind: FilesystemKind) async throws {
            try await withQuota(kind) { cluster in
                let mount = try LiveMount(cluster, "\(kind.word)/small", at: "m", kind == .volume ? ["--commit-every", "0"] : [])
                defer { mount.end() }
                let first = noise(300_000)
                #expect(store(mount.at("first"), first) == 0)
                #expect(store(mount.at("second"), noise(2_000_000)) == EDQUOT)
                var status = stat()
                #expect(lstat(mount.at("second"), &status) == 0 && status.st_size > 0 && status.st_size <= (1 << 20) - first.count)
                #expect(holds(mount.at("second"), Array(noise(2_000_000).prefix(status.st_size))))

                // A file that stays open has what was acknowledged, and can be written again once there is room.
                let file = open(mount.at("first"), O_RDWR | O_APPEND)
                #expect(!put(file, noise(2_000_000)) && errno == EDQUOT, "\(String(cString: strerror(errno)))")
                let kept = first + noise(2_000_000).prefix(size(file) - first.count)
                #expect(fsync(file) == 0 && holds(mount.at("first"), kept))
                #expect(unlink(mount.at("second")) == 0 && put(file, Array("more".utf8)) && fsync(file) == 0)
                #expect(holds(mount.at("first"), kept + Array("more".utf8)))

                // What is removed makes room.
                #expect(store(mount.at("third"), noise(900_000)) == EDQUOT)
                #expect(ftruncate(file, 0) == 0 && store(mount.at("third"), noise(900_000)) == 0)
                #expect(holds(mount.at("third"), noise(900_000)))
                close(file)
                let end = mount.unmount()
                #expect(end.status == 0, "\(end)")
                let copy = cluster.folder.path + "/third"
                #expect(cluster.run([kind.word, "get", "small", "/third", copy]).status == 0 && holds(copy, noise(900_000)))
            }
        }

        /// Each host has room in its own view of a volume, and both together have not: the second commit is refused until something goes.
        @Test func aVolumeThatOthersFill() async throws {
            try await withQuota(.volume) { cluster in
                let mounts = try ["one", "other"].map { try LiveMount(cluster, "volume/small", at: $0, ["--commit-every", "0"]) }
                defer { for mount in mounts { mount.end() } }
                for (seed, mount) in zip(1..., mounts) { #expect(store(mount.at("file-\(seed)"), noise(600_000, UInt64(seed))) == 0) }
                #expect(LiveMount.shell("sync '\(mounts[0].path)'").status == 0)
                let refused = LiveMount.shell("sync '\(mounts[1].path)'")
                #expect(refused.status != 0 && refused.output.lowercased().contains("quota"), "\(refused)")
                #expect(holds(mounts[1].at("file-2"), noise(600_000, 2)), "what is staged stays")
                #expect(unlink(mounts[1].at("file-2")) == 0 && store(mounts[1].at("small"), [1, 2, 3]) == 0)
                let synced = LiveMount.shell("sync '\(mounts[1].path)'")
                #expect(synced.status == 0, "\(synced)")
                #expect(cluster.run(["volume", "reload", mounts[1].path]).status == 0)
                #expect(holds(mounts[1].at("file-1"), noise(600_000, 1)))
            }
        }

        // MARK: A full disk

        @Test(.enabled(if: Tmpfs.isPossible, "needs root, to mount a small disk")) func aFullDisk() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            let disk = try cluster.moveToSmallDisk()
            defer {
                cluster.run(["down"])
                disk.unmount()
            }
            #expect(cluster.run(["nfs", "create", "share"]).status == 0 && cluster.run(["volume", "create", "data"]).status == 0)
            let bound = ["--on-unreachable", "fail", "--timeout", "5"]
            let share = try LiveMount(cluster, "nfs/share", at: "n", bound)
            defer { share.end() }
            let data = try LiveMount(cluster, "volume/data", at: "v", bound + ["--commit-every", "0"])
            defer { data.end() }
            let kept = noise(2 << 20)
            #expect(store(share.at("kept"), kept) == 0 && store(data.at("kept"), kept) == 0)
            let logs = [share, data].map { open($0.at("log"), O_RDWR | O_CREAT | O_APPEND, 0o644) }
            for log in logs { #expect(put(log, Array("one\n".utf8)) && fsync(log) == 0) }

            var refused: Int32 = 0
            for index in 0..<60 where refused == 0 { refused = store(share.at("f\(index)"), noise(2 << 20, UInt64(10 + index))) }
            #expect(refused == ENOSPC, "\(String(cString: strerror(refused)))")
            #expect(store(data.at("large"), noise(2 << 20, 99)) == ENOSPC)
            // The write itself is refused, and the file stays usable.
            for (mount, log) in zip([share, data], logs) {
                #expect(!put(log, noise(2 << 20, 98)) && errno == ENOSPC, "\(mount.path)")
                #expect(holds(mount.at("log"), Array("one\n".utf8) + noise(2 << 20, 98).prefix(size(log) - 4)), "\(mount.path)")
                #expect(ftruncate(log, 4) == 0 && put(log, Array("two\n".utf8)) && fsync(log) == 0, "\(mount.path)")
                #expect(mount.text("log") == "one\ntwo\n" && holds(mount.at("kept"), kept), "\(mount.path)")
            }

            // To the last byte: the log has no room either.
            let ballast = "\(cluster.directory)/nodes/\(cluster.nodes[0].name)/data/ballast"
            Tmpfs.fill(ballast)
            refused = 0
            for index in 0..<3_000 where refused == 0 { refused = store(share.at("s\(index)"), noise(2_000, UInt64(index))) }
            // The one that was under way waits for room until its time is over.
            #expect([ENOSPC, ETIMEDOUT].contains(refused), "\(String(cString: strerror(refused)))")
            #expect(store(share.at("after"), [1]) == ENOSPC && mkdir(share.at("directory"), 0o755) == -1 && errno == ENOSPC)
            #expect(holds(share.at("kept"), kept) && holds(data.at("kept"), kept))

            try? FileManager.default.removeItem(atPath: ballast)
            #expect(disk.resize(to: 256 << 20))
            for (mount, log) in zip([share, data], logs) {
                let works = await LocalCluster.eventually { store(mount.at("again"), kept) == 0 }
                #expect(works && holds(mount.at("again"), kept), "\(mount.path): \(mount.log)")
                #expect(put(log, Array("three\n".utf8)) && fsync(log) == 0 && mount.text("log") == "one\ntwo\nthree\n", "\(mount.path)")
                close(log)
                let end = mount.unmount()
                #expect(end.status == 0, "\(end)")
            }
            #expect(cluster.run(["volume", "get", "data", "/log", "-"]).output == "one\ntwo\nthree\n")
        }

        // MARK: Gone elsewhere

        /// A file that another host removes stays readable where it is open, and cannot be written.
        @Test func removedByAnotherHost() async throws {
            let cluster = try LocalCluster.shared(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let here = try LiveMount(cluster, "nfs/share", at: "here", ["--region", "a", "--attribute-cache", "0"])
            defer { here.end() }
            let there = try LiveMount(cluster, "nfs/share", at: "there", ["--region", "b"])
            defer { there.end() }
            try here.write("file", "text")
            #expect(mkdir(here.at("dir"), 0o755) == 0)
            let (reader, writer) = (open(here.at("file"), O_RDONLY), open(here.at("file"), O_WRONLY))
            let directory = open(here.at("dir"), O_RDONLY | O_DIRECTORY)
            #expect(unlink(there.at("file")) == 0 && rmdir(there.at("dir")) == 0)
            var buffer = [UInt8](repeating: 0, count: 8)
            #expect(size(reader) == 4, "\(String(cString: strerror(errno)))")
            #expect(pread(reader, &buffer, 8, 0) == 4 && buffer.starts(with: "text".utf8), "\(String(cString: strerror(errno)))")
            #expect(openat(directory, "new", O_CREAT | O_WRONLY, 0o644) == -1 && errno == ESTALE, "\(String(cString: strerror(errno)))")
            #expect(open(here.at("file"), O_RDONLY) == -1 && errno == ENOENT)
            try here.write("file", "another")
            #expect(there.text("file") == "another")
            #expect(pread(reader, &buffer, 8, 0) == 4 && buffer.starts(with: "text".utf8), "\(String(cString: strerror(errno)))")
            #expect(pwrite(writer, "lost", 4, 0) == 4 && fsync(writer) == -1 && errno == ESTALE, "\(String(cString: strerror(errno)))")
            // Acknowledged bytes are lost, so the file's reads fail too.
            #expect(pread(reader, &buffer, 8, 0) == -1 && errno == EIO)
            for file in [reader, writer, directory] { close(file) }
            try await readersOfAVolume(cluster)

            // A new file system of the same name is another one.
            #expect(cluster.run(["nfs", "delete", "share", "-y"]).status == 0)
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let isStale = await LocalCluster.eventually { access(here.at("file"), F_OK) == -1 && errno == ESTALE }
            #expect(isStale, "\(here.log)")
            let end = here.unmount()
            #expect(end.status == 0, "\(end)")
        }

        private func readersOfAVolume(_ cluster: LocalCluster) async throws {
            let reader = try LiveMount(cluster, "volume/data", at: "reader", ["--region", "a"])
            defer { reader.end() }
            let writer = try LiveMount(cluster, "volume/data", at: "writer", ["--region", "b", "--commit-every", "0"])
            defer { writer.end() }
            try writer.write("file", "text")
            #expect(LiveMount.shell("sync '\(writer.path)'").status == 0 && cluster.run(["volume", "reload", reader.path]).status == 0)
            let file = open(reader.at("file"), O_RDONLY)
            defer { close(file) }
            #expect(unlink(writer.at("file")) == 0)
            #expect(LiveMount.shell("sync '\(writer.path)'").status == 0 && cluster.run(["volume", "reload", reader.path]).status == 0)
            // The kernel believes the name for a second, since what it stood for is open.
            let isGone = await LocalCluster.eventually(within: 10) { access(reader.at("file"), F_OK) == -1 && errno == ENOENT }
            #expect(isGone)
            var buffer = [UInt8](repeating: 0, count: 8)
            #expect(size(file) == 4 && pread(file, &buffer, 8, 0) == 4 && buffer.prefix(4).elementsEqual("text".utf8))
        }
    }
}
