import FileAPI
import Primitives
import Synchronization

/// Runs the `NodeTable`: it serializes events, supplies the time, and passes on the effects.
final class Inodes: Sendable {
    /// Called outside the lock, on the thread of the event. It must not block.
    let perform = Hook<@Sendable (NodeTable.Effect) -> Void>()
    private let table: Mutex<NodeTable>
    private let options: MountOptions
    private let volume: CachingSession?

    init(options: MountOptions, volume: CachingSession?) {
        (self.options, self.volume) = (options, volume)
        let order: KnownAttributes.Order = options.kind == .nfs ? .byChange : .byRequest
        table = Mutex(NodeTable(root: options.root, order: order, snapshot: volume?.current, limit: options.knownLimit))
    }

    @discardableResult
    func with<Result: Sendable, Failure>(_ event: (inout NodeTable) throws(Failure) -> Result) throws(Failure) -> Result {
        var effects: [NodeTable.Effect] = []
        defer { for effect in effects { perform.function?(effect) } }
        return try table.withLock { table throws(Failure) in
            defer { if !table.effects.isEmpty { effects = exchange(&table.effects, with: []) } }
            return try event(&table)
        }
    }

    /// Whether a file that has only grown keeps its node in a new snapshot. The backing file of a passthrough open cannot grow.
    var followsAppends: Bool { !options.usesPassthrough }

    subscript(number: UInt64) -> Node? { table.withLock { $0[number] } }

    /// Call before requesting attributes, and pass the result on with them.
    func tick() -> UInt64 { table.withLock { $0.tick() } }

    /// `age`: seconds since the reply arrived.
    func freshness(asked: UInt64, age: Double = 0) -> NodeTable.Freshness {
        let lasts = options.cachesUntilReload && volume?.isCaching == true
        return NodeTable.Freshness(asked: asked, now: .now, seconds: max(0, options.attributeSeconds - age), lasts: lasts)
    }

    /// What a request is about, for people: a path within the mount, or the node id if it has none.
    func words(_ subject: RequestSubject) -> String {
        let path = table.withLock { $0.path(subject.number) } ?? "#\(subject.number)"
        return subject.name.map { (path == "/" ? "/" : path + "/") + String(decoding: $0, as: UTF8.self) } ?? path
    }
}
