package import FileAPI
import Synchronization

/// What one request of the kernel has led to: operations of the seam, what they cost, and what they had to wait for. Bound to
/// the task that carries the request out, so that whoever is behind the seam can add to it.
package final class RequestTrace: Sendable {
    @TaskLocal package static var current: RequestTrace?

    /// An operation that was answered.
    package struct Step: Sendable {
        package let name: String
        package let cost: OperationCost
        /// Where its time went, as far as its node tells.
        package let waits: [TimePart]
        /// Why it was refused, where it was.
        package let refusal: String?
        /// Who answered.
        package let node: String
        /// Since the request began.
        package let endedAfter: Duration
    }

    /// Steps and refusals that are kept of one request; a wait of hours has more.
    private static let limit = 16

    struct Counts {
        var cost = OperationCost()
        var operations = 0
        /// Operations that were answered with a refusal.
        var refused = 0
        var repeats = 0
        var bytes: UInt64 = 0
        var chunks = 0

        /// Whether the request waited for another region, for chunks, or for a node that was unavailable.
        var hasWaited: Bool { repeats > 0 || cost != OperationCost() }
    }

    private struct State {
        var steps: [Step] = []
        var refusals: [String] = []
        var counts = Counts()
    }

    package let began = ContinuousClock.now
    private let state = Mutex(State())

    package init() {}

    package func add(
        _ operation: FileOperation, _ cost: OperationCost, _ waits: [TimePart] = [], by node: String, refusal: FileFailure? = nil
    ) {
        let after = ContinuousClock.now - began
        state.withLock { state in
            state.counts.operations += 1
            state.counts.cost = state.counts.cost + cost
            guard state.steps.count < Self.limit else { return }
            if refusal != nil { state.counts.refused += 1 }
            state.steps.append(
                Step(name: operation.name, cost: cost, waits: waits, refusal: refusal?.cause, node: node, endedAfter: after))
        }
    }

    /// It could not be done for now, and is tried again.
    package func repeats(because failure: FileFailure) {
        state.withLock { state in
            state.counts.repeats += 1
            guard state.refusals.count < Self.limit, state.refusals.last != failure.cause else { return }
            state.refusals.append(failure.cause)
        }
    }

    /// Content that was read or written.
    func moved(_ bytes: Int) { state.withLock { $0.counts.bytes += UInt64(bytes) } }

    /// A chunk was on this machine's disk.
    func foundChunk() { state.withLock { $0.counts.chunks += 1 } }

    package var steps: [Step] { state.withLock { $0.steps } }
    package var refusals: [String] { state.withLock { $0.refusals } }
    var counts: Counts { state.withLock { $0.counts } }
    package var repeats: Int { counts.repeats }
    package var cost: OperationCost { counts.cost }
    /// Operations that were answered.
    package var operations: Int { counts.operations }
    package var bytes: UInt64 { counts.bytes }
    /// Chunks that were on this machine's disk.
    var chunksFound: Int { counts.chunks }
}
