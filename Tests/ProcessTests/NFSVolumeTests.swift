import Foundation
import TestSupport
import Testing

extension Processes {
    /// Volumes through the kernel's NFS client.
    @Suite(.serialized, .enabled(if: KernelClient.obstacle.isEmpty, "no kernel client: \(KernelClient.obstacle)"))
    struct NFSVolumeTests {
        @Test(arguments: Tier.cases(["4.0", "4.2"], quick: 1)) func theNewestVersionAndAnOldOne(version: String) async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            func put(_ text: String, _ path: String) {
                let put = cluster.run(["volume", "put", "data", "-", path, "--force"], input: Data(text.utf8))
                #expect(put.status == 0, "\(put)")
            }
            let long = String(repeating: "first ", count: 300_000)
            put(long, "/d/f")
            let first = cluster.run(["volume", "history", "data", "--json"])
            let client = try KernelClient(cluster, servers: [cluster.nodes[0].nfs])
            let result = try await client.run(
                """
                mount_nfs \(version) 1 volumes/data /mnt/a; mount_nfs \(version) 1 volumes/data@1 /mnt/b
                [ "$(head -c 12 /mnt/a/d/f)" = "first first " ]; [ $(wc -c < /mnt/a/d/f) = \(long.utf8.count) ]; cmp /mnt/a/d/f /mnt/b/d/f
                refused touch /mnt/a/new 2>/dev/null; refused rm -f /mnt/a/d/f 2>/dev/null; refused touch /mnt/b/new 2>/dev/null
                exec 7</mnt/a/d/f; head -c 6 <&7 > /dev/null
                : > $SHARED/ready; await changed
                for n in $(seq 300); do [ "$(head -c 6 /mnt/a/d/f)" = second ] && break; sleep 0.1; done
                [ "$(cat /mnt/a/d/f)" = second ]; [ "$(cat /mnt/a/d/g)" = new ]
                [ "$(head -c 12 /mnt/b/d/f)" = "first first " ]; [ "$(ls /mnt/b/d)" = f ]; exec 7<&-
                umount /mnt/a; mount_nfs \(version) 1 "" /mnt/a; ls /mnt/a; ls /mnt/a/volumes
                """
            ) {
                #expect(await client.made("ready"))
                put("second", "/d/f")
                put("new", "/d/g")
                client.tell("changed")
            }
            #expect(result.status == 0, "\(result.output)\(result.errors)\(first)")
            #expect(result.output.hasSuffix("volumes\ndata\n"), "\(result.output)")
        }

        /// What a client writes is a version a moment later, in other regions too. The node is killed and comes back under it.
        @Test(arguments: Tier.cases(["4.2", "4.0"], quick: 1)) func whatIsWrittenIsPublished(version: String) async throws {
            let cluster = try LocalCluster(regions: ["a", "b", "c"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let client = try KernelClient(cluster, servers: [cluster.nodes[0].nfs])
            let result = try await client.run(
                """
                # Linux takes a name for missing for half a minute once it was, unless it is told not to.
                mount_nfs \(version) 1 volumes/data+rw /mnt/a; mount_nfs \(version) 1 volumes/data /mnt/b lookupcache=positive
                mkdir -p /mnt/a/d/e; echo one > /mnt/a/d/f; ln -s f /mnt/a/d/l; mv /mnt/a/d/e /mnt/a/d/g; chmod 640 /mnt/a/d/f
                head -c 5000000 /dev/urandom > /mnt/a/d/big; number=$(stat -c %i /mnt/a/d/f)
                exec 8<>/mnt/a/d/f; refused flock -n -x 8 2>/dev/null; exec 8>&-
                for n in $(seq 600); do cmp -s /mnt/a/d/big /mnt/b/d/big && break; sleep 0.1; done; cmp /mnt/a/d/big /mnt/b/d/big
                refused touch /mnt/b/new 2>/dev/null
                exec 7>/mnt/a/d/log; echo first >&7; rm /mnt/a/d/l; echo kept > /mnt/a/d/kept
                : > $SHARED/ready; await restarted
                echo second >&7; exec 7>&-; [ "$(cat /mnt/a/d/log)" = $'first\\nsecond' ]; [ "$(cat /mnt/a/d/kept)" = kept ]
                [ "$(cat /mnt/a/d/f)" = one ]; [ "$(stat -c %i /mnt/a/d/f)" = $number ]; echo two >> /mnt/a/d/f; ls /mnt/a/d
                """
            ) {
                #expect(await client.made("ready"))
                #expect(cluster.run(["fault", "kill", cluster.nodes[0].name]).status == 0)
                let restart = cluster.run(["fault", "restart", cluster.nodes[0].name])
                #expect(restart.status == 0, "\(restart.errors)")
                client.tell("restarted")
            }
            #expect(result.status == 0, "\(result.output)\(result.errors)")
            #expect(result.output.hasSuffix("big\nf\ng\nkept\nlog\n"), "\(result.output)")
            let isThere = await LocalCluster.eventually {
                cluster.run(["volume", "get", "data", "/d/f", "-", "--region", "b"]).output == "one\ntwo\n"
            }
            #expect(isThere)
            #expect(cluster.run(["volume", "get", "data", "/d/log", "-", "--region", "c"]).output == "first\nsecond\n")
            #expect(cluster.run(["volume", "history", "data"]).output.contains("changed over NFS"))
        }
    }

    /// The same without a kernel's client.
    @Suite(.serialized, .enabled(if: LiveMount.has("nfs-cp"), "the package libnfs-utils is missing"))
    struct NFSVolumeLibraryTests {
        /// The node is killed as soon as the client has its answer: what was acknowledged is published when it is back, client or not.
        @Test func whatWasAcknowledgedIsPublished() async throws {
            let cluster = try LocalCluster(regions: ["a", "b", "c"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let node = cluster.nodes[0]
            let port = try #require(node.nfs.split(separator: ":").last)
            let source = cluster.folder.appendingPathComponent("source").path
            // libnfs 4 can not write more at a time.
            let content = (0..<700).map { "\($0)\n" }.joined()
            try Data(content.utf8).write(to: URL(fileURLWithPath: source))
            let url = "nfs://127.0.0.1/volumes/data+rw/numbers?version=4&nfsport=\(port)&uid=0&gid=0"
            let copied = LiveMount.shell("nfs-cp '\(source)' '\(url)'")
            #expect(copied.status == 0, "\(copied.output)")
            #expect(cluster.run(["fault", "kill", node.name]).status == 0)
            let restart = cluster.run(["fault", "restart", node.name])
            #expect(restart.status == 0, "\(restart.errors)")
            let isThere = await LocalCluster.eventually {
                cluster.run(["volume", "get", "data", "/numbers", "-", "--region", "b"]).output == content
            }
            #expect(isThere, "\(cluster.run(["volume", "ls", "data", "--region", "b"]))")
        }
    }
}
