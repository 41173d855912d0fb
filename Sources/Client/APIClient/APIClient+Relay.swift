package import AsyncHTTPClient
package import FileAPI
internal import NIOCore
internal import NIOHTTP1
internal import Primitives

extension APIClient {
    /// Sends a prepared request once and returns the response, whatever its status. Nil if no connection could be made, so that the
    /// request may go to another node. `within` bounds the wait for the response's head.
    package func relay(_ request: HTTPClientRequest, within: Duration) async throws(FileFailure) -> HTTPClientResponse? {
        do {
            return try await http.execute(request, deadline: .now() + .nanoseconds(within.inNanoseconds))
        } catch {
            let failure = FileFailure(error, call: Call(request.method, "", object: "forwarded request"), address: address)
            if failure.wasNotSent { return nil }
            throw failure
        }
    }
}
