import Testing

@testable import NodeRuntime

@Suite struct MemoryMeterTests {
    private static let machine = ["/proc/meminfo": "MemTotal:       1600 kB\nMemFree:  10 kB\nMemAvailable:   1000 kB\n"]

    @Test func nodesOnOneMachineShareItsFreeMemory() {
        let pools = MemoryMeter.pools { Self.machine[$0] }
        #expect(MemoryMeter.share(of: pools, neighbours: []) == 900 << 10)
        #expect(MemoryMeter.share(of: pools, neighbours: [[], ["/sys/fs/cgroup/other"]]) == 300 << 10)
        #expect(MemoryMeter.share(of: MemoryMeter.pools { _ in nil }, neighbours: []) == nil)
    }

    @Test(arguments: [true, false]) func aCgroupCountsItsOwnNodesAndNotItsPageCache(isV2: Bool) {
        let directory = isV2 ? "/sys/fs/cgroup/a" : "/sys/fs/cgroup/memory/a"
        var files = Self.machine
        files["/proc/self/cgroup"] = isV2 ? "0::/a/b\n" : "4:memory:/a/b\n"
        files[directory + (isV2 ? "/memory.max" : "/memory.limit_in_bytes")] = "16000\n"
        files[directory + (isV2 ? "/memory.current" : "/memory.usage_in_bytes")] = "15000\n"
        files[directory + "/memory.stat"] = isV2 ? "file 9\ninactive_file 5000\nactive_file 1000\n" : "total_inactive_file 6000\n"
        #expect(MemoryMeter.share(of: MemoryMeter.pools { files[$0] }, neighbours: [[directory], []]) == 3_000)
    }

    @Test func onlyNodesCountAsNeighbours() {
        let files = [
            "/proc/self/comm": "atoll\n", "/proc/1/comm": "atoll\n", "/proc/1/cmdline": "/usr/bin/atoll\0node\0--config\0x\0",
            "/proc/1/cgroup": "0::/a\n", "/sys/fs/cgroup/a/memory.max": "5\n", "/proc/2/comm": "atoll\n",
            "/proc/2/cmdline": "atoll\0mount\0node\0", "/proc/3/comm": "npm\n", "/proc/3/cmdline": "npm\0node\0",
        ]
        #expect(MemoryMeter.otherNodes(among: ["1", "2", "3", "4"]) { files[$0] } == [["/sys/fs/cgroup/a"]])
    }
}
