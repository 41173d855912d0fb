internal import APISchema
internal import Catalog
internal import FileAPI
internal import HTTPTypes
internal import Primitives
internal import Synchronization

/// Refuses the `atoll` program of a release below the floor, and says what to install. Other clients of the API state no level.
///
/// Programs state their level in a header from level 25 on. A mount of level 24 is recognised by naming its session's node in each request,
/// which older mounts do not. An older mount is therefore refused at the first operation of its session.
final class ClientLevels: Sendable {
    /// What the headers of a request or of a connection say about its client.
    struct Sender: Sendable {
        let level: FeatureLevel?
        let namesNode: Bool

        init(level: String?, node: String?) {
            (self.level, namesNode) = (level.flatMap { UInt16($0) }.map { FeatureLevel($0) }, node != nil)
        }
        init(_ headers: HTTPFields) { self.init(level: headers[.atollFeatureLevel], node: headers[.atollNode]) }

        var isTooOld: Bool { level.map { $0 < .floor } ?? false }
        var readsReasons: Bool { level.map { $0 >= .failureReasons } ?? false }
    }

    private static let sessionsMax = 4_096
    /// The sessions that a mount has opened without stating its level.
    private let unstated = Mutex(LRUTable<SessionID, FilesystemKind>())

    static func requireSupported(_ headers: HTTPFields) throws(FileFailure) {
        if Sender(headers).isTooOld { throw refusal() }
    }

    func noteOpened(_ session: SessionID, on kind: FilesystemKind, with options: SessionOptions, _ headers: HTTPFields) {
        // Only mounts combine these options, each of which serves another kind of file system.
        guard options.keepsNumbers, options.asksOnce, headers[.atollFeatureLevel] == nil else { return }
        unstated.withLock { sessions in
            sessions.insert(session, kind)
            if sessions.count > Self.sessionsMax, let oldest = sessions.oldest { sessions.remove(oldest.key) }
        }
    }

    func admitOperation(in session: SessionID, from sender: Sender) throws(FileFailure) {
        if sender.isTooOld { throw Self.refusal() }
        guard sender.level == nil, !sender.namesNode else { return }
        guard let kind = unstated.withLock({ $0.use(session) }) else { return }
        // A running mount of a network file system logs a refusal only if it has this code.
        throw Self.refusal(kind == .nfs ? .readOnly : .notSupported)
    }

    private static func refusal(_ code: FileFailure.Code = .notSupported) -> FileFailure {
        FileFailure(
            code, operation: "use", object: "cluster",
            cause: "the mount's release is too old for a cluster that runs atoll \(Release.number)",
            hint: "install atoll \(Release.number) on this host, then mount again")
    }
}
