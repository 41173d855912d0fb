import NodeAPI
import S3Protocol
import Synchronization

/// Bounds and counts the requests of the S3 API.
final class S3Load: Sendable {
    private let limit: Int
    private let state = Mutex<(active: Int, responses: [Int: UInt64])>((0, [200: 0]))

    init(limit: Int) { self.limit = limit }

    /// Counts the request even if it throws.
    func begin() throws {
        let active = state.withLock { state in
            state.active += 1
            return state.active
        }
        guard active <= limit else { throw S3Error(.slowDown, "The node is serving \(limit) requests. Reduce your request rate.") }
    }

    func end(status: Int) {
        state.withLock { state in
            state.active -= 1
            state.responses[status, default: 0] += 1
        }
    }

    var metrics: [NodeStatus.Metric] {
        let (active, responses) = state.withLock { $0 }
        let counters = responses.sorted { $0.key < $1.key }.map {
            NodeStatus.Metric(
                name: "atoll_s3_requests_total", help: "S3 requests, by HTTP status.", kind: .counter, labels: [("code", "\($0.key)")],
                value: Double($0.value))
        }
        return counters + [.init(name: "atoll_s3_requests_in_flight", help: "S3 requests in flight.", kind: .gauge, value: Double(active))]
    }
}
