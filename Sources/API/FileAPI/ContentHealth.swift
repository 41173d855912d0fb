package import Primitives

/// What a survey of the nodes has found of the chunks of a file system, those of its retained versions included.
package struct ContentHealth: Hashable, Sendable {
    /// From the least to the most severe. The raw values appear in JSON and in metrics.
    package enum State: String, CaseIterable, Sendable {
        /// Every chunk is stored on two reachable nodes or more.
        case redundant
        case singleCopy = "single_copy"
        /// No reachable node has some chunks, and a node that is down may have them.
        case unreachable
        /// Every node that could have some chunks has answered that it does not.
        case lost
    }

    /// Content that a region is to store, and that none of its reachable nodes has.
    package struct Gap: Hashable, Sendable {
        package let region: RegionID
        /// A chunk may be counted once for each file that refers to it.
        package var bytes: UInt64

        package init(region: RegionID, bytes: UInt64) { (self.region, self.bytes) = (region, bytes) }
    }

    package let filesystem: FilesystemID
    /// Such as `volume 'data'`.
    package let subject: String
    package var unreachableChunks: UInt64 = 0
    /// The files of the newest version that have such chunks.
    package var unreachableFiles: UInt64 = 0
    /// The names of the nodes that may hold chunks and did not answer.
    package var silentNodes: [String] = []
    /// The names of the nodes that have the only reachable copy of some chunk.
    package var soleHolders: [String] = []
    package var gaps: [Gap] = []

    package init(filesystem: FilesystemID, subject: String) { (self.filesystem, self.subject) = (filesystem, subject) }

    package var state: State {
        guard unreachableChunks == 0 else { return silentNodes.isEmpty ? .lost : .unreachable }
        return soleHolders.isEmpty ? .redundant : .singleCopy
    }

    /// Whether the node with this name may have the last copy of some chunk.
    package func dependsOn(_ node: String) -> Bool { soleHolders.contains(node) || state == .unreachable && silentNodes.contains(node) }

    /// Completes "SUBJECT has …".
    package var condition: String {
        let place = unreachableFiles == 0 ? "older versions" : unreachableFiles == 1 ? "1 file" : "\(unreachableFiles) files"
        return switch state {
        case .redundant: "two or more copies of all its content"
        case .singleCopy: "content with a single copy, on \(Self.list(soleHolders))"
        case .unreachable: "unreachable content in \(place), which may be on \(Self.list(silentNodes))"
        case .lost: "lost content in \(place)"
        }
    }

    package var advice: String {
        let listing = "`atoll check content \(filesystem)` lists the files"
        return switch state {
        case .redundant: ""
        case .singleCopy: silentNodes.isEmpty ? "if this lasts, add a node or keep a backup" : "start \(Self.list(silentNodes))"
        case .unreachable: "start or reconnect the missing nodes; \(listing)"
        case .lost: "upload it again, or restore it from a backup; \(listing)"
        }
    }

    private static func list(_ names: [String]) -> String {
        names.prefix(5).joined(separator: ", ") + (names.count > 5 ? " and \(names.count - 5) more" : "")
    }
}
