internal import APIClient
internal import FileAPI
internal import Synchronization

/// The sessions that this node opened on other nodes for its clients.
final class ForwardedSessions: Sendable {
    /// Where a session is.
    struct Holder: Sendable {
        let address: String

        /// The address for a request. A session that was opened over plain HTTP may be on a node without HTTPS.
        func address(for operation: String, isSecure: Bool) throws(FileFailure) -> String {
            guard !isSecure || APIAddress.isSecure(address) else { throw .needsHTTPS(operation, nodes: ["the node at \(address)"]) }
            return address
        }
    }

    private struct State {
        var entries: [SessionID: (holder: Holder, lastUse: UInt64)] = [:]
        var clock: UInt64 = 0
    }

    private let limit: Int
    private let state = Mutex(State())

    init(limit: Int = 65_536) { self.limit = limit }

    /// A client that never closes its session leaves an entry behind, so a full table drops its least recently used half.
    func add(_ session: SessionID, at holder: Holder) {
        state.withLock { state in
            if state.entries.count >= limit {
                let median = state.entries.values.map(\.lastUse).sorted()[limit / 2]
                state.entries = state.entries.filter { $0.value.lastUse >= median }
            }
            state.clock += 1
            state.entries[session] = (holder, state.clock)
        }
    }

    func holder(of session: SessionID) -> Holder? {
        state.withLock { state in
            guard let holder = state.entries[session]?.holder else { return nil }
            state.clock += 1
            state.entries[session] = (holder, state.clock)
            return holder
        }
    }

    func remove(_ session: SessionID) { state.withLock { $0.entries[session] = nil } }
}
