import CFuse
import FileAPI
import Glibc
import Primitives
import Synchronization

/// Requests to the mount itself, made through extended attributes of its root (docs/internals/mount.md#requests-to-a-mount).
///
/// A caller submits a request by setting `atoll.request.ID`, so the kernel checks that it may write there. Reading `atoll.reply.ID.0`
/// then runs the request and returns the first page of its reply. That is a second call because the kernel locks the root during the
/// first. A caller that cannot set the attribute reads `atoll.request.ID.REQUEST` instead, and the mount checks its rights.
package final class MountControl: Sendable {
    /// A shorter page is the last.
    package static let pageBytes = 60_000
    /// Reading this attribute of a file puts it in the mount's disk cache. The value is empty, or says why the cache has refused the file.
    /// A small file has none.
    package static let cacheAttribute = "atoll.cache"
    /// The same, but it only checks that the file is still cached.
    package static let cachedAttribute = "atoll.cached"
    private static let capacity = 256

    package enum Call: Equatable {
        case request(id: UInt64, inline: [UInt8])
        case reply(id: UInt64, page: Int)

        package var name: String {
            switch self {
            case .request(let id, let inline): "atoll.request.\(id)" + (inline.isEmpty ? "" : "." + String(decoding: inline, as: UTF8.self))
            case .reply(let id, let page): "atoll.reply.\(id).\(page)"
            }
        }

        init?(_ name: [UInt8]) {
            guard name.starts(with: "atoll.re".utf8) else { return nil }
            let parts = name.split(separator: UInt8(ascii: "."), maxSplits: 3, omittingEmptySubsequences: false)
            let words = parts.map { String(decoding: $0, as: UTF8.self) }
            guard parts.count >= 3, let id = UInt64(words[2]) else { return nil }
            if words[1] == "request" {
                self = .request(id: id, inline: parts.count > 3 ? Array(parts[3]) : [])
            } else if words[1] == "reply", parts.count > 3, let page = UInt16(words[3]) {
                self = .reply(id: id, page: Int(page))
            } else {
                return nil
            }
        }
    }

    /// Runs a request, and returns its reply. Without it the mount accepts no requests.
    package let handler = Hook<@Sendable ([UInt8]) async -> [UInt8]>()
    /// Requests that have not run, and replies that have not been read to their end; the oldest first.
    private let entries = Mutex<[(id: UInt64, bytes: [UInt8], isReply: Bool)]>([])

    /// Called by the sender of a commit or a reload, whose reply reports any page that the node refuses. The mount itself could have dirty
    /// pages written only by invalidating them, which races with writes in flight.
    package static func writeMappedPages(at path: String) {
        let root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard root >= 0 else { return }
        _ = atoll_syncfs(root)
        close(root)
    }

    func submit(_ id: UInt64, _ request: [UInt8]) -> Bool {
        guard handler.function != nil else { return false }
        keep(id, request, isReply: false)
        return true
    }

    /// Nil if there is no such request or reply.
    func page(_ page: Int, of id: UInt64) async -> [UInt8]? {
        let entry = entries.withLock { entries in
            entries.firstIndex { $0.id == id && $0.isReply == (page > 0) }.map { entries.remove(at: $0) }
        }
        guard let entry, let handler = handler.function else { return nil }
        let reply = entry.isReply ? entry.bytes : await handler(entry.bytes)
        let bytes = Array(reply.dropFirst(page * Self.pageBytes).prefix(Self.pageBytes))
        if bytes.count == Self.pageBytes { keep(id, reply, isReply: true) }
        return bytes
    }

    private func keep(_ id: UInt64, _ bytes: [UInt8], isReply: Bool) {
        entries.withLock { $0 = $0.suffix(Self.capacity - 1) + [(id, bytes, isReply)] }
    }
}

extension FUSESession {
    func answer(_ request: fuse_req_t, _ call: MountControl.Call, room: Int) {
        carryOut(request, .init(.getxattr, NodeTable.root)) { [self] asked throws(FileFailure) in
            switch call {
            case .request(let id, let inline):
                guard try await mayControl(asked) else { throw .refused(.permissionDenied, "request", "the caller may not write here") }
                guard control.submit(id, inline) else { throw .refused(.notSupported, "request", "this mount accepts no requests") }
                asked.reply(attribute: [], room: room)
            case .reply(let id, let page):
                guard let bytes = await control.page(page, of: id) else { throw .refused(.noData, "request", "there is no such request") }
                asked.reply(attribute: bytes, room: room)
            }
        }
    }

    /// The kernel has checked that the caller may read the file.
    func cacheFile(_ request: fuse_req_t, _ number: UInt64, fills: Bool, room: Int) {
        carryOut(request, .init(.getxattr, number), isSlow: true) { [self] asked throws(FileFailure) in
            var refusal: String?
            do {
                if let warmer = files.warmer, options.kind == .volume, let node = files.inodes[number], node.type == .file,
                    node.size > FileManifest.sizeThreshold
                {
                    try await warmer.add(NodeSource(calls: files.calls, number: number), fills: fills)
                    refusal = ""
                }
            } catch let failure as MountFailure {
                refusal = failure.description
            } catch {
                throw error as? FileFailure ?? .refused(.wouldBlock, "cache", "interrupted")
            }
            guard let refusal else { throw .refused(.noData, "cache", "the mount does not cache this file") }
            asked.reply(attribute: Array(refusal.utf8), room: room)
        }
    }

    /// For a caller whose setxattr(2) the kernel has refused. On a writable mount that refusal is final, as for a read-only bind mount.
    /// The exception is a mounter who is its only user, and may not write to its root.
    private func mayControl(_ asked: FUSERequest) async throws(FileFailure) -> Bool {
        let caller = asked.credentials
        let isMounter = caller.user == geteuid()
        if isMounter, options.readOnly || !Self.knowsAllUsers { return true }
        guard options.readOnly || isMounter && !options.allowsOthers && caller.user != 0 else { return false }
        let root = try await files.attributes.status(NodeTable.root).attributes.shared(with: options.group)
        let bit: UInt32 = caller.user == root.owner ? 0o200 : root.hasACL ? 0 : caller.isRootOrMember(of: root.group) ? 0o020 : 0o002
        return (root.mode & bit != 0) == options.readOnly
    }
}
