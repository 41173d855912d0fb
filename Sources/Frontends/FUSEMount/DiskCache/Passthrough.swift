import CFuse
import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

/// Lets the kernel read the cache's whole files by itself, and adds the files that programs read.
///
/// It serves only read-only mounts of volumes, where a node's content never changes. The kernel fails an open unless it is of the same
/// mode, and has the same backing file, as the node's other opens. So a node's mode is chosen only while it has none.
///
/// A writable mount could not keep a mapping of the backing file coherent: the kernel releases the open file while the mapping lives on.
final class Passthrough: Sendable {
    /// Each takes a descriptor. Further files are read through the mount.
    private static let backingLimit = 512
    /// Nodes whose keys, and whose bytes read, are remembered.
    private static let nodeLimit = 65_536
    /// Files are added once the mount has served no read for the first time, or have waited for the second.
    private static let (quiet, longestWait) = (Duration.seconds(1), Duration.seconds(30))

    private struct Use {
        var opens = 0
        let backing: BackingFile?
    }

    private struct State {
        /// The mount's /dev/fuse, or why the kernel accepts no backing files.
        var device = Result<Int32, MountFailure>.failure(MountFailure("the mount is starting"))
        var uses: [UInt64: Use] = [:]
        /// The node of each open file.
        var nodes: [UInt64: UInt64] = [:]
        var backings = 0
        var backedOpens: UInt64 = 0
        /// The key is nil for a file that cannot be cached.
        var keys = LRUTable<UInt64, (change: Change, key: Digest?)>()
        var bytesRead = LRUTable<UInt64, UInt64>()
        /// The nodes of which half has been read, and since when.
        var hot = LRUTable<UInt64, ContinuousClock.Instant>()
        var pauses = 0
        var lastRead = ContinuousClock.now
    }

    let cache: FileCache
    private let calls: SessionCalls
    private let inodes: Inodes
    private let state = Mutex(State())
    private let isStarted = Flight()

    init(_ calls: SessionCalls, _ inodes: Inodes, cache: FileCache) { (self.calls, self.inodes, self.cache) = (calls, inodes, cache) }

    /// How many stacked file systems the kernel must allow. With 2 the mount could not be a layer of an overlay itself.
    var stackDepth: UInt32 { atoll_is_on_overlay(cache.folder.space.chunks) != 0 ? 2 : 1 }

    /// Call once the kernel has the reply to INIT. Blocks its thread.
    func start(device: Int32) {
        let result = Result { () throws(MountFailure) -> Int32 in
            _ = try BackingFile(try cache.folder.probe(), key: .zero, device: device)
            return device
        }
        state.withLock { $0.device = result }
        isStarted.end()
    }

    /// Why files are read through the mount after all; nil if passthrough works.
    func obstacle() async -> String? {
        await isStarted.wait(atMost: .seconds(10))
        return statistics.obstacle
    }

    var statistics: PassthroughStatistics {
        let (counts, damaged) = (cache.counts, cache.folder.damaged)
        return state.withLock { state in
            let obstacle: String? = if case .failure(let failure) = state.device { failure.description } else { nil }
            return PassthroughStatistics(
                active: obstacle == nil, obstacle: obstacle, opens: state.backedOpens, openFiles: state.backings, cached: counts.cached,
                notCached: counts.notCached, fetchedBytes: counts.fetchedBytes, reusedBytes: counts.reusedBytes, damaged: damaged)
        }
    }

    private var device: Int32? { state.withLock { try? $0.device.get() } }

    private func accepts(size: UInt64) -> Bool { size > FileManifest.sizeThreshold && size <= cache.folder.space.fileCapacity }

    // MARK: Opening

