import NFSProtocol
import Primitives
import TestSupport

/// What answers the clients of scripts: a server alone (`MemoryServer`), or those of a simulated cluster (`ClusterServer`).
protocol ScriptServer: AnyObject {
    /// What clients are told, after all that the server asked for was answered; nothing yet while `isHolding`.
    func handle(_ event: NFSEvent) -> [NFSEffect]
    var isHolding: Bool { get set }
    /// A client that may have to send a request again has its reply kept, whatever it is.
    var losesReplies: Bool { get }
    /// A command that is not the clients'.
    func run(_ command: ScriptCommand) throws -> ScriptAnswer
}

/// What clients are told by a command, and what the script is.
struct ScriptAnswer {
    var effects: [NFSEffect] = []
    var text = ""
}

/// `server [squash=…] [rules=NETWORK|ACCESS[|SQUASH],…] [tls=…] [delegations=N] [replies=N] [reply-bytes=N] [clients=N] [sessions=N]
/// [states=N] [versions=N] [refused=N]`
struct ScriptedSettings {
    var limits = NFSLimits()
    var squash = NFSSquash.none
    var rules: [NFSRule] = []
    var security = NFSTransportSecurity.off

    init() {
        limits.delegations = 16
        limits.slots = 4
        limits.operations = 16
    }

    init(_ command: ScriptCommand) throws {
        self.init()
        limits.keptReplies = try command.integer("replies", default: limits.keptReplies)
        limits.allKeptReplyBytes = try command.integer("reply-bytes", default: limits.allKeptReplyBytes)
        limits.delegations = try command.integer("delegations", default: limits.delegations)
        limits.clients = try command.integer("clients", default: limits.clients)
        limits.sessionsPerClient = try command.integer("sessions", default: limits.sessionsPerClient)
        limits.states = try command.integer("states", default: limits.states)
        limits.versions = try command.integer("versions", default: limits.versions)
        limits.refusedConnections = try command.integer("refused", default: limits.refusedConnections)
        squash = command.value("squash").flatMap(NFSSquash.init) ?? .none
        security = command.value("tls").flatMap(NFSTransportSecurity.init) ?? .off
        rules = command.list("rules").map { text in
            let words = text.split(separator: "|").map(String.init)
            return NFSRule(
                network: IPNetwork(words[0])!, access: NFSRule.Access(rawValue: words[1])!,
                squash: words.count > 2 ? NFSSquash(rawValue: words[2])! : nil)
        }
    }

    func server(identity: String, started: WallTime) -> NFSState {
        NFSState(limits: limits, squash: squash, rules: rules, security: security, identity: identity, scope: "test", started: started)
    }
}
