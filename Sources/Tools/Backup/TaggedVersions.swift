import APIClient
import Console
import FileAPI
import Primitives
import Transfers

/// Saves and restores the tagged versions of one volume.
struct TaggedVersions {
    private static let attempts = 10

    private let client: APIClient
    private let volume: FilesystemID

    init(_ client: APIClient, _ volume: FilesystemID) { (self.client, self.volume) = (client, volume) }

    /// Saves the tags as they were at one moment.
    func save(_ copy: (TreeSession) async throws -> SavedTree) async throws -> [TaggedTree] {
        var trees: [VersionID: SavedTree] = [:]
        var attempt = 1
        while true {
            let groups = Dictionary(grouping: try await client.tags(of: volume).filter { $0.name != VersionTag.restoreName }, by: \.version)
            do {
                // Newest first: those tags move most.
                for version in groups.keys.sorted(by: >) where trees[version] == nil {
                    trees[version] = try await TreeSession.with(client, volume, readOnly: true, version: version, copy)
                }
                return trees.sorted { $0.key < $1.key }.compactMap { version, tree in
                    groups[version].map { TaggedTree(tags: $0.map(\.name), version: version.rawValue, tree: tree) }
                }
            } catch let failure as FileFailure where failure.code == .notFound && attempt < Self.attempts {
                // A tag has moved, and retention has dropped its version.
                attempt += 1
            }
        }
    }

    /// Restores the tagged trees in order, and then the newest tree. `write` completes and verifies a tree in a volume that is empty or
    /// holds part of it.
    ///
    /// The tags record the progress: a tree is tagged once it is verified, and the volume is emptied only while its newest version is tagged.
    func restore(_ saved: SavedFilesystem, write: (SavedTree) async throws -> Void) async throws {
        guard let last = saved.tagged.last else { return try await write(saved.tree) }
        if try await client.tags(of: volume).isEmpty { try await client.setTag(VersionTag.restoreName, of: volume, to: VersionID(0)) }
        for item in saved.tagged {
            var version = try await client.tags(of: volume).first { item.tags.contains($0.name) }?.version
            if version == nil {
                try await emptyIfTagged()
                try await write(item.tree)
            }
            for name in item.tags { version = try await client.setTag(name, of: volume, to: version, client: "restore").version }
        }
        guard try await client.tags(of: volume).contains(where: { $0.name == VersionTag.restoreName }) else { return }
        if last.tree.digest != saved.tree.digest {
            try await emptyIfTagged()
            try await write(saved.tree)
        }
        try await client.deleteTag(VersionTag.restoreName, of: volume)
    }

    private func emptyIfTagged() async throws {
        let tagged = try await client.tags(of: volume).map(\.version)
        try await TreeSession.with(client, volume, readOnly: false) { session in
            if tagged.contains(try await session.sessionStatus().version) { try await session.perform(.rollback(to: VersionID(0))) }
        }
    }
}
