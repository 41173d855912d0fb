import APIClient
import Foundation
import Primitives
import Testing

extension Processes {
    /// `df` on a mount beside the figures of the disk under the node.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountSpaceTests {
        /// Bytes in all, used, and available.
        private func space(_ path: String) -> (size: Int, used: Int, free: Int) {
            var told = statvfs()
            guard statvfs(path, &told) == 0 else { return (-1, -1, -1) }
            let block = Int(told.f_frsize)
            return (Int(told.f_blocks) * block, Int(told.f_blocks - told.f_bfree) * block, Int(told.f_bavail) * block)
        }

        @Test(.long, .enabled(if: Tmpfs.isPossible, "needs root, to mount a small disk")) func whatTheDiskTakes() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            let disk = try cluster.moveToSmallDisk()
            defer {
                cluster.run(["down"])
                disk.unmount()
            }
            let client = cluster.client(cluster.nodes[0])
            for (kind, name, quota) in [(FilesystemKind.nfs, "share", 0), (.volume, "data", 0), (.nfs, "small", 1 << 20)] {
                var new = NewFilesystem(kind: kind, name: name)
                new.quotaBytes = UInt64(quota)
                _ = try await client.createFilesystem(new)
            }
            await client.shutdown()
            let mounts = try ["nfs/share", "volume/data", "nfs/small"].map { source in
                try LiveMount(cluster, source, at: String(source.split(separator: "/")[1]))
            }
            defer { for mount in mounts { mount.end() } }
            // As it was when the node began: the reserve of 64 MiB is no room.
            for mount in mounts { #expect((1...(48 << 20)).contains(space(mount.path).free), "\(mount.path) \(space(mount.path))") }
            let small = space(mounts[2].path)
            #expect(small.size == 1 << 20 && small.used == 0 && small.free == 1 << 20, "\(small)")

            let stored = 12 << 20
            let source = try cluster.write("noise", LocalCluster.noise(stored, seed: 1))
            let copied = LiveMount.shell("cp '\(source)' '\(mounts[0].at("file"))'")
            #expect(copied.status == 0, "\(copied.output)")
            #expect(space(mounts[0].path).used == stored)
            #expect(space(mounts[1].path).used == 0, "what others store is theirs")
            // The disk is measured every 30 s, and told in steps of 1/64.
            for mount in mounts.prefix(2) {
                let isTrue = await LocalCluster.eventually {
                    abs(space(mount.path).free - (space(disk.path).free - 64 << 20)) <= 1 << 20
                }
                let told = space(mount.path)
                #expect(isTrue, "\(mount.path) tells \(told), its disk \(space(disk.path))")
                #expect(told.size == told.used + told.free)
            }
            for mount in mounts { #expect(mount.unmount().status == 0) }
        }
    }
}
