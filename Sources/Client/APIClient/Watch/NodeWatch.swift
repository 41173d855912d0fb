internal import AsyncHTTPClient
internal import FileAPI
internal import Synchronization

/// Ends a command's requests to a node that cannot serve them while another endpoint is ready.
///
/// The requests fail as if their connections had broken, so the outcome of each is unknown. The watch repeats nothing.
package final class NodeWatch: Sendable {
    /// Longer than a node takes to find that it has no majority.
    package static let probeTimeout = Duration.milliseconds(2_500)

    private struct Connections: Sendable {
        let http: HTTPClient
        let operations: OperationConnections?
    }

    private struct State {
        var waits = WaitingCalls()
        var clients: [Connections] = []
        var successor: String?
    }

    private let address: String
    private let others: [String]
    private let region: EndpointChoice.Region?
    private let trust = ClientTrust()
    private let state = Mutex(State())

    /// The successor of `address` is one of `others`, in `region` if that is given.
    package init(address: String, others: [String], in region: EndpointChoice.Region?) {
        self.address = address
        self.others = others
        self.region = region
    }

    /// The endpoint that was ready when the watch left its node. Nil until then.
    package var successor: String? { state.withLock { $0.successor } }

    /// The result of `find`, if it has one twice in a row. An election makes a node unready for a moment, so one probe is not enough.
    package static func confirmed<Node>(_ find: () async -> Node?) async -> Node? {
        guard await find() != nil, (try? await Task.sleep(for: .milliseconds(300))) != nil else { return nil }
        return await find()
    }

    /// Runs until it has left the node, or is cancelled.
    package func run() async {
        let options = APIClientOptions(timeout: Self.probeTimeout, connectTimeout: Self.probeTimeout, retryFor: .zero)
        let probe = APIClient(address: address, token: "", options: options, trust: trust)
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            guard state.withLock({ $0.waits.advance() }) else { continue }
            let found: String? = await Self.confirmed { () async -> String? in
                if await probe.isReady(by: .now + Self.probeTimeout) { return nil }
                return await EndpointChoice.firstReady(among: others, in: region, trust: trust, within: Self.probeTimeout)
            }
            guard let found, state.withLock({ $0.waits.isWaiting }) else { continue }
            leave(for: found)
            break
        }
        await probe.shutdown()
    }

    private func leave(for successor: String) {
        let clients = state.withLock { state -> [Connections] in
            state.successor = successor
            return state.clients
        }
        for client in clients {
            client.operations?.shutdown()
            // A shutdown cancels the requests in flight.
            Task { _ = try? await client.http.shutdown() }
        }
    }

    // MARK: For the node's clients

    func add(_ client: APIClient) {
        let connections = Connections(http: client.http, operations: client.operations)
        state.withLock { $0.clients.append(connections) }
    }

    func beginCall() -> UInt64 { state.withLock { $0.waits.begin() } }
    func endCall(_ began: UInt64) { state.withLock { $0.waits.end(began) } }

    /// Refuses a request once the node has been left. The code is one that no client retries.
    func admit(_ object: @autoclosure () -> String) throws(FileFailure) {
        guard successor != nil else { return }
        throw FileFailure(.timedOut, operation: "request", object: object(), cause: "\(address) is no longer ready")
    }
}
