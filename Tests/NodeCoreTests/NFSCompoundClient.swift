import FileAPI
import NFSProtocol
import NodeCore
import Primitives
import Simulation

/// The NFS server of one node of a cluster under virtual time, and a client on the same machine that sends it compounds.
final class NFSCompoundClient {
    struct Wrong: Error {}
    typealias ChangeInfo = NFSResults.ChangeInfo

    /// What the compounds of one call of a program came to.
    @dynamicMemberLookup struct Results {
        var told: NFSResults
        /// How long the client has waited, in round trips between the regions.
        var waits = 0
        /// What the server has asked of its node, in order.
        var asked: [String] = []

        subscript<Value>(dynamicMember path: KeyPath<NFSResults, Value>) -> Value { told[keyPath: path] }
        subscript<Value>(dynamicMember path: WritableKeyPath<NFSResults, Value>) -> Value {
            get { told[keyPath: path] }
            set { told[keyPath: path] = newValue }
        }
    }

    /// A compound that is under way.
    struct Sent {
        fileprivate let transaction: UInt32
        fileprivate let began: Instant
    }

    private let cluster: TestCluster
    private let node: Int
    private let filesystem: ExportID
    private let distance: Duration
    private let user: UInt32
    private var server: NFSState
    private let connection = ConnectionID(1)
    private var sessions: [SeamUser: SessionID] = [:]
    private var calls: [(id: NFSProtocol.CallID, request: RequestID)] = []
    private var asked: [String] = []
    private var replies: [UInt32: [UInt8]] = [:]
    private var transaction: UInt32 = 0
    private(set) var client: UInt64 = 0
    private var session: [UInt8] = []
    /// Of each slot.
    private var sequences = [UInt32](repeating: 0, count: 8)

    /// `distance`: the round trip in which waits are counted.
    init(_ cluster: TestCluster, _ filesystem: FilesystemID, on node: Int, distance: Duration, user: UInt32, name: String = "client") throws
    {
        self.cluster = cluster
        self.node = node
        self.filesystem = ExportID(filesystem)
        self.distance = distance
        self.user = user
        server = NFSState(
            squash: .none, identity: "n\(node)", scope: "test", started: WallTime(nanoseconds: 1_700_000_000_000_000_000))
        for owner in [0, RPCCredential.nobody] {
            let seam = SeamUser(filesystem: self.filesystem, user: owner, group: owner)
            sessions[seam] = try cluster.open(filesystem, on: node, options: seam.sessionOptions)
        }
        handle(.connected(connection, address: "192.0.2.1"))
        try connect(name)
    }

    private func connect(_ name: String) throws {
        let exchanged = try results(of: post([NFSCompound.exchangeID(name)]))
        client = exchanged.client
        let made = try results(of: post([NFSCompound.createSession(client, exchanged.sequence)]))
        guard exchanged.status == 0, made.status == 0 else { throw Wrong() }
        session = made.session
        guard try send([NFSCompound.reclaimComplete]).status == 0 else { throw Wrong() }
    }

    // MARK: The server and its node

    private func handle(_ event: NFSEvent) {
        var effects: [NFSEffect] = []
        server.handle(
            event, now: cluster.now, civil: WallTime(nanoseconds: 1_700_000_000_000_000_000 + cluster.now.nanoseconds), into: &effects)
        for effect in effects {
            switch effect {
            case .reply(_, let parts):
                let bytes = Array(parts.joined())
                replies[bytes[..<4].reduce(0) { $0 << 8 | UInt32($1) }] = bytes
            case .call(let id, .exports):
                handle(.answered(id, .exports([NFSExport(name: "s", filesystem: filesystem)])))
            case .call(let id, .file(let user, let operation, let payload)):
                asked.append(operation.name)
                let bytes: Payload? = if case .write = operation { cluster.hosts[node].insert(Array(payload)) } else { nil }
                let (session, end) = (sessions[user]!, cluster.now + .seconds(60))
                let request = cluster.begin(on: node) { .operation($0, session, operation, payload: bytes, deadline: end) }
                calls.append((id, request))
            case .callBack, .dial, .beginTLS, .close, .endSession: break
            }
        }
    }

    /// Takes the node's answers to the server.
    private func pump() {
        let host = cluster.hosts[node]
        while let place = calls.firstIndex(where: { host.replies[$0.request] != nil }) {
            let call = calls.remove(at: place)
            switch host.replies.removeValue(forKey: call.request) {
            case .outcome(let outcome, let buffer)?:
                let data = buffer.flatMap { host.buffers.removeValue(forKey: $0) } ?? []
                handle(.answered(call.id, .value(outcome.value, data: data)))
            case .failed(let failure)?: handle(.answered(call.id, .failed(failure)))
            default: preconditionFailure("an operation was answered with something else")
            }
        }
    }

    func run(for time: Duration) {
        cluster.run(for: time) {
            pump()
            return false
        }
    }

    // MARK: Compounds

    private func post(_ operations: [[UInt8]]) -> UInt32 {
        transaction += 1
        handle(.record(connection, NFSCompound.record(operations, transaction: transaction, user: user)))
        return transaction
    }

    private func results(of transaction: UInt32) throws -> NFSResults {
        let isAnswered = cluster.run(for: .seconds(90)) {
            pump()
            return replies[transaction] != nil
        }
        guard isAnswered, let reply = replies.removeValue(forKey: transaction) else { throw Wrong() }
        return try NFSResults(reply: reply)
    }

    /// Sends one, with SEQUENCE first, and reads what came of it.
    func send(_ operations: [[UInt8]]) throws -> Results {
        asked = []
        return try finish(begin(operations))
    }

    /// At most one at a time in each of eight slots.
    func begin(_ operations: [[UInt8]], slot: Int = 0) -> Sent {
        sequences[slot] += 1
        let head = NFSCompound.sequence(session, sequences[slot], slot: slot)
        return Sent(transaction: post([head] + operations), began: cluster.now)
    }

    func finish(_ sent: Sent) throws -> Results {
        let told = try results(of: sent.transaction)
        let (waited, trip) = ((cluster.now - sent.began).inNanoseconds, distance.inNanoseconds)
        return Results(told: told, waits: Int((waited + trip / 2) / trip), asked: asked)
    }
}
