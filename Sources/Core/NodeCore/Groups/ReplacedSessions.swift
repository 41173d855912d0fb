package import FileAPI
package import Primitives

/// A session of a client node, as the log names it.
package struct LoggedSession: Hashable, Comparable, Sendable, XDRCodable {
    package let node: NodeID
    package let session: SessionID

    package init(node: NodeID, session: SessionID) { (self.node, self.session) = (node, session) }

    package static func < (a: LoggedSession, b: LoggedSession) -> Bool { (a.node, a.session) < (b.node, b.session) }

    package func encode(to writer: inout XDRWriter) {
        writer.write(node)
        writer.write(session)
    }

    package init(from reader: inout XDRReader) throws(XDRError) { self.init(node: try reader.value(), session: try reader.value()) }
}

/// The sessions of a network file system that a successor has replaced. The log refuses their commands.
///
/// A node that was paused or cut off still has requests that its client has long since repeated elsewhere. Applied late, they would undo
/// newer changes. No time is safe to forget a session, so only the count is bounded.
struct ReplacedSessions: Sendable, XDRCodable {
    static let capacity = 16_384

    /// Oldest first.
    private var order: [LoggedSession] = []
    private var members: Set<LoggedSession> = []

    init() {}

    var isEmpty: Bool { order.isEmpty }

    func contains(_ session: LoggedSession) -> Bool { members.contains(session) }

    mutating func insert(_ session: LoggedSession) {
        guard members.insert(session).inserted else { return }
        order.append(session)
        if order.count > Self.capacity { members.remove(order.removeFirst()) }
    }

    func encode(to writer: inout XDRWriter) { writer.write(order) }

    init(from reader: inout XDRReader) throws(XDRError) {
        order = try reader.array(limit: Self.capacity)
        members = Set(order)
        guard members.count == order.count else { throw .badValue(what: "count of replaced sessions", value: UInt64(order.count)) }
    }
}
