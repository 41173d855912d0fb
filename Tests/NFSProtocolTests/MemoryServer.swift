import FileAPI
import FileServer
import NFSProtocol
import Primitives
import TestSupport

/// A server alone, with file systems in memory.
///
/// `server …` (`ScriptedSettings`), `share NAME [quota=BYTES] [environment=NAME]`, `volume NAME [version=N | working] [environment=NAME]
/// files=A,B text=TEXT` (what it has then, in place of what it had), `age NAME` (modified at the first time that there is), `answer [count=N] [hold]`
/// (what `hold` kept back from the server, the oldest first), `pass seconds=N`, `restart [node=N] [after=SECONDS]` (another server, or that of
/// another node, and what the last one had open is gone), `sessions` (of the node, by file system and user), `handles` (how many files are open there), `holders` (locks, and clients that
/// are registered), `performed` (what was asked of the file systems), `figures`, `fail OPERATION=CODE`, `lose OPERATION` (the next one is done, and times out),
/// `refuse SHARE=CODE` (whatever is asked
/// of it, until `SHARE=nothing`).
final class MemoryServer: ScriptServer {
    private var state = MemoryServer.server(ScriptedSettings())
    private var memory = MemoryFiles()
    private var now = Instant.zero
    private var held: [(CallID, SeamCall)] = []
    var isHolding = false
    let losesReplies = false
    /// For whom the node has a session.
    private var seamUsers: Set<SeamUser> = []

    private static func server(_ settings: ScriptedSettings, node: Int = 1, at seconds: Int64 = 0) -> NFSState {
        settings.server(identity: "test \(node)", started: WallTime(nanoseconds: 12_300_000_000_000 + seconds * 1_000_000_000))
    }

    func run(_ command: ScriptCommand) throws -> ScriptAnswer {
        var answer = ScriptAnswer()
        switch command.name {
        case "server": state = Self.server(try ScriptedSettings(command))
        case "restart":
            let node = try command.integer("node", default: 1)
            now = now + .seconds(Int64(try command.integer("after", default: 1)))
            memory.endServer()
            memory.node = NodeID(UInt64(node))
            state = Self.server(ScriptedSettings(), node: node, at: now.nanoseconds / 1_000_000_000)
        case "share":
            memory.add(command.arguments[0].key, quota: try command.has("quota") ? UInt64(command.integer("quota")) : nil)
            memory.environments[memory.shares.last!.id] = command.value("environment")
            if command.has("disk") { memory.disks[memory.shares.last!.id] = UInt64(try command.integer("disk")) }
        case "volume":
            memory.add(
                volume: command.arguments[0].key, version: try command.has("version") ? UInt64(command.integer("version")) : nil,
                isWorkingCopy: command.has("working"),
                command.list("files"), command.value("text") ?? "")
            if let name = command.value("environment") { memory.environments[memory.shares.last!.id] = name }
        case "age": try memory.setModified(command.arguments[0].key, WallTime(nanoseconds: .min))
        case "answer":
            isHolding = command.has("hold")
            let calls = held.prefix(try command.integer("count", default: held.count))
            held.removeFirst(calls.count)
            answer.effects = calls.flatMap { handle(.answered($0.0, memory.answer($0.1))) }
        case "pass":
            for _ in 0..<(try command.integer("seconds")) {
                now = now + .seconds(1)
                answer.effects += handle(.tick)
            }
            let counts = state.counts
            answer.text = "clients \(counts.clients), sessions \(counts.sessions), states \(counts.states)"
        case "fail":
            for (key, value) in command.arguments { memory.failNext[key] = FileFailure.Code.allCases.first { $0.word == value }! }
        case "lose": memory.loseNext = command.arguments[0].key
        case "refuse":
            for (key, value) in command.arguments {
                let share = memory.shares.first { $0.name == key }!.id
                memory.refused[share] = FileFailure.Code.allCases.first { $0.word == value }
            }
        default: answer.text = try tell(command)
        }
        return answer
    }

    private func tell(_ command: ScriptCommand) throws -> String {
        switch command.name {
        case "holders": return holders()
        case "handles": return "\(memory.handles.count) open"
        case "sessions":
            return seamUsers.sorted().map { user in
                let name = memory.shares.first { $0.id.id == user.filesystem.id }?.name ?? "?"
                return name + (user.filesystem.version.map { "@\($0.rawValue)" } ?? "") + " \(user.user)"
            }.joined(separator: "\n")
        case "figures":
            return state.figures.operations.enumerated().filter { $1.count > 0 }.map { number, operation in
                "\(NFSFigures.name(number)) \(operation.count) errors=\(operation.errors) \(operation.classes.map(String.init).joined(separator: " "))"
            }.joined(separator: "\n")
        case "performed":
            defer { memory.performed = [] }
            return memory.performed.joined(separator: " ")
        default: throw ScriptError(file: command.file, line: command.line, reason: "unknown command \(command.name)")
        }
    }

    func handle(_ event: NFSEvent) -> [NFSEffect] {
        var effects: [NFSEffect] = []
        memory.now = now
        state.handle(event, now: now, civil: WallTime(nanoseconds: memory.time), into: &effects)
        var told: [NFSEffect] = []
        for effect in effects {
            if case .call(_, .file(let user, _, _)) = effect { seamUsers.insert(user) }
            if case .endSession(let user) = effect { seamUsers.remove(user) }
            guard case .call(let id, let call) = effect else {
                told.append(effect)
                continue
            }
            if isHolding { held.append((id, call)) } else { told += handle(.answered(id, memory.answer(call))) }
        }
        return told
    }

    private func holders() -> String {
        memory.shares.flatMap { share in
            let files = memory.files[share.id]!
            let clients = files.clients.entries.map {
                "\($0.number & 0xffff) of \($0.node): \(String(decoding: $0.identity.owner, as: UTF8.self))"
            }
            let locks = files.locks.all.map { inode, lock in
                let end = lock.end == .max ? "end" : "\(lock.end)"
                return "\(lock.start)..<\(end) \(lock.exclusive ? "write" : "read") by \(lock.owner.session.rawValue & 0xffff)"
            }
            return clients + locks + (files.reservations.count > 0 ? ["reservations: \(files.reservations.count)"] : [])
        }.joined(separator: "\n")
    }
}
