import Console
import Foundation
import NIOCore
import NIOPosix

enum UnixSocket {
    /// Listens on a socket that only this user may use. It replaces a socket that a dead process has left, but not a live one.
    static func listen(at path: String, _ configure: @escaping @Sendable (any Channel) throws -> Void) async throws -> any Channel {
        if let other = try? await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup).connect(unixDomainSocketPath: path).get() {
            other.close(promise: nil)
            throw CommandFailure("csi", path, "another process is listening on it", hint: "stop that process, or choose another path")
        }
        let mask = umask(0o077)
        defer { umask(mask) }
        do {
            return try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
                .childChannelInitializer { channel in channel.eventLoop.makeCompletedFuture { try configure(channel) } }
                .bind(unixDomainSocketPath: path, cleanupExistingSocketFile: true).get()
        } catch {
            throw CommandFailure(
                "csi", path, "cannot listen: \(error)", hint: "choose an unused path under 108 bytes in an existing directory")
        }
    }
}
