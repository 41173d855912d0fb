import FileAPI
import Primitives
import Synchronization

// The kernel drops a file's attributes after every read and write, and requests them again before the next read. While a file of a network
// file system is open, the mount answers from what it knows until the attribute timeout has passed since it last asked the leader.

extension MountedFiles {
    /// Attributes for GETATTR, and the seconds for which the kernel may cache them.
    func recentStatus(_ number: UInt64) async throws(FileFailure) -> (attributes: FileAttributes, seconds: Double) {
        if let cached = cachedStatus(number) { return cached }
        let (asked, began) = (moment(), ContinuousClock.now)
        let attributes = try await status(number)
        state.withLock { state in
            // `status` also answers for a file that another host has removed, and learns nothing then.
            state.nodes.update(number) { if $0.opens > 0 { $0.use.checked = $0.known > asked ? (asked, began) : nil } }
        }
        return (attributes, lifetime(ofAttributes: number))
    }

    private func cachedStatus(_ number: UInt64) -> (attributes: FileAttributes, seconds: Double)? {
        guard options.kind == .nfs else { return nil }
        return state.withLock { state in
            // The mount may not know all names of a file with several, and would miss the removal of one.
            guard let checked = state.nodes[number]?.lastCheck, let known = state.nodes[number]?.attributes, known.links == 1 else {
                return nil
            }
            let seconds = options.attributeSeconds - (.now - checked) / .seconds(1)
            guard seconds > 0 else { return nil }
            let attributes = Self.told(known, state.nodes[number])
            state.nodes.update(number) { $0.wasTold(attributes, for: seconds) }
            return (attributes, seconds)
        }
    }
}
