import APIClient
import Foundation
import TestSupport
import Testing

extension Processes {
    /// The kernel's own client with files that it may open and read without asking.
    @Suite(.serialized, .enabled(if: KernelClient.obstacle.isEmpty, "no kernel client: \(KernelClient.obstacle)"))
    struct NFSDelegationTests {
        /// What the server of a node has counted, by the names of its metrics; operations as of the last second.
        private func counted(_ cluster: LocalCluster, _ node: LocalCluster.Node, _ name: String) async throws -> Int {
            let client = cluster.client(node)
            let metrics = try await client.metrics()
            await client.shutdown()
            let line = metrics.split(separator: "\n").first { $0.hasPrefix(name + " ") }
            return line?.split(separator: " ").last.flatMap { Double($0) }.map { Int($0) } ?? 0
        }

        /// Counts the OPENs of what is mounted at `/mnt/a`.
        private let opens = """
            opens() {
                awk '/ mounted on /{here = ($5 == "/mnt/a")} here && $1 ~ /^OPEN(_NOATTR)?:$/{n += $2} END{print n + 0}' /proc/self/mountstats
            }
            """

        /// A client reads a file of another region's again and again, and asks nobody; a client of another node writes to it, and the first
        /// one reads that. Times are not looked at: what is asked of the server is counted.
        @Test(.long, arguments: ["4.2", "4.0", "4.1"]) func readsWithoutAsking(version: String) async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let (home, far) = (cluster.node(in: "a"), cluster.node(in: "b"))
            let client = try KernelClient(cluster, servers: [far.nfs, home.nfs])
            let rounds = Tier.value(quick: 20, long: 50)
            let direct = "dd if=/mnt/a/g of=/dev/null iflag=direct bs=4096 count=1 status=none"
            let (opens, calls) = ("atoll_nfs_operations_total{operation=\"open\"}", "atoll_nfs_calls_total")
            let result = try await client.run(
                """
                mount_nfs \(version) 1 share /mnt/a; mount_nfs \(version) 2 share /mnt/b
                echo first > /mnt/b/f; cp /mnt/b/f /mnt/b/g
                \(self.opens)
                # Until a file is read and nothing is asked for: not before it has been left alone for a moment.
                for _ in $(seq 300); do n=$(opens); cat /mnt/a/f > /dev/null; [ "$(opens)" = $n ] && break; sleep 0.1; done
                : > $SHARED/held; await counted
                for _ in $(seq \(rounds)); do [ "$(cat /mnt/a/f)" = first ]; done
                [ "$(opens)" = $n ]
                : > $SHARED/read; await compared
                # Who reads past its cache wants no delegation. 4.0 can not say so, and has none of what it opens for writing.
                for _ in $(seq \(rounds)); do \(version == "4.0" ? ": <> /mnt/a/g" : direct); done
                : > $SHARED/direct; await done
                echo second > /mnt/b/f; [ "$(cat /mnt/a/f)" = second ]
                echo third > /mnt/a/f; [ "$(cat /mnt/b/f)" = third ]
                rm /mnt/b/f; refused cat /mnt/a/f
                """
            ) {
                #expect(await client.made("held"))
                let listed = cluster.run(["nfs", "delegations", "share"])
                #expect(listed.output.contains("Linux NFSv\(version)") && listed.output.contains("\tb\t"), "\(listed)")
                let opened = try await counted(cluster, far, opens)
                let before = try await counted(cluster, far, calls)
                client.tell("counted")
                #expect(await client.made("read"))
                let with = try await counted(cluster, far, calls)
                client.tell("compared")
                #expect(await client.made("direct"))
                let without = try await counted(cluster, far, calls)
                let hasOpened = await LocalCluster.eventually { try await counted(cluster, far, opens) >= opened + rounds }
                #expect(hasOpened)
                measured("requests for \(rounds) times open, read, close of a delegated file", Double(with - before), "requests")
                measured("the same of another", Double(without - with), "requests")
                #expect(with - before < rounds && without - with >= 2 * rounds)
                client.tell("done")
            }
            #expect(result.status == 0, "\(result.output)\(result.errors)")
            #expect(try await counted(cluster, far, "atoll_nfs_delegations_recalled_total") >= 1)
            #expect(try await counted(cluster, far, "atoll_nfs_delegations_revoked_total") == 0)
        }

        /// A client writes to files of another region's again and again, and locks one, without opening them at its server. Who looks through
        /// another node, by NFS or through the API, finds what was written last, and the lock.
        @Test(.long) func writesWithoutAsking() async throws {
            let cluster = try LocalCluster(regions: ["a", "b"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share", "--primary", "a"]).status == 0)
            let (home, far) = (cluster.node(in: "a"), cluster.node(in: "b"))
            let client = try KernelClient(cluster, servers: [far.nfs, home.nfs])
            let rounds = Tier.value(quick: 20, long: 50)
            let result = try await client.run(
                """
                mount_nfs 4.2 1 share /mnt/a; mount_nfs 4.2 2 share /mnt/b
                \(opens)
                # Until a file is written to and nothing is opened.
                keep() { for _ in $(seq 300); do n=$(opens); echo x >> /mnt/a/$1; [ "$(opens)" = $n ] && return; sleep 0.1; done; false; }
                keep log; keep other; keep third
                : > $SHARED/held; await listed
                for i in $(seq \(rounds)); do echo $i >> /mnt/a/log; echo $i >> /mnt/a/other; done
                [ "$(opens)" = $n ]
                : > $SHARED/written; await read
                exec 8<>/mnt/a/log; flock -n -x 8; [ "$(opens)" = $n ]
                [ "$(tail -n 1 /mnt/b/log)" = \(rounds) ]; [ "$(stat -c %s /mnt/b/log)" = "$(stat -c %s /mnt/a/log)" ]
                exec 9<>/mnt/b/log; refused flock -n -x 9; flock -u 8; flock -w 60 -x 9
                # Who has a file open for writing is told of others' writes by locks alone (nfs(5), close-to-open).
                exec 8>&-
                echo there >> /mnt/b/log; [ "$(tail -n 1 /mnt/a/log)" = there ]
                rm /mnt/b/third; refused cat /mnt/a/third
                """
            ) {
                #expect(await client.made("held"))
                let listed = cluster.run(["nfs", "delegations", "share"])
                #expect(listed.output.contains("\twrite\tLinux NFSv4.2"), "\(listed)")
                client.tell("listed")
                #expect(await client.made("written"))
                let got = cluster.run(["nfs", "get", "share", "/other", "-"])
                #expect(got.output.hasSuffix("\n\(rounds)\n"), "\(got)")
                client.tell("read")
            }
            #expect(result.status == 0, "\(result.output)\(result.errors)")
            #expect(try await counted(cluster, far, "atoll_nfs_delegations_recalled_total") >= 3)
            #expect(try await counted(cluster, far, "atoll_nfs_delegations_revoked_total") == 0)
        }
    }
}
