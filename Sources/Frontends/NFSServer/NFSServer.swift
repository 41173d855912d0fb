package import FileAPI
package import Logging
package import NFSProtocol
import NIOCore
import NIOPosix
package import NodeAPI
import Primitives

/// The NFS server of a node: versions 4.1 and 4.0 on one TCP port. `start` returns when the port is bound.
package final class NFSServer: Sendable {
    /// The port that it listens on.
    package let port: Int
    /// Whether it serves every host of a network other than loopback.
    let isOpenExport: Bool
    private let listener: any Channel
    private let loop: NFSLoop
    private let seam: SeamSessions
    /// The server's own thread, where it has one.
    private let thread: MultiThreadedEventLoopGroup?

    private init(
        port: Int, isOpenExport: Bool, listener: any Channel, loop: NFSLoop, seam: SeamSessions, thread: MultiThreadedEventLoopGroup?
    ) {
        self.port = port
        self.isOpenExport = isOpenExport
        self.listener = listener
        self.loop = loop
        self.seam = seam
        self.thread = thread
    }

    package static func start(service: any NodeService, configuration: NFSServerConfiguration, logger: Logger) async throws(FileFailure)
        -> NFSServer
    {
        let shared = service.eventLoop
        let thread = shared == nil ? MultiThreadedEventLoopGroup(numberOfThreads: 1) : nil
        let place = shared ?? thread!.next()
        let copies = WorkingCopies(
            service: service, node: configuration.node, directory: configuration.stagedDirectory, commitEvery: configuration.commitEvery,
            logger: logger)
        let seam = SeamSessions(service: service, node: configuration.node, copies: copies)
        let state = NFSState(
            limits: configuration.limits, squash: configuration.squash, rules: configuration.rules, security: configuration.security,
            requiresPrivilegedPort: configuration.requiresPrivilegedPort, identity: configuration.identity, scope: configuration.scope,
            started: NFSLoop.civil)
        let loop = NFSLoop(state: state, seam: seam, loop: place, configuration: configuration, logger: logger)
        let (recordLimit, halfClosedLimit) = (configuration.limits.recordBytes, configuration.halfClosedLimit)
        do {
            let listener = try await ServerBootstrap(group: place)
                .serverChannelOption(.backlog, value: 256)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .childChannelOption(.autoRead, value: false)
                .childChannelOption(.allowRemoteHalfClosure, value: true)
                .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
                // A client whose machine is gone without a word.
                .childChannelOption(.socketOption(.so_keepalive), value: 1)
                // One that takes no replies any more, whose room others need (TCP_USER_TIMEOUT, tcp(7)).
                .childChannelOption(.tcpOption(.init(rawValue: 18)), value: Int(configuration.stalledLimit.inNanoseconds / 1_000_000))
                // A long WRITE comes among short requests: it is not read by kilobytes first.
                .childChannelOption(
                    .recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 16_384, initial: 65_536, maximum: 1 << 20)
                )
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(
                            NFSConnection(owner: loop, recordLimit: recordLimit, halfClosedLimit: halfClosedLimit))
                    }
                }
                .bind(host: configuration.host, port: configuration.port).get()
            await loop.start()
            copies.takeUp()
            return NFSServer(
                port: listener.localAddress?.port ?? configuration.port,
                isOpenExport: configuration.isOpenExport(at: listener.localAddress?.ipAddress ?? configuration.host),
                listener: listener, loop: loop, seam: seam, thread: thread)
        } catch {
            try? await thread?.shutdownGracefully()
            throw failure(error, configuration)
        }
    }

    private static func failure(_ error: any Error, _ configuration: NFSServerConfiguration) -> FileFailure {
        let place = "\(configuration.host):\(configuration.port)"
        if let error = error as? IOError, error.errnoCode == 98 {
            return FileFailure(
                .busy, operation: "listen", object: place, cause: "the port is in use",
                hint: "stop the other program (the kernel's own NFS server?) or choose another nfs.port")
        }
        return FileFailure(.ioError, operation: "listen", object: place, cause: "\(error)", hint: "check nfs.port in the configuration")
    }

    var journals: [(volume: FilesystemID, isStalled: Bool)] { seam.copies.journals }
    package var counts: NFSCounts { loop.counts }
    package var figures: NFSFigures { loop.figures }
    /// For how long its thread has stayed awake for near clients.
    package var polled: Duration { loop.poller?.time ?? .zero }

    /// Takes no new connections and ends those that there are. Clients go on when the server is there again.
    package func stop() async {
        try? await listener.close()
        await loop.stop()
        await seam.endAll()
        try? await thread?.shutdownGracefully()
    }
}
