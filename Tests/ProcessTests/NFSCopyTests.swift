import APIClient
import Foundation
import Testing

extension Processes {
    /// The kernel's NFS client has its copies made by the server.
    @Suite(.serialized, .enabled(if: KernelClient.obstacle.isEmpty, "no kernel client: \(KernelClient.obstacle)"))
    struct NFSCopyTests {
        @Test(.long) func copiesMoveNoContent() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let client = try KernelClient(cluster, servers: [cluster.nodes[0].nfs])
            // `cp --reflink=always` clones or fails; `cat` of the same coreutils asks for a copy of ranges.
            let result = try await client.run(
                """
                mount_nfs 4.2 1 share /mnt/a; cd /mnt/a
                head -c 5000000 /dev/urandom > big; echo small > small
                cp --reflink=always big cloned; cp --reflink=always small cloned-small
                cmp big cloned; cmp small cloned-small; printf x | dd of=cloned bs=1 seek=70000 conv=notrunc status=none
                refused cmp -s big cloned; cmp -n 70000 big cloned
                python3 - <<'EOF'
                import os
                source, target = os.open("big", os.O_RDWR), os.open("ranges", os.O_RDWR | os.O_CREAT)
                os.pwrite(target, b"target", 0)
                assert os.copy_file_range(source, target, 3000001, 12345, 3) == 3000001
                small = os.open("small", os.O_RDONLY)
                assert os.copy_file_range(small, target, 6, 0, 2000000) == 6
                whole = os.pread(source, 5000000, 0)
                expected = bytearray(b"tar" + whole[12345:12345 + 3000001])
                expected[2000000:2000006] = b"small\\n"
                found = b""
                while len(found) < len(expected): found += os.pread(target, 1 << 20, len(found))
                assert found == bytes(expected)
                EOF
                cp --reflink=auto big copied; cmp big copied
                fallocate -l 1000000 room; [ "$(stat -c %s room)" = 1000000 ]; cmp -n 1000000 room /dev/zero
                """)
            #expect(result.status == 0, "\(result.output)\(result.errors)")
            let api = cluster.client(cluster.nodes[0])
            // They are told once a second.
            let areCounted = await LocalCluster.eventually {
                let metrics = try await api.metrics()
                func count(_ operation: String) -> Int {
                    let name = "atoll_nfs_operations_total{operation=\"\(operation)\"}"
                    let line = metrics.split(separator: "\n").first { $0.hasPrefix(name) }
                    return line.flatMap { Int($0.split(separator: " ").last!) } ?? 0
                }
                return count("clone") >= 3 && count("copy") >= 2
            }
            await api.shutdown()
            #expect(areCounted)
        }
    }
}
