package import FileAPI
import FileService
package import Primitives
import Synchronization

extension MountedFiles {
    /// Entries that an open directory keeps at most.
    private static let keptEntries = 16_384

    /// Moves a read-only mount to `version`, in which the mounted directory is `root`. Returns when programs see it.
    package func move(to version: VersionID, root: InodeID, within limit: Duration) async throws(FileFailure) {
        let replacesRoot = try inode(NodeTable.root) != root
        try await moves.moving { () async throws(FileFailure) in
            _ = try await endpoint.perform(.reload(.exact(version), discard: true), within: limit)
            state.withLock { $0.nodes.replaceRoot(by: root) }
        }
        await renew(always: replacesRoot || volume?.isCaching != true)
    }

    /// Expires idle retries. Must run while the mount follows versions.
    package func expireRetries() async { await moves.run() }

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
