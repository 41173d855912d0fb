import Namespace
import Primitives

/// A change set on its way, computed once by the request that publishes it.
struct Publication {
    /// What the session holds when this is published.
    let tree: NamespaceTree
    /// In one entry.
    var whole: NamespaceOperation?
    /// Or in parts of this.
    var bytes: [UInt8] = []
    var upload: UploadID?
    var digest = Digest.zero
    let info: CommitInfo

    var parts: UInt32 { UInt32((bytes.count + CommitUploads.partBytes - 1) / CommitUploads.partBytes) }
    func part(_ number: UInt32) -> [UInt8] {
        let start = Int(number) * CommitUploads.partBytes
        return Array(bytes[start..<min(bytes.count, start + CommitUploads.partBytes)])
    }
}
