internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Synchronization

/// The HTTP server's own metrics. Labels hold a route's template, never a requested path, so clients cannot add series.
final class HTTPMetrics: Sendable {
    private struct Route: Sendable {
        let labels: [(String, String)]
        let latency: LatencyHistogram
    }

    private let routes = Mutex<[Route]>([])
    private let successes = Atomic<UInt64>(0)
    private let clientErrors = Atomic<UInt64>(0)
    private let serverErrors = Atomic<UInt64>(0)

    /// Called once, before the server listens. The table cannot be passed to `init`, because it includes `/metrics`.
    func register(_ table: RouteTable) {
        let all = table.routes.map { Route(labels: [("method", $0.method.rawValue), ("route", $0.path)], latency: $0.latency) }
        routes.withLock { $0 = all }
    }

    /// `server_error` means that the node failed a client, so it includes neither probes nor refusals by a quota.
    func count(_ response: Response, to request: Request) {
        let path = (request.head.path ?? "").prefix { $0 != "?" }
        guard path != "/healthz", path != "/readyz" else { return }
        let isOverQuota = response.headers[.atollError] == FileFailure.Code.quotaExceeded.word
        switch response.status.code {
        case ..<400: successes.wrappingAdd(1, ordering: .relaxed)
        case ..<500: clientErrors.wrappingAdd(1, ordering: .relaxed)
        case _ where isOverQuota: clientErrors.wrappingAdd(1, ordering: .relaxed)
        default: serverErrors.wrappingAdd(1, ordering: .relaxed)
        }
    }

    var metrics: [NodeStatus.Metric] {
        let results: [(String, UInt64)] = [
            ("success", successes.load(ordering: .relaxed)), ("client_error", clientErrors.load(ordering: .relaxed)),
            ("server_error", serverErrors.load(ordering: .relaxed)),
        ]
        var out = results.map { result, count in
            NodeStatus.Metric(
                name: "atoll_requests_total", help: "HTTP requests answered, by the class of their status.", kind: .counter,
                labels: [("result", result)], value: Double(count))
        }
        for route in routes.withLock({ $0 }) {
            out += route.latency.metrics(
                name: "atoll_request_duration_seconds", help: "Time from an HTTP request's head to the response's head.",
                labels: route.labels)
        }
        return out
    }
}
