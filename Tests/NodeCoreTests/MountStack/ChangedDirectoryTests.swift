import FileAPI
import Primitives
import Synchronization
import Testing

@testable import FUSEMount
@testable import NodeCore

/// A mount of a network file system expires the names of a directory that another host has changed, and no others.
@Suite(.timeLimit(.minutes(1))) struct ChangedDirectoryTests {
    private static let root = NodeTable.root

    /// The invalidations that a mount's kernel has received.
    private final class Kernel: Sendable {
        let received = Mutex<[KernelCache.Staleness]>([])
        /// While it is set, invalidations of names wait for it as for a directory's lock.
        let lock = Hook<Flight>()

        func take() -> [KernelCache.Staleness] { received.withLock { exchange(&$0, with: []) } }
    }

    private struct Hosts {
        let mount: TestMount
        let rival: TestMount
        let kernel = Kernel()

        @discardableResult
        func makeDirectory(_ name: String, in parent: UInt64 = NodeTable.root) async throws -> UInt64 {
            let place = Place(parent: parent, name: Array(name.utf8))
            return try await mount.files.names.make(place, .directory, mode: 0o755, by: Caller(user: 0, group: 0, umask: 0)).entry.number
        }

        /// The next path walk of a thread that has changed the root.
        func walk() async {
            await mount.files.nameExpiry.didChange(NodeTable.root, by: 7)
            await mount.files.nameExpiry.wait(for: NodeTable.root, thread: 7)
        }
    }

    private func withHosts(_ body: (Hosts) async throws -> Void) async throws {
        let cluster = try InProcessCluster(seed: 3, mutant: nil)
        defer { cluster.stop() }
        let share = try cluster.createNetworkFileSystem(quota: 1 << 20)
        let hosts = Hosts(
            mount: TestMount(try await cluster.endpoint(of: share), kind: .nfs),
            rival: TestMount(try await cluster.endpoint(on: cluster.farNode, of: share), kind: .nfs))
        hosts.mount.files.kernel.notify.set { [kernel = hosts.kernel] _, what in
            guard what != .attributes, what != .content else { return }
            InvalidatingThread.current?.isBlocked.set { kernel.lock.function?.isOver == false }
            await kernel.lock.function?.wait()
            kernel.received.withLock { $0.append(what) }
        }
        _ = try await hosts.mount.files.attributes.status(Self.root)
        try await body(hosts)
        for host in [hosts.mount, hosts.rival] { await host.endpoint.end(closes: false) }
    }

    private func expiry(_ names: String...) -> KernelCache.Staleness { .expired(Set(names.map { Array($0.utf8) })) }

    @Test func theReplyToAChangeShowsAnotherHostsChange() async throws {
        try await withHosts { hosts in
            try await hosts.makeDirectory("current")
            try await hosts.rival.rename("current", to: "old")
            try await hosts.makeDirectory("lock")
            await hosts.walk()
            #expect(hosts.kernel.take() == [expiry("current")])
            // A name that the kernel has not looked up again needs no second expiry.
            try await hosts.rival.rename("old", to: "older")
            try await hosts.makeDirectory("other")
            await hosts.walk()
            #expect(hosts.kernel.take() == [expiry("lock")])
        }
    }

    @Test func attributesShowAnotherHostsChange() async throws {
        try await withHosts { hosts in
            try await hosts.makeDirectory("current")
            try await hosts.rival.rename("current", to: "old")
            _ = try await hosts.mount.files.attributes.status(Self.root)
            await hosts.walk()
            #expect(hosts.kernel.take() == [expiry("current")])
        }
    }

    @Test func ownChangesExpireNothing() async throws {
        try await withHosts { hosts in
            let (mount, directory) = (hosts.mount, try await hosts.makeDirectory("tmp"))
            try await hosts.makeDirectory("inner", in: directory)
            try await mount.closeAndRelease(try await mount.create("file"))
            try await mount.link("file", as: "link")
            try await mount.rename("link", to: "moved")
            try await mount.remove("moved")
            try await mount.rename("tmp", to: "done")
            for number in [Self.root, directory] {
                try await mount.files.attributes.change(number, AttributeChanges(mode: 0o750))
                _ = try await mount.files.attributes.status(number)
                #expect(mount.files.inodes.with { $0.cachedNames[number]?.expired } == 0)
            }
            #expect(hosts.kernel.take().isEmpty)
        }
    }

    @Test func onlyAThreadWithoutTheLockWaitsForIt() async throws {
        try await withHosts { hosts in
            let (files, lock) = (hosts.mount.files, Flight())
            try await hosts.makeDirectory("current")
            try await hosts.rival.rename("current", to: "old")
            hosts.kernel.lock.set(lock)
            try await hosts.makeDirectory("lock")
            await files.nameExpiry.didChange(Self.root, by: 7)
            await files.nameExpiry.wait(for: Self.root, thread: 8)
            let pending = try await files.attributes.status(Self.root)
            #expect(hosts.kernel.take().isEmpty && files.attributeSeconds(of: pending) == 0)
            lock.end()
            await files.nameExpiry.wait(for: Self.root, thread: 7)
            #expect(hosts.kernel.take() == [expiry("current")] && files.attributeSeconds(of: pending) > 0)
        }
    }

    @Test func anOlderKernelKeepsTheDirectoriesThatAreStillThere() async throws {
        try await withHosts { hosts in
            hosts.mount.files.nameExpiry.isSupportedByKernel.store(false, ordering: .relaxed)
            for name in ["current", "kept"] { try await hosts.makeDirectory(name) }
            try await hosts.mount.closeAndRelease(try await hosts.mount.create("file"))
            try await hosts.rival.rename("current", to: "old")
            try await hosts.makeDirectory("lock")
            await hosts.walk()
            #expect(hosts.kernel.take() == [.name(Array("file".utf8)), .name(Array("current".utf8))])
        }
    }
}
