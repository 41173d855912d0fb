import Foundation
import Primitives
import Testing

extension Processes {
    /// Copies through the kernel that move no content.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct RangeCopyMountTests {
        /// copy_file_range(2), which Glibc's module does not show.
        private typealias CopyFileRange =
            @convention(c) (Int32, UnsafeMutablePointer<off_t>, Int32, UnsafeMutablePointer<off_t>, Int, UInt32) -> Int
        private let copyFileRange = unsafeBitCast(dlsym(nil, "copy_file_range"), to: CopyFileRange.self)

        private func copy(_ source: Int32, _ from: Int, _ target: Int32, _ to: Int, _ count: Int) -> Int {
            var (from, to) = (off_t(from), off_t(to))
            return copyFileRange(source, &from, target, &to, count, 0)
        }

        @Test func filesOfBothKinds() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            for (source, point) in [("nfs/share", "n"), ("volume/data", "v")] {
                let mount = try LiveMount(cluster, source, at: point)
                defer { mount.end() }
                try ranges(mount)
                // What programs do with it, byte for byte.
                let line = """
                    set -e; cp --reflink=auto big copied; cmp big copied; cp --sparse=never big again; cmp big again
                    head -c 100 big > small; cat small big small > joined; head -c 100 joined | cmp - small; tail -c 100 joined | cmp - small
                    tail -c +101 joined | head -c 3000000 | cmp - big
                    """
                let result = LiveMount.shell(line, in: mount.path)
                #expect(result.status == 0, "\(source): \(result.output)")
                // The kernel could have read and written instead.
                let told = cluster.run(["mount", "stats", "--total", "--json", mount.path])
                #expect(told.status == 0 && told.output.contains("\"copy\""), "\(source): \(told)")
                #expect(mount.unmount().status == 0)
            }
        }

        private func ranges(_ mount: LiveMount) throws {
            let noise = [UInt8](LocalCluster.noise(3_000_000, seed: 5))
            try #require(FileManager.default.createFile(atPath: mount.at("big"), contents: Data(noise)))
            let (source, target) = (open(mount.at("big"), O_RDWR), open(mount.at("target"), O_RDWR | O_CREAT, 0o644))
            defer {
                close(source)
                close(target)
            }
            try #require(source >= 0 && target >= 0)
            // What is written and not flushed goes along, on both sides.
            #expect(pwrite(source, "HERE", 4, 1_000_000) == 4 && pwrite(target, "THERE", 5, 0) == 5)
            #expect(copy(source, 999_999, target, 3, 1_000_001) == 1_000_001)
            var expected = Array("THE".utf8) + noise[999_999..<2_000_000]
            expected.replaceSubrange(4..<8, with: Array("HERE".utf8))
            #expect(FileManager.default.contents(atPath: mount.at("target")) == Data(expected))
            #expect(copy(source, 2_999_990, target, 0, 100) == 10 && copy(source, 3_000_000, target, 0, 100) == 0)
            expected.replaceSubrange(0..<10, with: noise[2_999_990...])
            #expect(FileManager.default.contents(atPath: mount.at("target")) == Data(expected))
            #expect(copy(target, 0, target, 50, 100) == -1 && errno == EINVAL)
            #expect(pwrite(source, Array(noise[1_000_000..<1_000_004]), 4, 1_000_000) == 4)
        }
    }
}
