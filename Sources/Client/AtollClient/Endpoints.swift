import APIClient
import APISchema
import FileAPI
import Primitives
import Synchronization

/// Chooses a node for requests that need no session. A session's failover is the job of `SessionEndpoint`.
final class Endpoints: Sendable {
    /// A node that does not answer a probe within this time is skipped.
    private static let probeTimeout = Duration.seconds(3)

    private let token: String
    private let trust: ClientTrust
    private let timeout: Duration
    /// The node that answered last comes first.
    private let addresses: Mutex<[String]>

    init(_ endpoints: [String], token: String, caFile: String?, timeout: Duration) throws {
        guard !endpoints.isEmpty else { throw FileFailure(.invalid, "no endpoint was given") }
        guard (.milliseconds(1) ... .milliseconds(APILimits.timeoutMillisecondsMaximum)).contains(timeout) else {
            throw FileFailure(.invalid, "the timeout must be between 1 ms and 10 minutes")
        }
        guard token.utf8.allSatisfy({ (0x20..<0x7f).contains($0) }) else {
            throw FileFailure(.invalid, "the token contains a character that is not printable ASCII")
        }
        let parsed = try endpoints.map { text in
            guard let address = APIAddress.parse(text) else {
                throw FileFailure(.invalid, "\"\(text)\" is not a valid host:port")
            }
            return address
        }
        self.token = token
        trust = ClientTrust(caFile: caFile)
        self.timeout = timeout
        addresses = Mutex(parsed)
    }

    /// Adds the other nodes of the first answering node's region.
    func discover() async throws {
        let found = try await request {
            RegionNodes.addresses(of: try await $0.members(), in: try await $0.status().region.name, like: $0.address)
        }
        addresses.withLock { known in known += found.filter { !known.contains($0) } }
    }

    /// Runs `body` against a node that has just answered a probe. Only an idempotent `body` runs more than once.
    func request<Value>(isIdempotent: Bool = true, _ body: (APIClient) async throws -> Value) async throws -> Value {
        let end = ContinuousClock.now + timeout
        var pause = Duration.milliseconds(20)
        while true {
            let candidates = addresses.withLock { $0 }
            var refusals = 0
            for address in candidates {
                var wasSent = false
                do {
                    _ = try await withClient(address, until: min(end, .now + Self.probeTimeout)) { try await $0.members() }
                    addresses.withLock { known in known = [address] + known.filter { $0 != address } }
                    wasSent = true
                    return try await withClient(address, until: end, body)
                } catch {
                    guard let failure = error as? FileFailure, [.unavailable, .timedOut, .overloaded].contains(failure.code),
                        isIdempotent || !wasSent, .now + pause * 2 < end, !Task.isCancelled
                    else { throw error }
                    if failure.has(.tlsRefused) { refusals += 1 }
                    guard refusals < candidates.count else { throw error }
                }
            }
            try await Task.sleep(for: pause)
            pause = min(pause * 2, .milliseconds(500))
        }
    }

    private func withClient<Value>(_ address: String, until end: ContinuousClock.Instant, _ body: (APIClient) async throws -> Value)
        async throws -> Value
    {
        let client = APIClient(address: address, token: token, options: APIClientOptions(retryFor: .zero, end: end), trust: trust)
        do {
            let value = try await body(client)
            await client.shutdown()
            return value
        } catch {
            await client.shutdown()
            throw error
        }
    }
}
