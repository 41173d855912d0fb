package import AsyncHTTPClient
package import FileAPI
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL
internal import Primitives

extension APIClient {
    /// Sends a prepared request once and returns the response, whatever its status. Nil if no connection could be made, so that the
    /// request may go to another node. `within` bounds the wait for the response's head.
    package func relay(_ request: HTTPClientRequest, within: Duration) async throws(FileFailure) -> HTTPClientResponse? {
        var request = request
        request.tlsConfiguration = try trust.configuration(for: address)
        do {
            return try await http.execute(request, deadline: .now() + .nanoseconds(within.inNanoseconds))
        } catch {
            let failure = await describeFailure(of: Call(request.method, "", object: "forwarded request"), error)
            if failure.wasNotSent { return nil }
            throw failure
        }
    }
}
