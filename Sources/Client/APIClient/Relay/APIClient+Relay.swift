internal import APISchema
package import AsyncHTTPClient
package import FileAPI
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL
internal import Primitives

/// The deadline of a change that one node passes to another. Without it, a partition or a paused receiver could delay the change
/// until its client has given up and made others.
package enum RelayDeadline: Sendable {
    /// The change must not begin later. The request's body is in memory, so it can be sent again.
    case change(ContinuousClock.Instant)
    /// The same for a streamed body.
    case upload(ContinuousClock.Instant)
    /// The request must not arrive later. The receiver's own timeouts then bound each step.
    case arrival(ContinuousClock.Instant)

    fileprivate var header: (name: String, instant: ContinuousClock.Instant) {
        switch self {
        case .change(let instant), .upload(let instant): (APIHeader.expiry, instant)
        case .arrival(let instant): (APIHeader.arriveBy, instant)
        }
    }
}

extension APIClient {
    /// Sends a prepared request and returns the response, whatever its status. Nil if no connection could be made, so that the
    /// request may go to another node. `within` bounds the wait for the response's head.
    package func relay(_ request: HTTPClientRequest, within: Duration, deadline: RelayDeadline? = nil) async throws(FileFailure)
        -> HTTPClientResponse?
    {
        var request = request
        request.tlsConfiguration = try trust.configuration(for: address)
        do {
            return try await execute(request, within: within, deadline: deadline)
        } catch {
            let failure = await describeFailure(of: Call(request.method, "", object: "forwarded request"), error)
            if failure.wasNotSent { return nil }
            throw failure
        }
    }

    /// Sends the deadline as a time on the receiver's clock.
    func execute(_ request: HTTPClientRequest, within: Duration, deadline: RelayDeadline?) async throws -> HTTPClientResponse {
        let end = NIODeadline.now() + .nanoseconds(within.inNanoseconds)
        guard let deadline, request.method != .GET, request.method != .HEAD else { return try await http.execute(request, deadline: end) }
        func attempt() async throws -> (response: HTTPClientResponse, isRefused: Bool) {
            var copy = request
            copy.headers.replaceOrAdd(name: deadline.header.name, value: String(clocks.time(at: deadline.header.instant, on: address)))
            let response = try await http.execute(copy, deadline: end)
            guard let time = response.headers.first(name: APIHeader.clock).flatMap({ Int64($0) }) else { return (response, false) }
            clocks.record(time, on: address)
            return (response, true)
        }
        let (response, isRefused) = try await attempt()
        guard isRefused, case .change(let instant) = deadline, .now < instant else { return response }
        // It was refused although time is left, so the receiver's clock is ahead. Reading the body frees the connection.
        _ = try await response.body.collect(upTo: APILimits.requestBytes)
        return try await attempt().response
    }
}
