internal import APISchema
internal import FileAPI
internal import FileService
internal import NIOCore
internal import NodeAPI
internal import Primitives

/// Times one small read and one small write on this node, each in a new session.
///
/// A volume's sessions start at the version that this node has, like a mount that has not reloaded. Opening a session is not timed.
struct LocalProbe: Sendable {
    private static let size = 1_024

    let service: any NodeService
    let filesystem: FilesystemID
    let status: NodeStatus
    /// For the read and for the write, each with all its steps.
    let deadline: ContinuousClock.Instant

    func run() async -> ProbeSample {
        async let read = measure(readOnly: true, read)
        async let write = measure(readOnly: false, write)
        return await ProbeSample(region: status.region, node: status.node, read: read, write: write)
    }

    private var timeLeft: Duration { max(deadline - .now, .milliseconds(1)) }

    private func bounded(_ session: SessionID) -> ServerSession { ServerSession(service, id: session, within: timeLeft) }

    private func measure(readOnly: Bool, _ body: @Sendable (SessionID) async throws -> Void) async -> ProbeSample.Outcome {
        var options = SessionOptions(readOnly: readOnly, idleLimit: .seconds(30))
        if filesystem.kind == .volume {
            let version = status.groups.first { $0.filesystem == filesystem }?.version
            if readOnly { options.version = version } else { options.startsAt = version }
        }
        do {
            let session = try await service.session(on: filesystem, options: options, within: timeLeft)
            let elapsed = try await session.closing { session in
                // A mount has the root's attributes cached.
                try await bounded(session.id).perform(.stat(path: .root, followLinks: false))
                return try await ContinuousClock().measure { try await body(session.id) }
            }
            return .succeeded(milliseconds: elapsed.inMilliseconds)
        } catch {
            return .failed(cause: (error as? FileFailure)?.cause ?? "\(error)")
        }
    }

    private func read(_ session: SessionID) async throws {
        let handle = try await bounded(session).open(Self.path("sample"), .read).handle
        _ = try await bounded(session).read(handle, offset: 0, length: Self.size)
        try await bounded(session).perform(.close(handle: handle, abandon: false))
    }

    /// Each node has a file of its own, so commits do not conflict.
    private func write(_ session: SessionID) async throws {
        let content = ByteBuffer(bytes: (0..<Self.size).map { _ in UInt8.random(in: .min ... .max) })
        let mode = OpenMode.replace(mode: 0o644, refuseExisting: false)
        let handle = try await bounded(session).open(Self.path("node-\(status.node.rawValue)"), mode).handle
        _ = try await bounded(session).perform(.write(handle: handle, offset: 0), payload: content)
        try await bounded(session).perform(.close(handle: handle, abandon: false))
        if filesystem.kind == .volume { try await bounded(session).perform(.commit(CommitOptions(message: "probe"))) }
    }

    private static func path(_ name: String) -> FilePath { FilePath(Array("/\(name)".utf8))! }
}
