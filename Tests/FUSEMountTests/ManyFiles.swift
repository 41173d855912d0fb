import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

@testable import FUSEMount

/// A directory of many files, behind the seam of a mount, listed as nodes do it: in the order of hashes. It counts what is asked.
final class ManyFiles: MountableSession {
    struct State {
        var stats = 0
        var listings = 0
        var entries = 0
    }
    let state = Mutex(State())
    let files: [FileEntry]

    init(_ count: Int) {
        // Steps of the golden ratio spread as evenly as hashes, and are the same in each run.
        files = (1...UInt64(count)).map { number in
            FileEntry(
                name: Array("file-\(number)".utf8), attributes: Self.attributes(100 + number),
                cookie: max(16, (number &* 0x9e37_79b9_7f4a_7c15) >> 1))
        }.sorted { $0.cookie < $1.cookie }
    }

    private static func attributes(_ inode: UInt64) -> FileAttributes {
        let time = WallTime(nanoseconds: 0)
        return FileAttributes(
            inode: InodeID(inode), type: .file, mode: 0o644, links: 1, owner: 0, group: 0, size: 1, accessed: time, modified: time,
            changed: time, changeID: 1)
    }

    /// As `NamespaceTree.readDirectory`.
    func page(after cookie: UInt64, limit: UInt32) -> (entries: [FileEntry], next: UInt64?) {
        let begin = files.firstIndex { $0.cookie > cookie } ?? files.endIndex
        let page = files[begin...].prefix(Int(limit))
        return (Array(page), page.endIndex == files.endIndex ? nil : page.last?.cookie)
    }

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        switch operation {
        case .stat(let path, _):
            state.withLock { $0.stats += 1 }
            if let number = path.components.last.flatMap({ UInt64(String(decoding: $0.dropFirst(5), as: UTF8.self)) }) {
                return (FileOutcome(value: .attributes(Self.attributes(100 + number)), cost: OperationCost()), nil)
            }
        case .list(_, let cookie, let limit):
            let page = page(after: cookie, limit: limit)
            state.withLock { ($0.listings, $0.entries) = ($0.listings + 1, $0.entries + page.entries.count) }
            return (FileOutcome(value: .entries(page.entries, nextCookie: page.next), cost: OperationCost()), nil)
        default: break
        }
        throw FileFailure(.notSupported, operation: operation.name, object: "directory", cause: "the test has it so")
    }
}
