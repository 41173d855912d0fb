import Testing

@testable import NodeRuntime

@Suite struct MemoryLimitTests {
    /// A commit of a million files takes more than 2 GiB on the node that sends it.
    @Test func theFileLimitLeavesMemoryForACommit() {
        #expect(MemoryLimit.fileLimit(memory: 2 << 30) == 699_050)
        #expect(MemoryLimit.fileLimit(memory: 8 << 30) == 33_554_432)
        #expect(MemoryLimit.fileLimit(memory: 0) == 0)
    }

    @Test func theCacheOfLeavesYieldsToOtherUses() {
        #expect(MemoryLimit.leafCacheBytes(memory: 8 << 30, available: 6 << 30) == 2 << 30)
        #expect(MemoryLimit.leafCacheBytes(memory: 8 << 30, available: 1 << 30) == 512 << 20)
        #expect(MemoryLimit.leafCacheBytes(memory: 8 << 30, available: 0) == 1 << 20)
    }

    @Test func theLowestAncestorCounts() {
        let files = [
            "/proc/self/cgroup": "0::/a/b/c\n", "/sys/fs/cgroup/a/memory.max": "2000\n", "/sys/fs/cgroup/a/b/memory.max": "3000\n",
            "/sys/fs/cgroup/a/b/c/memory.max": "max\n",
        ]
        #expect(MemoryLimit.ofCgroups { files[$0] } == 2_000)
    }

    @Test func aContainerOnVersion1SeesItsLimitAtTheRoot() {
        let files = ["/proc/self/cgroup": "5:cpu,cpuacct:/x\n4:memory:/x\n", "/sys/fs/cgroup/memory/memory.limit_in_bytes": "4096\n"]
        #expect(MemoryLimit.ofCgroups { files[$0] } == 4_096)
    }

    @Test func withoutCgroupsTheMachineDecides() {
        #expect(MemoryLimit.ofCgroups { _ in nil } == nil)
        #expect(MemoryLimit.defaultFileLimit() > 0)
    }
}
