import FileAPI
import FileServer
import Namespace
import Primitives
import TestSupport

/// Delegations of a small tree, and what is in whose way.
///
/// `tree` makes the files of its input (directories end with `/`, `a = b` is a second name), `grant PATH client=N [number=N] [write]`, `back
/// PATH client=N number=N`, `end client=N`, `show`, `fill count=N`, `change [client=N]` with a request a line: what is in its way, or in
/// that client's.
final class DelegationDriver {
    private var table = DelegationTable()
    private var state = NamespaceState(settings: NamespaceSettings(salt: 3), time: WallTime(nanoseconds: 0))

    func run(_ command: ScriptCommand) throws -> String {
        func name() throws -> NFSDelegationName {
            NFSDelegationName(client: UInt64(try command.integer("client")), number: UInt64(try command.integer("number", default: 1)))
        }
        switch command.name {
        case "tree":
            for line in command.input.split(separator: "\n") { try make(String(line)) }
            return ""
        case "grant":
            let held = HeldDelegation(
                inode: try inode(command.arguments[0].key), name: try name(), node: NodeID(1), granted: WallTime(nanoseconds: 0),
                writes: command.has("write"))
            guard table.grant(held) else { return "refused" }
        case "back": table.giveBack(try inode(command.arguments[0].key), try name())
        case "end": table.releaseAll(of: UInt64(try command.integer("client")))
        case "fill":
            for place in 0..<(try command.integer("count")) {
                let held = HeldDelegation(
                    inode: InodeID(UInt64(1_000_000 + place)), name: NFSDelegationName(client: 9, number: 1), node: NodeID(1),
                    granted: WallTime(nanoseconds: 0))
                guard table.grant(held) else { return "full after \(table.count)" }
            }
            return "\(table.count) delegations"
        case "change":
            let own = command.has("client") ? [UInt64(try command.integer("client"))] : []
            return try command.input.split(separator: "\n").map { line in
                let found = table.inTheWay(of: try request(String(line)), by: own, in: state.tree)
                return "\(line): \(found.map { words(of: $0) } ?? "free")"
            }.joined(separator: "\n")
        case "show": break
        default: throw ScriptError(file: command.file, line: command.line, reason: "no command \(command.name)")
        }
        table.checkInvariants()
        guard let again = try? DelegationTable(xdr: table.xdrBytes), again == table else { return "its bytes are read as another table" }
        return table.all.map { held in
            "\(words(of: held.inode)) client \(held.name.client) number \(held.name.number)" + (held.writes ? " write" : "")
        }.joined(separator: "\n")
    }

    private func words(of inode: InodeID) -> String { String(decoding: state.tree.path(of: inode) ?? [], as: UTF8.self) }

    private func inode(_ path: String) throws -> InodeID { try state.tree.walk(FilePath(path)!, followLast: false).inode }

    private func place(_ path: String) throws -> (directory: InodeID, name: [UInt8]) {
        let path = FilePath(path)!
        return (try state.tree.walk(path.parent, followLast: true).inode, path.name!)
    }

    private func make(_ line: String) throws {
        let parts = line.split(separator: " ").map(String.init)
        let operation: NamespaceOperation
        if parts.count == 3 {
            let new = try place(parts[0])
            operation = .link(inode: try inode(parts[2]), parent: new.directory, name: new.name)
        } else if line.hasSuffix("/") {
            let new = try place(String(line.dropLast()))
            operation = .makeDirectory(parent: new.directory, name: new.name, mode: 0o755)
        } else {
            let new = try place(line)
            operation = .creating(new.name, in: new.directory, mode: 0o644, exclusive: true)
        }
        if case .failure(let error) = state.apply(operation, context: CommandContext(time: WallTime(nanoseconds: 1))) { throw error }
    }

    /// What a front end asks the leader for.
    private func request(_ line: String) throws -> FileRequest {
        let words = line.split(separator: " ").map(String.init)
        let range = LockRange(start: 0, length: 1)
        let stage = StageKey(session: SessionID(1), handle: HandleID(1))
        switch words[0] {
        case "read": return .open(try inode(words[1]), write: false)
        case "list": return .readDirectory(try inode(words[1]), cookie: 0, limit: 10)
        case "lookup":
            let place = try place(words[1])
            return .lookup(directory: place.directory, name: place.name)
        case "test-lock": return .testLock(try inode(words[1]), range: range, exclusive: false, owner: 1)
        case "write": return .open(try inode(words[1]), write: true)
        case "write-name":
            let place = try place(words[1])
            return .openName(directory: place.directory, name: place.name, write: true)
        case "create", "new":
            let place = try place(words[1])
            return .create(directory: place.directory, name: place.name, mode: 0o644, exclusive: words[0] == "new", truncate: false)
        case "commit": return .commit(try inode(words[1]), stage: stage, writes: 1)
        case "replace":
            return .replace(directory: .root, path: FilePath(words[1])!, mode: 0o644, refuseExisting: false, stage: stage, writes: 1)
        case "copy": return .copy(from: FilePath(words[1])!, to: FilePath(words[2])!, recursive: true)
        case "chmod": return .setAttributes(try inode(words[1]), AttributeChanges(mode: 0o600))
        case "stat": return .getAttributes(try inode(words[1]))
        case "lock": return .lock(try inode(words[1]), range: range, exclusive: true, owner: 1)
        case "lock-shared": return .lock(try inode(words[1]), range: range, exclusive: false, owner: 1)
        case "remove", "remove-all":
            let place = try place(words[1])
            return .remove(directory: place.directory, name: place.name, recursive: words[0] == "remove-all")
        case "link":
            let new = try place(words[2])
            return .link(try inode(words[1]), directory: new.directory, name: new.name)
        default:
            let (from, to) = (try place(words[1]), try place(words[2]))
            return .rename(
                fromDirectory: from.directory, fromName: from.name, toDirectory: to.directory, toName: to.name, noReplace: false)
        }
    }
}
