import NFSProtocol
package import NodeAPI
import Primitives

// What `/metrics` shows of the server (docs/reference/metrics.md), as of the last second.

extension NFSServer {
    package var metrics: [NodeStatus.Metric] {
        let (counts, figures) = (counts, figures)
        func gauge(_ name: String, _ help: String, _ value: Int) -> NodeStatus.Metric {
            NodeStatus.Metric(name: "atoll_nfs_\(name)", help: help, kind: .gauge, value: Double(value))
        }
        func counter(_ name: String, _ help: String, _ value: UInt64) -> NodeStatus.Metric {
            NodeStatus.Metric(name: "atoll_nfs_\(name)", help: help, kind: .counter, value: Double(value))
        }
        var metrics = [
            gauge("connections", "NFS client connections.", counts.connections),
            gauge("open_export", "1 if every host that reaches the NFS port is served, unless it is on loopback.", isOpenExport ? 1 : 0),
            gauge("tls_connections", "NFS client connections that use TLS.", counts.secured),
            gauge("reply_bytes", "Reply bytes that clients have not read yet.", counts.replyBytes),
            gauge("clients", "Established NFS clients.", counts.clients),
            gauge("sessions", "NFS sessions.", counts.sessions),
            gauge("states", "NFS states: opens, lock owners per file, and delegations.", counts.states),
            gauge("delegations", "Delegations currently held by clients.", counts.delegations.held),
            counter("delegations_granted_total", "Delegations granted.", counts.delegations.granted),
            counter("delegations_recalled_total", "Delegations recalled because of conflicting access.", counts.delegations.recalled),
            counter(
                "delegations_revoked_total", "Delegations revoked because the client did not return them in time.",
                counts.delegations.revoked),
            NodeStatus.Metric(name: "atoll_nfs_calls_total", help: "RPC records received.", kind: .counter, value: Double(counts.calls)),
            NodeStatus.Metric(
                name: "atoll_nfs_poll_seconds_total", help: "Time the server thread spent busy polling for nearby clients.",
                kind: .counter,
                value: Self.seconds(polled)),
        ]
        metrics += journals.map {
            NodeStatus.Metric(
                name: "atoll_nfs_working_copy_stalled", help: "1 while a volume's changes over NFS cannot be saved or published.",
                kind: .gauge,
                labels: [("volume", "\($0.volume)")], value: $0.isStalled ? 1 : 0)
        }
        for (number, operation) in figures.operations.enumerated() where operation.count > 0 {
            metrics += Self.metrics(NFSFigures.name(number), operation)
        }
        return metrics
    }

    private static func metrics(_ name: String, _ figures: NFSOperationFigures) -> [NodeStatus.Metric] {
        let label = ("operation", name)
        let time = "atoll_nfs_operation_seconds"
        let help = "Duration of NFS COMPOUND operations, including waits for the cluster."
        var metrics = [
            NodeStatus.Metric(
                name: "atoll_nfs_operations_total", help: "NFS COMPOUND operations.", kind: .counter, labels: [label],
                value: Double(figures.count)),
            NodeStatus.Metric(
                name: "atoll_nfs_operation_errors_total", help: "NFS COMPOUND operations that returned an error.", kind: .counter,
                labels: [label],
                value: Double(figures.errors)),
        ]
        var sum: UInt64 = 0
        for (place, count) in figures.classes.enumerated() {
            sum += count
            let bound = place < NFSOperationFigures.bounds.count ? "\(seconds(NFSOperationFigures.bounds[place]))" : "+Inf"
            metrics.append(
                NodeStatus.Metric(
                    name: time, help: help, kind: .histogram, labels: [label, ("le", bound)], value: Double(sum), suffix: "_bucket"))
        }
        metrics.append(
            NodeStatus.Metric(name: time, help: help, kind: .histogram, labels: [label], value: seconds(figures.time), suffix: "_sum"))
        metrics.append(
            NodeStatus.Metric(name: time, help: help, kind: .histogram, labels: [label], value: Double(figures.count), suffix: "_count"))
        return metrics
    }

    private static func seconds(_ duration: Duration) -> Double { Double(duration.inNanoseconds) / 1e9 }
}
