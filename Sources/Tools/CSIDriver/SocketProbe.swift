import Console
import NIOCore
import NIOPosix

/// `atoll csi probe`: succeeds if the process behind a socket answers. It does not depend on the Atoll cluster.
package enum SocketProbe {
    package static func run(socket: String, isMounter: Bool) async throws {
        // A gRPC server answers the preface of HTTP/2 with its settings, and the mounter answers a request for an unknown volume.
        let request = isMounter ? #"{"action":{"statistics":{"target":"/"}}}"# + "\n" : "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
        guard (try? await isAnswered(request, at: socket)) == true else {
            throw CommandFailure("csi probe", socket, "nothing answers there")
        }
    }

    private static func isAnswered(_ request: String, at path: String) async throws -> Bool {
        let connection = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup).connect(unixDomainSocketPath: path) {
            channel in
            channel.eventLoop.makeCompletedFuture {
                channel.eventLoop.scheduleTask(in: .seconds(10)) { channel.close(promise: nil) }
                return try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel)
            }
        }
        return try await connection.executeThenClose { inbound, outbound in
            try await outbound.write(ByteBuffer(string: request))
            for try await _ in inbound { return true }
            return false
        }
    }
}
