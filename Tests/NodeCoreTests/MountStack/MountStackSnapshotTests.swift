import FileAPI
import Glibc
import Primitives
import Testing

@testable import AtollClient
@testable import FUSEMount

/// On a volume, another host's content never arrives under a node id that is in use.
@Suite struct MountStackSnapshotTests {
    private let old = ClusterDriver.bytes(90_000, seed: 1)
    private let new = ClusterDriver.bytes(70_000, seed: 2)

    /// Both mounts begin with `file` and `same`. `change` makes the other host rewrite `file`, and reloads.
    private func run(_ body: (InProcessCluster, TestMount, _ change: () async throws -> Void) async throws -> Void) async throws {
        let cluster = try InProcessCluster(seed: 1)
        defer { cluster.stop() }
        let other = TestMount(try await cluster.endpoint(on: cluster.farNode))
        for name in ["file", "same"] { try await other.put(old, as: name) }
        try await other.commit()
        let mount = TestMount(try await cluster.endpoint())
        try await mount.reload()
        try await body(cluster, mount) {
            try await other.put(new, as: "file")
            try await other.commit()
            try await mount.reload()
        }
    }

    private func code(_ body: () async throws -> Void) async -> FileFailure.Code? {
        do { try await body() } catch { return (error as? FileFailure)?.code }
        return nil
    }

    @Test func onlyAChangedFileGetsANewNodeAndTheOldOneKeepsItsContent() async throws {
        try await run { _, mount, change in
            let (file, same) = (try await mount.lookUp("file"), try await mount.lookUp("same"))
            try await change()
            let now = (try await mount.lookUp("file"), try await mount.lookUp("same"))
            #expect(now.0 != file && now.1 == same)
            // The kernel opens a node that it had looked up before the reload.
            #expect(try await mount.read(try await mount.open(node: file, flags: O_RDONLY)) == old)
            #expect(try await mount.files.attributes.status(file).attributes.size == UInt64(old.count))
            #expect(await code { _ = try await mount.open(node: file, flags: O_WRONLY) } == .stale)
            #expect(try await mount.get("file") == new)
        }
    }

    @Test func aFileOpenedInTheOldVersionSurvivesAFailover() async throws {
        try await run { cluster, mount, change in
            let number = try await mount.lookUp("file")
            try await change()
            let file = try await mount.open(node: number, flags: O_RDONLY)
            cluster.killRegion()
            #expect(try await mount.read(file) == old)
        }
    }

    @Test func aDescriptorThatReadsAndWritesKeepsItsContentAndCannotWrite() async throws {
        try await run { cluster, mount, change in
            let file = try await mount.open("file", writes: true)
            try await change()
            #expect(await code { try await mount.append([1], to: file) } == .stale)
            cluster.killRegion()
            #expect(try await mount.read(file) == old)
            #expect(try await mount.get("file") == new)
        }
    }

    /// The session counts inline bytes beneath an extent as allocated. The version need not keep them.
    @Test(arguments: [false, true], [false, true])
    func aWriterOutlastsAReloadAfterItsOwnCommit(hasReader: Bool, hasFailover: Bool) async throws {
        try await run { cluster, mount, _ in
            try await mount.put([UInt8](repeating: 1, count: 3_000), as: "mine")
            try await mount.commit()
            let other = TestMount(try await cluster.endpoint(on: cluster.farNode))
            try await other.put(new, as: "file")
            try await other.commit()
            let file = try await mount.open("mine", writes: true)
            for (offset, count) in [(3_000, 9_000), (0, 100)] {
                try await mount.write([UInt8](repeating: 2, count: count), at: offset, to: file)
                try await mount.sync(file)
            }
            try await mount.truncate(file, to: 40)
            try await mount.commit()
            let reader = hasReader ? try await mount.open("mine", writes: false) : nil
            if hasFailover { cluster.injectOnce(.deathAfterExecution) { if case .reload = $0 { true } else { false } } }
            try await mount.reload()
            if let reader { try await mount.close(reader) }
            try await mount.append([9], to: file)
            try await mount.close(file)
            #expect(try await mount.get("mine") == [UInt8](repeating: 2, count: 40) + [9])
        }
    }

    /// The kernel may have computed the offset before the reload.
    @Test(arguments: [false, true]) func anAppenderContinuesAtTheNewEnd(hasOldOffset: Bool) async throws {
        try await run { _, mount, change in
            let file = try await mount.open("file", flags: O_WRONLY | O_APPEND)
            try await change()
            try await mount.write([1], at: hasOldOffset ? old.count : new.count, to: file, appends: true)
            try await mount.close(file)
            #expect(try await mount.get("file") == new + [1])
        }
    }

    @Test func aLockFollowsTheFile() async throws {
        try await run { _, mount, change in
            let holder = try await mount.open("file", writes: false)
            try await mount.lock(holder)
            try await change()
            let second = try await mount.open("file", writes: false)
            #expect(second.number != holder.number)
            #expect(await code { try await mount.lock(second) } == .wouldBlock)
            try await mount.unlock(holder)
            try await mount.lock(second)
        }
    }

    @Test(arguments: ["file", "same"]) func aRemovedOpenFileIsPrivateToTheMount(name: String) async throws {
        try await run { cluster, mount, change in
            let file = try await mount.open(name, writes: true)
            try await mount.remove(name)
            try await mount.append([1], to: file)
            #expect(try await mount.names().count == 1)
            try await mount.commit()
            #expect(cluster.state(atLeast: VersionID(2)).statistics.files == 1)
            try await change()
            cluster.killRegion()
            try await mount.append([2], to: file)
            #expect(try await mount.read(file) == old + [1, 2])
            #expect(try await mount.get("file") == new)
            #expect(try await mount.commit().changes == 0)
        }
    }
}
