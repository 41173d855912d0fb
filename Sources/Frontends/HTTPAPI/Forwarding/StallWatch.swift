internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// Cancels a volume's request once this node's disk has stalled and another replica can serve it. New requests are forwarded then, but
/// those that have begun, and those of existing sessions, would wait until their timeout.
///
/// Only a client that repeats its request elsewhere asks for this. For any other, waiting is better: the disk may recover in time.
struct StallWatch: Sendable {
    private static let header = HTTPField.Name(APIHeader.cancelOnStall)!

    let request: APIRequest
    let service: any NodeService

    /// Calls the route's handler on this node.
    func serve(_ route: APIRoute) async throws -> Response {
        guard request.request.headers[Self.header] == "true" else { return try await route.handler(request) }
        return try await withThrowingTaskGroup(of: Response?.self) { group in
            group.addTask { try await route.handler(request) }
            group.addTask {
                await waitForSubstitute()
                return nil
            }
            defer { group.cancelAll() }
            if let response = try await group.next() ?? nil { return response }
            group.cancelAll()
            // The handler may have finished meanwhile.
            do { if let response = try await group.next() ?? nil { return response } } catch is CancellationError {}
            throw FileFailure(
                .timedOut, operation: request.request.method.rawValue, object: "request", cause: "this node's replica cannot make progress",
                hint: "outcome unknown; use another node")
        }
    }

    /// Also returns when the task is cancelled.
    private func waitForSubstitute() async {
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            var id = try? request.filesystemID()
            if id == nil, let session = try? request.namedSession() { id = await service.filesystem(ofSession: session) }
            guard let id, id.kind == .volume, await !service.substitutes(for: id).isEmpty else { continue }
            // A disk that is only slow finishes the request.
            let status = await service.status()
            if status.isDiskStalled || !status.slowNodes.contains(status.node) { return }
        }
    }
}
