import Console
import NIOCore

/// The Identity service of CSI, which the node plugin and the controller plugin share.
struct PluginIdentity: Sendable {
    let name: String
    let version: String

    /// Serves until SIGTERM. `handler` gets the calls of other services.
    func serve(at socket: String, _ handler: @escaping UnaryCall.Handler) async throws {
        let stop = StopRequest()
        let listener = try await UnaryCall.listen(at: socket) { method, request in
            if let reply = reply(to: method) { return reply }
            do { return try await handler(method, request) } catch {
                Terminal.error("\(Terminal.escaped(method)): \(RPCError(error).message)")
                throw error
            }
        }
        Terminal.error("\(name) is listening on \(socket)")
        _ = await stop.wait()
        try? await listener.close()
    }

    private func reply(to method: String) -> [ProtobufField]? {
        switch method {
        case "/csi.v1.Identity/GetPluginInfo": return [.string(1, name), .string(2, version)]
        case "/csi.v1.Identity/GetPluginCapabilities":
            // The service CONTROLLER_SERVICE, and the expansion ONLINE.
            return [1, 2].map { (kind: UInt64) in .message(1, [.message(kind, [.number(1, 1)])]) }
        case "/csi.v1.Identity/Probe": return [.message(1, [.number(1, 1)])]
        default: return nil
        }
    }
}
