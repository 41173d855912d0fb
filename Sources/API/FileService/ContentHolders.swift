package import FileAPI
package import NIOCore

/// A layout, with what is needed to read it.
package struct LocatedFile: Sendable {
    /// Its permit is valid for longer than this.
    private static let lifetime = Duration.seconds(ReadPermit.lifetimeSeconds / 2)

    package let layout: FileLayout
    package let holders: [ChunkHolder]
    package let permit: ReadPermit
    package let received: ContinuousClock.Instant

    package var hasExpired: Bool { .now - received > Self.lifetime }
}

/// Why a direct read has failed. The caller then reads through its session, which reports a real error.
package enum DirectReadFailure: Error, Sendable {
    /// No holder of some chunk can be reached. Until one can, another attempt fails at once, without a request.
    case unreachable
    /// The holders lack a chunk or refuse the permit. Another attempt would cost a request.
    case refused
}

/// Reads the content of one volume from the nodes that hold it (docs/internals/data-path.md#direct-reads).
package protocol ContentHolders: Sendable {
    /// Whether it is worth asking for layouts. False while no holder can be reached, and after `didFailToLocate`.
    var areUsable: Bool { get }

    /// A task that prefers this executor sends its reads and receives their bytes without changing threads. It must not block.
    func nextExecutor() -> (any TaskExecutor)?

    /// The session's node gives no layouts.
    func didFailToLocate()

    /// `range` must be a result of `FileLayout.clamp`, of at most `DirectRead.contentLimit` bytes. Returns exactly those bytes.
    func read(_ range: Range<UInt64>, of file: LocatedFile) async throws(DirectReadFailure) -> ByteBuffer
}

extension ContentHolders {
    package func nextExecutor() -> (any TaskExecutor)? { nil }

    /// Runs `request`, which performs a `FileOperation.locate`, and returns a layout or nil for each file. The list is empty if the node
    /// refuses. It throws only if the node did not answer, because a read through the session would then wait as long again.
    package func locate(_ request: () async throws(FileFailure) -> FileValue) async throws(FileFailure) -> [LocatedFile?] {
        let value: FileValue
        do throws(FileFailure) { value = try await request() } catch {
            guard error.code != .timedOut, error.code != .unavailable else { throw error }
            if error.code == .notSupported || error.code == .invalid { didFailToLocate() }
            return []
        }
        guard case .layouts(let found) = value, let permit = found.permit else {
            didFailToLocate()
            return []
        }
        let now = ContinuousClock.now
        return found.files.map { $0.map { LocatedFile(layout: $0, holders: found.holders, permit: permit, received: now) } }
    }
}
