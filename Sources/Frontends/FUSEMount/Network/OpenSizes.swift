import FileAPI
import FileService

/// Keeps the kernel's size of open files about as fresh as their attributes.
///
/// Appends, `sendfile`, `splice` and `copy_file_range` use the cached size without asking, however old it is. So the mount asks by itself.
struct OpenSizes: Sendable {
    /// Files that are checked each second. With more open files, each waits longer for its turn.
    private static let limit = 256

    let calls: SessionCalls
    let inodes: Inodes
    let kernel: KernelCache
    let lifetime: Duration

    /// Runs until it is cancelled.
    func run() async {
        var checked: [UInt64: ContinuousClock.Instant] = [:]
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            let now = ContinuousClock.now
            // The size of a file with pending writes follows those.
            let open = inodes.with { table in Set(table.opens.files.values.map(\.node)).filter { table[$0]?.pending == nil } }
            checked = Dictionary(uniqueKeysWithValues: open.map { ($0, checked[$0] ?? now - .seconds(1)) })
            let due = checked.filter { now - $0.value >= lifetime }.sorted { $0.value < $1.value }.prefix(Self.limit).map(\.key)
            for number in due { checked[number] = now }
            await due.concurrently(width: 64) { try? await refresh($0) }
        }
    }

    private func refresh(_ number: UInt64) async throws(FileFailure) {
        let (asked, began) = (inodes.tick(), ContinuousClock.now)
        guard let node = inodes[number], node.opens > 0 else { return }
        if node.lastCheck.map({ began - $0 >= lifetime / 2 }) ?? true {
            let attributes = try await calls.stat(number)
            inodes.with { table in
                table.learn(number, attributes, asked: asked)
                table.didCheck(number, asked: asked, at: began)
            }
        }
        if inodes[number]?.isSizeBehind == true { try await kernel.reconcile(number) }
    }
}
