import FileAPI
import HTTPAPI
import HummingbirdCore
package import Logging
import NIOCore
import NIOPosix
package import NodeAPI
import Primitives
import ServiceLifecycle
package import Transport

/// The S3 API of a node (docs/internals/s3.md).
package final class S3Server: Sendable {
    /// A connection is closed after this time without progress.
    static let idleTimeout = TimeAmount.seconds(60)

    package let port: Int
    private let responder: S3Responder
    private let group: ServiceGroup
    private let running: Task<Void, any Error>
    private let expiry: Task<Void, Never>

    private init(port: Int, responder: S3Responder, group: ServiceGroup, running: Task<Void, any Error>, expiry: UploadExpiry) {
        (self.port, self.responder, self.group, self.running) = (port, responder, group, running)
        self.expiry = Task { await expiry.run() }
    }

    /// Returns when the port is bound. With a `certificate` it serves HTTPS, and with `settings.tls` nothing else.
    package static func start(
        service: any NodeService, config: NodeConfig, settings: S3Settings, certificate: ServerCertificate?, shaper: LinkShaper,
        logger: Logger
    ) async throws -> S3Server {
        let host = settings.host ?? config.listen.host
        let responder = S3Responder(service: service, config: config, shaper: shaper, logger: logger)
        var quiet = logger
        quiet.logLevel = max(logger.logLevel, .warning)
        let (ports, announce) = AsyncStream.makeStream(of: Int.self, bufferingPolicy: .bufferingNewest(1))
        let builder = HTTPServerBuilder {
            S3Channel(
                http: HTTP1Channel(responder: $0, configuration: .init(idleTimeout: idleTimeout)), certificate: certificate,
                requiresTLS: settings.tls)
        }
        let server = try builder.buildServer(
            configuration: .init(address: .hostname(host, port: settings.port), backlog: 1_024),
            eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: quiet,
            responder: { (request, writer: consuming ResponseWriter, channel) in try await responder.respond(to: request, writer, channel)
            },
            onServerRunning: { announce.yield($0.localAddress?.port ?? 0) })
        let group = ServiceGroup(configuration: .init(services: [server], gracefulShutdownSignals: [], logger: quiet))
        let running = Task {
            defer { announce.finish() }
            try await group.run()
        }
        let expiry = UploadExpiry(service: service, writer: responder.writer, seconds: settings.uploadExpirySeconds, logger: logger)
        for await port in ports { return S3Server(port: port, responder: responder, group: group, running: running, expiry: expiry) }
        await responder.shutdown()
        throw await FileFailure.ofListener(running, at: "\(host):\(settings.port)", name: "s3")
    }

    package var metrics: [NodeStatus.Metric] { responder.load.metrics }

    /// Takes no new connections, and waits at most `within` for the requests in progress.
    package func stop(within: Duration) async {
        expiry.cancel()
        await group.triggerGracefulShutdown()
        await running.finish(within: within)
        await responder.shutdown()
    }
}

private struct S3Channel: ServerChildChannel {
    let http: HTTP1Channel
    let certificate: ServerCertificate?
    let requiresTLS: Bool

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        channel.eventLoop.makeCompletedFuture {
            let buffers = AdaptiveRecvByteBufferAllocator(minimum: 2_048, initial: 4_096, maximum: 512 << 10)
            try channel.syncOptions?.setOption(.recvAllocator, value: buffers)
            let pipeline = channel.pipeline.syncOperations
            if requiresTLS { try certificate?.begin(pipeline) } else { try certificate?.offer(pipeline) }
        }.flatMap { http.setup(channel: channel, logger: logger) }.flatMapThrowing { value in
            try PipelinedChanges.watch(channel.pipeline.syncOperations)
            try ClientDeparture.watch(channel.pipeline.syncOperations)
            return value
        }
    }

    func handle(value: HTTP1Channel.Value, logger: Logger) async {
        await withTaskCancellationHandler {
            await http.handle(value: value, logger: logger)
        } onCancel: {
            value.channel.close(promise: nil)
        }
    }
}
