import Dispatch

/// Bounds the transfers in flight: eight single files, or three batches, or a mix of them.
struct TaskWindow {
    /// The share of the window that a transfer takes.
    enum Weight: Int, Sendable {
        case file = 3
        case batch = 8
    }

    typealias Group = ThrowingTaskGroup<Weight, any Error>

    private static let capacity = 24
    private var load = 0

    /// Waits until there is room, and starts `body`. Throws the failure of an earlier transfer.
    mutating func start(_ weight: Weight, in group: inout Group, _ body: @escaping @Sendable () async throws -> Void) async throws {
        while load + weight.rawValue > Self.capacity, let finished = try await group.next() { load -= finished.rawValue }
        load += weight.rawValue
        group.addTask {
            try await body()
            return weight
        }
    }
}

/// Runs local file system calls on another thread, so that a slow disk blocks no task.
func onDiskThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
    try await withCheckedThrowingContinuation { continuation in
        DispatchQueue.global().async { continuation.resume(with: Result { try body() }) }
    }
}

extension Array {
    /// Consecutive parts of at most `size` elements.
    func parts(of size: Int) -> some Sequence<[Element]> {
        stride(from: 0, to: count, by: size).lazy.map { Array(self[$0..<Swift.min($0 + size, count)]) }
    }
}
