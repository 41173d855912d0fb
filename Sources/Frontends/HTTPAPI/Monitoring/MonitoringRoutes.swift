internal import APISchema
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI

/// The routes that probes and Prometheus call.
struct MonitoringRoutes: Sendable {
    let service: any NodeService
    let http: HTTPMetrics

    var all: [APIRoute] {
        let readiness = Readiness(service: service)
        return [
            APIRoute(
                method: .get, path: "/healthz", name: "getHealth",
                about: "200 while the node is ready or only has diverged replicas, 503 otherwise. The body is one word.",
                access: .open, gives: .text, otherStatuses: [(.serviceUnavailable, .text)]
            ) { _ in
                let status = await service.status()
                var response = Response.text(status.state + "\n")
                response.headers[.atollFingerprint] = status.clusterID.map { NodeReport.fingerprint(of: status.node, in: $0) }
                // A restart does not repair a diverged replica, and its rebuild needs a running node.
                let awaitsRebuild = status.state == "halted" && status.groups.allSatisfy { $0.halted == nil || $0.hasDiverged }
                if status.state != "ready", !awaitsRebuild { response.status = .serviceUnavailable }
                return response
            },
            APIRoute(
                method: .get, path: "/readyz", name: "getReadiness",
                about: "200 while the node is ready and reaches a majority of the catalog's voters, 503 otherwise. The body is one line.",
                access: .open, gives: .text, otherStatuses: [(.serviceUnavailable, .text)], followsNodeHeader: true
            ) { _ in
                guard case .notReady(let reason) = await readiness.verdict() else { return .text("ready\n") }
                var response = Response.text("not ready: \(reason)\n")
                response.status = .serviceUnavailable
                return response
            },
            APIRoute(
                method: .get, path: "/metrics", name: "getMetrics", about: "Counters, gauges and histograms in the Prometheus text format.",
                access: .openIf { $0.openMetrics }, gives: .text
            ) { _ in
                let metrics = await service.status(with: .metrics).metrics
                return .text(MetricsText.text(metrics + http.metrics), type: "text/plain; version=0.0.4; charset=utf-8")
            },
        ]
    }
}
