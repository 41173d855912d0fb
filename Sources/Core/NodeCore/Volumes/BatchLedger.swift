import FileAPI

/// The batches that a volume session is running, and the results of its latest ones.
struct BatchLedger {
    static let capacity = 16

    /// One entry for each request, so a repeated batch may have several.
    private var running: [(id: UInt64, files: Int)] = []
    private var results: [(id: UInt64, result: BatchResult)] = []

    /// The files with content in the running batches.
    var filesInFlight: Int { running.reduce(0) { $0 + $1.files } }

    func result(of id: UInt64) -> BatchResult? { results.last { $0.id == id }?.result }

    mutating func begin(_ id: UInt64, files: Int) { running.append((id, files)) }

    mutating func end(_ id: UInt64) { if let index = running.firstIndex(where: { $0.id == id }) { running.remove(at: index) } }

    /// A result outlives `capacity` later ones while a repetition of its batch is still running.
    mutating func record(_ result: BatchResult, of id: UInt64) {
        results.append((id, result))
        let awaited = results.dropLast(Self.capacity).filter { old in running.contains { $0.id == old.id } }
        results = awaited + results.suffix(Self.capacity)
    }
}
