package import FileAPI
import FileService
package import Primitives
import Synchronization

extension MountedFiles {
    /// The kernel repeats a lookup only once after ESTALE, so the next move leaves it this much time.
    private static let retryTime = Duration.milliseconds(500)
    /// Entries that an open directory keeps at most.
    private static let keptEntries = 16_384

    /// Moves a read-only mount to `version`, in which the mounted directory is `root`. Returns when programs see it.
    package func move(to version: VersionID, root: InodeID, within limit: Duration) async throws(FileFailure) {
        if let last = state.withLock({ $0.lastStale }) { try? await Task.sleep(until: last + Self.retryTime) }
        let replacesRoot = try inode(NodeTable.root) != root
        do {
            let change = Flight()
            if replacesRoot { state.withLock { $0.rootChange = change } }
            defer {
                state.withLock { $0.rootChange = nil }
                change.end()
            }
            _ = try await endpoint.perform(.reload(.exact(version), discard: true), within: limit)
            state.withLock { $0.nodes.replaceRoot(by: root) }
        }
        await renew(always: replacesRoot || volume?.isCaching != true)
    }

    /// Delays an ESTALE. The kernel then repeats the lookup once, and must find the new root.
    func willReplyStale() async {
        guard options.follows else { return }
        state.withLock { $0.lastStale = .now }
        await state.withLock { $0.rootChange }?.wait()
    }

    /// Opens a directory. A mount that follows versions lists it at once, because a move may remove it, and the kernel retries only the open.
    func openListing(_ number: UInt64) async throws(FileFailure) -> UInt64 {
        guard options.follows else { return try openDirectory(number) }
        let directory = try inode(number)
        var listing = try await page(of: directory, after: 0, limit: Self.pageEntries)
        while !listing.isLast, listing.page.count < Self.keptEntries, let cookie = listing.page.last?.cookie {
            let more = try await page(of: directory, after: cookie)
            listing.page += more.page
            listing.isLast = more.isLast
        }
        (listing.node, listing.isKept) = (number, true)
        let open = try openDirectory(number)
        state.withLock { $0.directories[open] = listing }
        return open
    }
}
