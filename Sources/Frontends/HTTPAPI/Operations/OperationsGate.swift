internal import HummingbirdCore
internal import Logging
internal import NIOCore
internal import NIOHTTP1
internal import NodeAPI

/// What connections for operations share with the routes, so that the same rules hold for both.
struct OperationsGate: Sendable {
    let service: any NodeService
    let forwarder: RequestForwarder
    let authenticator: Authenticator
    let load: RequestLoad
    let clientLevels: ClientLevels
    /// As `HTTPServerConfiguration.idleSeconds`.
    let idleSeconds: Int
    /// Nil if the node serves no direct reads.
    var reads: DirectReadServer?
    /// Whether the connections arrive on the HTTPS listener.
    var isSecure = false

    func forListener(isSecure: Bool) -> OperationsGate {
        var gate = self
        gate.isSecure = isSecure
        return gate
    }
}

/// HTTP/1.1 as Hummingbird serves it, and a look at the first request of each connection.
struct APIChannel: ServerChildChannel {
    let http: HTTP1Channel
    let gate: OperationsGate

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        http.setup(channel: channel, logger: logger).flatMapThrowing { [gate] value in
            let pipeline = channel.pipeline.syncOperations
            try PipelinedChanges.watch(pipeline)
            try ClientDeparture.watch(pipeline)
            let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
            try pipeline.addHandler(OperationsUpgrade(gate), position: .after(decoder))
            return value
        }
    }

    func handle(value: HTTP1Channel.Value, logger: Logger) async { await http.handle(value: value, logger: logger) }
}
