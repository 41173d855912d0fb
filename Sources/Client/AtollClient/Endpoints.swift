import APIClient
import APISchema
import FileAPI
import Primitives
import Synchronization

/// Chooses a node for requests that need no session. A session's failover is the job of `SessionEndpoint`.
final class Endpoints: Sendable {
    /// A node that does not answer a probe within this time is skipped.
    private var probeTimeout: Duration { isList ? EndpointChoice.timeout : .seconds(3) }

    /// Whether the caller gave several endpoints.
    private let isList: Bool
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
        let parsed = try endpoints.flatMap { try APIAddress.parseList($0) }
        isList = parsed.count > 1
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
        var lastFailure: FileFailure?
        while true {
            let candidates = try await candidates(until: end - pause * 2, after: lastFailure)
            var refusals = 0
            for address in candidates {
                var wasSent = false
                do {
                    _ = try await withClient(address, until: min(end, .now + probeTimeout)) { try await $0.members() }
                    addresses.withLock { known in known = [address] + known.filter { $0 != address } }
                    wasSent = true
                    return try await withClient(address, until: end, body)
                } catch {
                    guard let failure = error as? FileFailure, [.unavailable, .timedOut, .overloaded].contains(failure.code),
                        isIdempotent || !wasSent, .now + pause * 2 < end, !Task.isCancelled
                    else { throw error }
                    if wasSent { lastFailure = failure }
                    if failure.has(.tlsRefused) { refusals += 1 }
                    guard refusals < candidates.count else { throw error }
                }
            }
            try await Task.sleep(for: pause)
            pause = min(pause * 2, .milliseconds(500))
        }
    }

    /// The addresses to try, best first. Empty if no endpoint of a list answers and there is time to probe them again. A node's own
    /// `lastFailure` explains more than a probe that has run out of time.
    private func candidates(until end: ContinuousClock.Instant, after lastFailure: FileFailure?) async throws -> [String] {
        let known = addresses.withLock { $0 }
        guard isList else { return known }
        // Half of the remaining time is left for the request.
        let bound = max(min(EndpointChoice.timeout, (end - .now) / 2), .milliseconds(1))
        do throws(FileFailure) {
            let chosen = try await EndpointChoice.choose(among: known, trust: trust, within: bound)
            return [chosen] + known.filter { $0 != chosen }
        } catch {
            guard error.code == .unavailable, !error.has(.tlsRefused), .now + .seconds(1) < end else { throw lastFailure ?? error }
            return []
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
