import Encryption
import Primitives
package import Storage
import Synchronization

/// A bucket in memory that fails as real ones do.
package final class SimulatedObjectStore: ObjectStore {
    package enum Condition: CaseIterable, Sendable {
        case healthy
        /// Refuses every request.
        case down
        /// Refuses half of the requests.
        case throttling
        /// Half of the requests time out. A change that timed out takes effect at some later request.
        case slow
    }

    private struct State {
        var objects: [String: [UInt8]] = [:]
        var condition = Condition.healthy
        var delayed: [(key: String, bytes: [UInt8]?)] = []
        var random: SeededGenerator
    }

    package let location = "s3://simulated/"
    private let state: Mutex<State>

    package init(seed: UInt64) { state = Mutex(State(random: SeededGenerator(seed: seed))) }

    package var condition: Condition {
        get { state.withLock { $0.condition } }
        set { state.withLock { $0.condition = newValue } }
    }

    /// For checkers; not subject to faults.
    package var objects: [String: [UInt8]] {
        get { state.withLock { $0.objects } }
        set { state.withLock { $0.objects = newValue } }
    }

    func nonce() -> UInt64 { state.withLock { $0.random.next() } }

    func newKey() -> EncryptionKey { EncryptionKey(Digest(words: (nonce(), nonce(), nonce(), nonce()))) }

    /// Ends all faults and applies the delayed changes.
    func heal() {
        state.withLock { state in
            for (key, bytes) in state.delayed { state.objects[key] = bytes }
            (state.delayed, state.condition) = ([], .healthy)
        }
    }

    package func put(_ bytes: [UInt8], to key: String) throws(StorageError) { try request(changing: (key, bytes)) }
    package func delete(_ key: String) throws(StorageError) { try request(changing: (key, nil)) }

    package func get(_ key: String, range: Range<UInt64>) throws(StorageError) -> SharedBytes? {
        try request()
        return objects[key].map { SharedBytes($0.dropFirst(Int(range.lowerBound)).prefix(range.count)) }
    }

    package func copy(_ source: String, to key: String) throws(StorageError) -> Bool {
        let bytes = objects[source]
        try request(changing: bytes.map { (key, $0) })
        return bytes != nil
    }

    package func list(prefix: String) throws(StorageError) -> [StoredObject] {
        try request()
        return objects.sorted { $0.key < $1.key }.filter { $0.key.hasPrefix(prefix) }.map { StoredObject(key: $0, size: UInt64($1.count)) }
    }

    private func request(changing change: (key: String, bytes: [UInt8]?)? = nil) throws(StorageError) {
        let failure: Condition? = state.withLock { state in
            if !state.delayed.isEmpty, state.random.below(8) == 0 {
                let late = state.delayed.remove(at: state.random.below(state.delayed.count))
                state.objects[late.key] = late.bytes
            }
            if state.condition == .down || (state.condition != .healthy && state.random.below(2) == 0) {
                if state.condition == .slow, let change { state.delayed.append(change) }
                return state.condition
            }
            if let change { state.objects[change.key] = change.bytes }
            return nil
        }
        if let failure { throw .objectStore("the bucket is \(failure)") }
    }
}
