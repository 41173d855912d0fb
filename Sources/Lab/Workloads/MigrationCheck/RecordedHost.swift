internal import FileTrace

/// One mount. On a volume it would see the commits made before it mounted, and would commit at the latest when it ends.
struct RecordedHost: Sendable {
    /// The assumed bound on the difference between two machines' clocks.
    static let skewMax = Duration.seconds(1)
    /// A read can see a change that began this much later, since events carry the time at which their request began.
    static let reorderingMax = Duration.seconds(1)

    let name: String
    /// Distinguishes the recordings of a file system. The clients of one recording share its clock.
    let recording: Int
    /// Nil if the recording has no mount times. Such a host counts as mounted all the time.
    let mount: Trace.Mount?

    /// What another host's changes require for this host to see them on a volume.
    enum Need: Comparable { case commit, commitAndReload }

    private func skew(to other: RecordedHost) -> Duration { mount?.machine == other.mount?.machine ? .zero : Self.skewMax }

    private func ends(before other: RecordedHost) -> Bool {
        guard let ended = mount?.ended, let mounted = other.mount?.mounted else { return false }
        return ended + skew(to: other) <= mounted
    }

    /// Whether the two may have been mounted at the same time.
    func overlaps(_ other: RecordedHost) -> Bool { !ends(before: other) && !other.ends(before: self) }

    /// Nil if a read at `time` depends on none of the writer's changes, or would see them anyway. `changes` are in ascending order.
    func need(toSee changes: [Duration], of writer: RecordedHost, at time: Duration) -> Need? {
        guard !changes.isEmpty, overlaps(writer) else { return nil }
        guard recording == writer.recording || (mount != nil && writer.mount != nil) else { return .commitAndReload }
        let limit = time + Self.reorderingMax + skew(to: writer)
        var (low, high) = (0, changes.count)
        while low < high {
            let middle = (low + high) / 2
            if changes[middle] <= limit { low = middle + 1 } else { high = middle }
        }
        guard low > 0 else { return nil }
        guard let mounted = mount?.mounted else { return .commitAndReload }
        return changes[low - 1] + skew(to: writer) < mounted ? .commit : .commitAndReload
    }
}
