internal import APISchema
internal import AsyncHTTPClient
package import FileAPI
internal import NIOCore
internal import NIOHTTP1
internal import Primitives
internal import Synchronization

/// Chooses one of several endpoints of a cluster. It only reads, so the caller's own request reaches one node.
package enum EndpointChoice {
    package static let timeout = Duration.seconds(2)
    /// If the first endpoint is ready within this time, the others get no request.
    private static let headStart = Duration.milliseconds(150)
    /// An endpoint that this process has skipped goes last for this long, so that a dead one delays only the first choice.
    private static let penalty = Duration.seconds(60)
    private static let skippedUntil = Mutex<[String: ContinuousClock.Instant]>([:])

    /// Restricts the choice to the nodes of one region. A node reports its region only to a client with a token.
    package struct Region: Sendable {
        let name: String
        let token: String

        package init(_ name: String, token: String) { (self.name, self.token) = (name, token) }
    }

    private enum Answer: Sendable {
        case ready
        case notReady
        /// Something answers, but not as a node does. The caller's request will get a precise error.
        case unexpected
        case failed(FileFailure)
    }

    /// The first endpoint that is ready, or else the first that answers. A single endpoint is returned without a request.
    package static func choose(
        among addresses: [String], in region: Region? = nil, trust: ClientTrust = ClientTrust(), within bound: Duration = timeout
    ) async throws(FileFailure) -> String {
        if addresses.count == 1 { return addresses[0] }
        // An unusable CA file is the caller's error, and no failure of an endpoint.
        for address in addresses { _ = try trust.configuration(for: address) }
        let now = ContinuousClock.now
        let skipped = skippedUntil.withLock { known in Set(known.filter { $0.value > now }.keys) }
        let ordered = addresses.filter { !skipped.contains($0) } + addresses.filter { skipped.contains($0) }
        let answers = await probe(ordered, in: region, trust: trust, within: bound)
        var (notReady, unexpected, failures) = (String?.none, String?.none, [String: FileFailure]())
        for (position, answer) in answers.enumerated() {
            let address = ordered[position]
            switch answer {
            case .ready:
                skippedUntil.withLock { known in
                    known = known.filter { $0.value > now && $0.key != address }
                    for earlier in ordered[..<position] { known[earlier] = now + penalty }
                }
                return address
            case .notReady: notReady = notReady ?? address
            case .unexpected: unexpected = unexpected ?? address
            case .failed(let failure): failures[address] = failure
            }
        }
        if let address = notReady ?? unexpected { return address }
        throw summary(addresses.compactMap { address in failures[address].map { (address, $0) } })
    }

    /// Nil if none is ready. It probes a single endpoint too.
    static func firstReady(among addresses: [String], in region: Region?, trust: ClientTrust, within bound: Duration) async -> String? {
        let answers = await probe(addresses, in: region, trust: trust, within: bound)
        guard case .ready? = answers.last else { return nil }
        return addresses[answers.count - 1]
    }

    /// The answers in the order of `addresses`, up to the first that is ready.
    private static func probe(_ addresses: [String], in region: Region?, trust: ClientTrust, within bound: Duration) async -> [Answer] {
        let options = APIClientOptions(timeout: bound, connectTimeout: bound, retryFor: .zero)
        let pool = APIClient(address: "", token: "", options: options, trust: trust)
        // A shutdown waits for pending connection attempts.
        defer { Task { await pool.shutdown() } }
        return await withTaskGroup(of: (Int, Answer).self) { group in
            for (position, address) in addresses.enumerated() {
                let client = pool.sharingConnections(address: address, token: "")
                group.addTask {
                    if position > 0, (try? await Task.sleep(for: min(headStart, bound / 4))) == nil { return (position, .unexpected) }
                    return (position, await answer(of: client, in: region, until: .now + bound))
                }
            }
            var (pending, answers) = ([Int: Answer](), [Answer]())
            for await (position, answer) in group {
                pending[position] = answer
                while let next = pending.removeValue(forKey: answers.count) {
                    answers.append(next)
                    guard case .ready = next else { continue }
                    group.cancelAll()
                    return answers
                }
            }
            return answers
        }
    }

    /// `/healthz` comes first, because a node without a quorum may take longer for `/readyz` than a probe waits.
    private static func answer(of client: APIClient, in region: Region?, until end: ContinuousClock.Instant) async -> Answer {
        do throws(FileFailure) {
            let health = try await client.probe("/healthz", until: end).status
            guard health == .ok || health == .serviceUnavailable else { return .unexpected }
            if let region {
                let (status, body) = try await client.probe("/v1/status", token: region.token, until: end)
                guard status == .ok, let json = try? JSONParser.parse(Array(body.readableBytesView)),
                    let actual = try? NodeReport(json: json).region.name
                else { return .unexpected }
                guard actual == region.name else {
                    let cause = "it is in \(actual), not in \(region.name)"
                    return .failed(FileFailure(.notFound, operation: "connect", object: "", cause: cause))
                }
            }
            guard health == .ok else { return .notReady }
        } catch {
            return .failed(error)
        }
        return await client.isReady(by: end) ? .ready : .notReady
    }

    private static func summary(_ failures: [(address: String, failure: FileFailure)]) -> FileFailure {
        if let first = failures.first?.failure, failures.allSatisfy({ $0.failure.has(.tlsRefused) }) {
            let causes = failures.map { $0.failure.cause }.joined(separator: "; ")
            return FileFailure(.unavailable, operation: "connect", object: "", cause: causes, hint: first.hint)
        }
        let causes = failures.map { "\($0.address) (\($0.failure.cause))" }.joined(separator: ", ")
        let isWrongRegion = failures.allSatisfy { $0.failure.code == .notFound }
        return FileFailure(
            isWrongRegion ? .notFound : .unavailable, operation: "connect", object: "", cause: "no endpoint is usable: \(causes)",
            hint: isWrongRegion ? "list a node of that region" : "check the addresses and that the nodes are running")
    }
}

extension APIClient {
    /// Whether `/readyz` answers 200 by `end`.
    package func isReady(by end: ContinuousClock.Instant) async -> Bool { (try? await probe("/readyz", until: end).status) == .ok }

    /// One GET that returns any status. It ends at `end` even if the body stalls.
    fileprivate func probe(_ path: String, token: String? = nil, until end: ContinuousClock.Instant) async throws(FileFailure) -> (
        status: HTTPResponseStatus, body: ByteBuffer
    ) {
        var request = HTTPClientRequest(url: APIAddress.origin(address) + path)
        request.tlsConfiguration = try trust.configuration(for: address)
        if let token { request.headers.add(name: "authorization", value: "Bearer \(token)") }
        if let node { request.headers.add(name: APIHeader.node, value: String(node.rawValue)) }
        do {
            return try await withThrowingTaskGroup(of: (status: HTTPResponseStatus, body: ByteBuffer).self) { [request] group in
                group.addTask {
                    let response = try await execute(request, within: max(end - .now, .milliseconds(1)), deadline: nil)
                    return (response.status, try await response.body.collect(upTo: APILimits.replyBytes))
                }
                group.addTask {
                    try await Task.sleep(until: end)
                    throw HTTPClientError.deadlineExceeded
                }
                defer { group.cancelAll() }
                guard let first = try await group.next() else { throw CancellationError() }
                return first
            }
        } catch {
            throw await describeFailure(of: Call(.GET, path, object: "endpoint"), error)
        }
    }
}
