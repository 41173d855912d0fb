import Foundation
import Testing

extension Processes {
    /// Mounts that keep chunks on this machine's disk, with real nodes and a real kernel.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountCacheTests {
        private struct Told: Decodable {
            struct Counts: Decodable { let requests, operations: UInt64 }
            struct Chunks: Decodable { let limit, found, foundBytes, fetched, fetchedBytes, notKept, damaged: UInt64 }
            let requests: [String: Counts]
            let chunks: Chunks?
        }

        private func told(_ mount: LiveMount) throws -> Told {
            let result = mount.cluster.run(["mount", "stats", "--total", "--json", mount.path])
            try #require(result.status == 0, "\(result)")
            return try JSONDecoder().decode(Told.self, from: Data(result.output.utf8))
        }

        /// What its folder holds.
        private func files(_ folder: String) -> [(path: String, bytes: UInt64)] {
            let names = FileManager.default.enumerator(atPath: folder)?.compactMap { $0 as? String } ?? []
            return names.sorted().compactMap { name in
                var status = stat()
                guard lstat(folder + "/" + name, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
                return (folder + "/" + name, UInt64(status.st_size))
            }
        }

        /// Kept in the first mount, had by the next one though the first was killed, and never served damaged.
        @Test(arguments: ["nfs", "volume"]) func whatWasReadOutlivesItsMount(kind: String) async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            let create = kind == "nfs" ? ["nfs", "create", "data", "--primary", "a"] : ["volume", "create", "data"]
            #expect(cluster.run(create).status == 0)
            let content = LocalCluster.noise(12_000_000, seed: 7)
            #expect(cluster.run([kind, "put", "data", try cluster.write("local", content), "/f", "--region", "a"]).status == 0)
            let folder = cluster.folder.appendingPathComponent("cache").path
            let options = ["--region", kind == "nfs" ? "b" : "a", "--cache-dir", folder, "--cache-size", "1GiB"]

            let first = try LiveMount(cluster, "\(kind)/data", at: "one", options)
            defer { first.end() }
            #expect(FileManager.default.contents(atPath: first.at("f")) == Data(content))
            let cold = try #require(try told(first).chunks)
            #expect(cold.limit == 1 << 30 && cold.fetchedBytes == 12_000_000 && cold.notKept == 0)
            // It writes behind its readers.
            let isKept = await LocalCluster.eventually { files(folder).reduce(0) { $0 + $1.bytes } == 12_000_000 }
            #expect(isKept)
            kill(try #require(first.process), SIGKILL)
            let isGone = await LocalCluster.eventually { first.process == nil }
            #expect(isGone)

            let second = try LiveMount(cluster, "\(kind)/data", at: "two", options)
            defer { second.end() }
            // One page, far from the beginning.
            #expect(LiveMount.shell("dd if=f of=/dev/null bs=4096 skip=2000 count=1 status=none", in: second.path).status == 0)
            let explained = cluster.run(["explain", second.at("f")])
            #expect(explained.output.contains("from this machine's disk"), "\(explained)")
            #expect(FileManager.default.contents(atPath: second.at("f")) == Data(content))
            let warm = try told(second)
            #expect(warm.chunks?.fetched == 0 && (warm.chunks?.foundBytes ?? 0) >= 12_000_000, "\(warm)")
            // No node was asked for a byte of it.
            #expect((warm.requests["read"]?.operations ?? 0) + (warm.requests["readahead"]?.operations ?? 0) == 0, "\(warm)")
            #expect((warm.requests["read"]?.requests ?? 0) > 0)
            #expect(second.unmount().status == 0)

            for file in files(folder) {
                let handle = open(file.path, O_WRONLY)
                #expect(pwrite(handle, "damage", 6, off_t(file.bytes / 2)) == 6)
                close(handle)
            }
            let third = try LiveMount(cluster, "\(kind)/data", at: "three", options)
            defer { third.end() }
            #expect(FileManager.default.contents(atPath: third.at("f")) == Data(content))
            let mended = try told(third).chunks
            #expect(mended?.damaged == cold.fetched && mended?.fetched == cold.fetched, "\(String(describing: mended))")
            #expect(third.unmount().status == 0)
        }

        /// Its size is a bound, and a place that can not be used costs a warning.
        @Test func itIsBoundedAndNotNeeded() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let local = cluster.folder.appendingPathComponent("big").path
            #expect(LiveMount.shell("head -c 80000000 /dev/urandom > '\(local)'").status == 0)
            #expect(cluster.run(["volume", "put", "data", local, "/f"]).status == 0)
            let folder = cluster.folder.appendingPathComponent("cache").path
            let small = try LiveMount(cluster, "volume/data", at: "small", ["--cache-dir", folder, "--cache-size", "64MiB"])
            defer { small.end() }
            #expect(LiveMount.shell("cmp '\(local)' f", in: small.path).status == 0)
            #expect(small.unmount().status == 0)
            let kept = files(folder).reduce(0) { $0 + $1.bytes }
            #expect(kept <= 64 << 20 && kept > 16 << 20, "\(kept) bytes")

            // A file is no directory.
            let without = try LiveMount(cluster, "volume/data", at: "without", ["--cache-dir", local])
            defer { without.end() }
            #expect(without.mounted.errors.contains("warning: the disk cache is disabled"), "\(without.mounted)")
            #expect(LiveMount.shell("cmp '\(local)' f", in: without.path).status == 0)
            #expect(try told(without).chunks == nil)
            #expect(without.unmount().status == 0)
            let refused = cluster.run(["mount", "volume/data", without.path, "--cache-size", "5"])
            #expect(refused.status == 2 && refused.errors.contains("--cache-size takes 64MiB or more"), "\(refused)")
        }
    }
}