    /// Returns the id of the backing file for an open file, or nil if the mount is to serve its reads.
    func admit(_ open: UInt64) async throws(FileFailure) -> Int32? {
        guard let device, let (file, node) = inodes.with({ $0[open: open] }) else { return nil }
        let key = accepts(size: file.size) ? try await key(of: node, size: file.size) : nil
        // The kernel accepts no other way to read the node while those opens last.
        if let shared = state.withLock({ $0.uses[node.number]?.backing }),
            await !onCacheThread({ FileFolder.isSealed(shared.file, size: file.size) })
        {
            throw .refused(.ioError, "open", "another program has changed its copy in the disk cache, which is still open")
        }
        var candidate: BackingFile?
        if let key, state.withLock({ $0.uses[node.number] == nil && $0.backings < Self.backingLimit }) {
            candidate = await onCacheThread { [folder = cache.folder] in
                folder.open(key, size: file.size).flatMap { try? BackingFile($0, key: key, device: device) }
            }
        }
        return try state.withLock { [candidate] state throws(FileFailure) in
            var use = state.uses[node.number] ?? Use(backing: candidate)
            guard use.backing == nil || use.backing?.key == key else { throw .refused(.stale, "open", "its content has changed") }
            if use.backing != nil {
                (state.backings, state.backedOpens) = (state.backings + (use.opens == 0 ? 1 : 0), state.backedOpens + 1)
            }
            use.opens += 1
            (state.uses[node.number], state.nodes[open]) = (use, node.number)
            return use.backing?.id
        }
    }

    /// The kernel has left the open file's mode before it sends RELEASE.
    func didClose(_ open: UInt64) {
        state.withLock { state in
            guard let number = state.nodes.removeValue(forKey: open) else { return }
            state.uses[number]?.opens -= 1
            guard state.uses[number]?.opens == 0 else { return }
            if state.uses.removeValue(forKey: number)?.backing != nil { state.backings -= 1 }
        }
    }

    private func key(of node: Node, size: UInt64) async throws(FileFailure) -> Digest? {
        guard let change = node.newest?.change else { return nil }
        if let known = state.withLock({ $0.keys.use(node.number) }), known.change == change { return known.key }
        let manifest: FileManifest?
        do { manifest = try await FileManifest.load(from: NodeSource(calls: calls, number: node.number)) } catch {
            // The mount can still serve the file, unless its other opens need this one to have their backing file.
            guard state.withLock({ $0.uses[node.number]?.backing != nil }) else { return nil }
            throw error as? FileFailure ?? .refused(.wouldBlock, "open", "interrupted")
        }
        let key = manifest?.size == size ? manifest?.key : nil
        state.withLock { state in
            state.keys.insert(node.number, (change, key))
            if state.keys.count > Self.nodeLimit, let oldest = state.keys.oldest { state.keys.remove(oldest.key) }
        }
        return key
    }

    // MARK: Filling

    /// The mount is serving a read. A program that only looks at a file's header must not cause its download.
    func didRead(_ number: UInt64, bytes: Int) {
        guard device != nil, let size = inodes.with({ $0[number]?.size }), accepts(size: size) else { return }
        state.withLock { state in
            state.lastRead = .now
            let total = (state.bytesRead.remove(number) ?? 0) + UInt64(bytes)
            if total < size / 2 {
                state.bytesRead.insert(number, total)
            } else if !state.hot.contains(number), state.hot.count < Self.nodeLimit {
                state.hot.insert(number, .now)
            }
            if state.bytesRead.count > Self.nodeLimit, let oldest = state.bytesRead.oldest { state.bytesRead.remove(oldest.key) }
        }
    }

    /// Runs `body`, which caches a whole version. The files that were read until its end would evict that, and are not added.
    func withoutAdding<Value>(_ body: () async throws -> Value) async rethrows -> Value {
        state.withLock { $0.pauses += 1 }
        defer { state.withLock { ($0.pauses, $0.hot) = ($0.pauses - 1, LRUTable()) } }
        return try await body()
    }

    private func add(_ number: UInt64) async throws {
        let source = NodeSource(calls: calls, number: number)
        guard try await !calls.resolved(number).isRetired, let manifest = try await FileManifest.load(from: source) else { return }
        try await cache.fill(manifest, from: source)
    }

    /// Adds the files that have been read. Runs until it is cancelled.
    func maintain() async {
        while (try? await Task.sleep(for: .milliseconds(250))) != nil {
            cache.dropLocations(onlyIfOld: true)
            while !Task.isCancelled, let number = takeDueFile() { try? await add(number) }
        }
    }

    private func takeDueFile() -> UInt64? {
        state.withLock { state in
            guard state.pauses == 0, let (number, since) = state.hot.oldest,
                .now - state.lastRead >= Self.quiet || .now - since >= Self.longestWait
            else {
                return nil
            }
            state.hot.remove(number)
            return number
        }
    }
}
