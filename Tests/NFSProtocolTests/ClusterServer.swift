import NFSProtocol
import Primitives
import SettingsFiles
import Simulation
import TestSupport
import Workloads

/// A simulated cluster of three nodes in the home region, and a far one.
///
/// `server …` (`ScriptedSettings`: another cluster, whose nodes have such servers), `share NAME [quota=BYTES]`, `answer` (to what `hold` did not wait for),
/// `pass seconds=N`, `restart [node=N]` (the node of the clients, who go on at another one if it is said). `at node=N` (clients that come next are of that one; the others stay where they are). `crash leader|home` (the
/// machines lose power, and are back after 5 s). What was `performed`, and `holders`, are not compared: they are no replies.
final class ClusterServer: ScriptServer {
    private struct Connection {
        let now: ConnectionID
        let address: String
    }

    let seed: UInt64
    private let firstNode: Int
    private let hasFaults: Bool
    private var chance: SeededGenerator
    private var cluster: NFSCluster!
    /// From 1, as scripts have them.
    private var number = 1
    /// By what the clients take them for.
    private var connections: [ConnectionID: Connection] = [:]
    private var nextConnection: UInt64 = 0
    /// Nodes that `at` has named.
    private var serving: Set<Int> = []
    private var shares = 0
    /// Requests that were not waited for.
    private var held = 0
    private(set) var disturbances = 0
    private var (sparesLeaders, isRepeatable) = (false, false)
    var isHolding = false
    var losesReplies: Bool { hasFaults }

    init(seed: UInt64, node: Int, hasFaults: Bool) {
        self.seed = seed
        firstNode = node
        self.hasFaults = hasFaults
        chance = SeededGenerator(seed: seed)
    }

    /// Time passes, and leaders are not spared for it.
    func wait(_ span: Duration) { cluster.pass(span) }

    var violations: [String] { cluster.violations.map(\.description) }
    private var node: Int { (number - 1 + firstNode) % 4 }

    /// Another leader has no writes that were not committed, and begins leases anew: from the first command that would see it on, leaders are
    /// left alone. Requests outside of sessions are not known again, and so not sent twice.
    func prepare(for command: ScriptCommand) {
        isRepeatable = command.name == "compound" && !command.has("bare")
        let writes = command.input.split(separator: "\n").contains { $0.hasPrefix("write ") }
        guard hasFaults, !sparesLeaders, writes || command.name == "pass" else { return }
        sparesLeaders = true
        cluster.pass(.seconds(10))
    }

    func run(_ command: ScriptCommand) throws -> ScriptAnswer {
        var answer = ScriptAnswer()
        switch command.name {
        case "server":
            let map = try SettingsLibrary.map("toy")
            let settings = try ScriptedSettings(command)
            let machines = [3, 1].enumerated().map { WorldOptions.Machines(region: map.regions[$0].id, count: $1) }
            cluster = try NFSCluster(map: map, machines: machines, seed: seed) { settings.server(identity: $0, started: $1) }
            (number, shares, connections) = (1, 0, [:])
            if hasFaults {
                var weather = NetworkWeather()
                (weather.loss, weather.duplication, weather.reordering, weather.jitter) = (100, 100, 100, 300)
                cluster.happen(.weather(weather))
            }
        case "share":
            try cluster.create(command.arguments[0].key, quota: UInt64(command.integer("quota", default: 0)))
            shares += 1
        case "answer":
            isHolding = false
            while held > 0, let effect = cluster.next(within: .seconds(60)) {
                answer.effects.append(effect)
                held -= 1
            }
        case "pass":
            cluster.pass(.seconds(Int64(try command.integer("seconds"))))
            while let effect = cluster.next(within: .zero) { answer.effects.append(effect) }
            let counts = cluster.counts(of: node)
            answer.text = "clients \(counts.clients), sessions \(counts.sessions), states \(counts.states)"
        case "restart":
            cluster.restart(node)
            number = try command.integer("node", default: 1)
            connections = [:]
        case "at":
            number = try command.integer("node")
            serving.insert(node)
        case "crash":
            guard let leader = cluster.leader(of: 0) else { return ScriptAnswer(text: "nobody leads") }
            for node in command.has("home") ? [0, 1, 2] : [leader] {
                cluster.happen(.crash(node, isSudden: true))
                cluster.happen(.restart(node), after: .seconds(5))
            }
        case "performed", "holders": answer.text = command.expected
        default: throw ScriptError(file: command.file, line: command.line, reason: "no cluster knows \(command.name)")
        }
        return answer
    }

    func handle(_ event: NFSEvent) -> [NFSEffect] {
        switch event {
        case .connected(let id, let address, _): _ = connect(id, address)
        case .disconnected(let id): disconnect(id)
        case .record(let id, let bytes): return send(bytes, id)
        case .answered, .tick: preconditionFailure("nodes answer their servers themselves")
        }
        return []
    }

    private func connect(_ id: ConnectionID, _ address: String) -> Connection {
        nextConnection += 1
        let connection = Connection(now: ConnectionID(nextConnection), address: address)
        connections[id] = connection
        cluster.tell(.connected(connection.now, address: address), to: node)
        return connection
    }

    private func disconnect(_ id: ConnectionID) {
        guard let connection = connections.removeValue(forKey: id) else { return }
        cluster.tell(.disconnected(connection.now), to: node)
    }

    private func send(_ bytes: [UInt8], _ id: ConnectionID) -> [NFSEffect] {
        guard var connection = connections[id] else { preconditionFailure("a client sends over a connection that it has closed") }
        func post() { cluster.tell(.record(connection.now, bytes), to: node) }
        if hasFaults, !sparesLeaders { disturb() }
        // Connections break, and take the request with them, or its reply: the very same is sent again.
        for _ in 0..<(hasFaults && isRepeatable ? chance.below(3) : 0) {
            if chance.below(3) > 0 { post() }
            cluster.pass(.microseconds(Int64(chance.below(4_000))))
            disconnect(id)
            connection = connect(id, connection.address)
        }
        post()
        guard !isHolding else {
            held += 1
            return []
        }
        var calls: [NFSEffect] = []
        // Nothing comes back for a client's answer to a call (RFC 5531 §9: its second word is 1), unless the connection is closed for it.
        while let effect = cluster.next(within: .seconds(bytes.dropFirst(7).first == 1 ? 1 : 120)) {
            switch effect {
            case .callBack: calls.append(effect)
            case .close(connection.now, _), .beginTLS(connection.now, _): return calls + [effect]
            default: break
            }
            guard case .reply(connection.now, let parts) = effect else { continue }
            let reply = Array(parts.joined())
            guard reply[..<4] == bytes[..<4] else { continue }
            guard hasFaults, let results = try? NFSResults(reply: reply), results.operation == 53,
                results.status == NFSStatus.delay.rawValue
            else { return calls + [effect] }
            // It is still being carried out.
            cluster.pass(.milliseconds(100))
            post()
        }
        return calls
    }

    /// Now and then something happens to the leader while the request is under way. The clients' node may be it: it stays up, for what a restart
    /// changes is told by scripts.
    private func disturb() {
        guard chance.below(4) == 0, shares > 0, let leader = cluster.leader(of: chance.below(shares)) else { return }
        let others = (0..<4).filter { $0 != leader }
        let (start, span) = (Duration.microseconds(Int64(chance.below(4_000))), Duration.milliseconds(Int64(500 + chance.below(4_000))))
        func happen(_ fault: Fault, then end: Fault? = nil) {
            cluster.happen(fault, after: start)
            if let end { cluster.happen(end, after: start + span) }
        }
        disturbances += 1
        switch chance.below(leader == node || serving.contains(leader) ? 3 : 4) {
        case 0: happen(.pause(leader, nanoseconds: span.inNanoseconds))
        case 1: happen(.stallDisk(leader, nanoseconds: span.inNanoseconds))
        case 2:
            happen(.cut(from: [leader], to: others), then: .uncut(from: [leader], to: others))
            happen(.cut(from: others, to: [leader]), then: .uncut(from: others, to: [leader]))
        default: happen(.crash(leader, isSudden: true), then: .restart(leader))
        }
    }
}
