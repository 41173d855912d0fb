import Catalog
import Consensus
import Namespace
import Placement
import Primitives

/// An entry that a job is applying or rehearsing.
struct PendingEntry {
    let token: WaitToken
    let entry: RaftEntry
    /// The entries that Raft handed over after it.
    let following: [RaftEntry]

    var lastIndex: UInt64 { following.last?.index ?? entry.index }
}

/// What a job made of an entry.
struct AppliedEntry: Sendable {
    let machine: GroupMachine
    let outcome: Result<[UInt8]?, UndecodableEntry>
    /// The chunks that the entry references and that belong on this node, each once.
    let chunks: [ChunkReference]
    /// Those whose arrival this replica checks.
    let checked: [ChunkReference]

    init(_ entry: RaftEntry, on before: GroupMachine, images: [GroupMachine], targets: ChunkTargets?) {
        var machine = before
        var referenced: [ChunkReference] = []
        do throws(UndecodableEntry) {
            outcome = .success(try machine.apply(entry.payload, index: entry.index, images: images, adopting: &referenced))
        } catch {
            outcome = .failure(error)
        }
        // Caches the digests and summaries of the new pages, which the loop would otherwise compute.
        _ = machine.digest
        machine.files?.namespace.tree.summarise()
        self.machine = machine
        var seen: Set<ChunkID> = []
        checked = referenced.filter { targets?.checks($0.id) == true && seen.insert($0.id).inserted }
        chunks = checked.filter { targets?.contains($0.id) == true }
    }
}

extension GroupMachine {
    /// Applies entries to a copy, only so that their leaves are read. Stops before one that changes `records` records, which gets a job.
    func rehearse(_ entries: [RaftEntry], images: [GroupMachine], records: Int) {
        var (machine, chunks) = (self, [ChunkReference]())
        for entry in entries where entry.kind == .command {
            let isVolume = machine.hasUploads || machine.files?.filesystem.kind == .volume
            guard machine.files?.isLargeTreeChange(entry.payload, objects: records) == false,
                !isVolume || machine.files?.isLarge(entry.payload, records: records) == false,
                (try? machine.apply(entry.payload, index: entry.index, images: images, adopting: &chunks)) != nil
            else { return }
        }
    }
}

/// A proposal that a job decodes at the leader before it is appended.
struct PendingInspection {
    /// Proposals beyond this many are rejected and can be retried.
    static let limit = 64

    let group: GroupID
    let envelope: [UInt8]
    let who: ProposalTable.Proposer
    let deadline: Instant?
}

extension FilesMachine {
    /// The fewest bytes that a change set takes for a record, roughly: that of a removed name.
    static var bytesPerRecord: Int { 64 }
    /// No command that rolls back, copies or removes a tree is longer.
    private static var shortCommandBytes: Int { 1_024 }

    func isLargeTreeChange(_ payload: [UInt8], objects: Int) -> Bool {
        guard payload.count <= Self.shortCommandBytes, case .namespace(let command)? = (try? FilesCommand(xdr: payload))?.body else {
            return false
        }
        return namespace.tree.isLargeTreeChange(command.operation, objects: objects)
    }

    /// Whether the command may change `records` records or more. Decodes only short commands.
    func isLarge(_ payload: [UInt8], records: Int) -> Bool {
        switch try? FilesCommand.tag(of: payload) {
        case nil, FilesCommand.stagePartTag: return false
        case FilesCommand.heldCommitTag where payload.count / Self.bytesPerRecord >= records: return true
        case FilesCommand.publishTag, FilesCommand.heldCommitTag:
            guard case .publish(let id, let parts, _, _, _)? = (try? FilesCommand(xdr: payload))?.body.unwrapped else { return false }
            return (uploads.size(of: id, parts: parts) ?? 0) / Self.bytesPerRecord >= records
        default:
            if payload.count / Self.bytesPerRecord >= records { return true }
            guard payload.count <= Self.shortCommandBytes, case .namespace(let command)? = (try? FilesCommand(xdr: payload))?.body
            else { return false }
            if case .restorePath(let restore, _) = command.operation { return namespace.isLarge(restore, records: records) }
            guard case .rollback(let version, _) = command.operation, let old = try? namespace.tree(at: version) else { return false }
            return old.differs(from: namespace.tree, inAtLeast: records)
        }
    }
}

extension FilesCommand {
    fileprivate static let stagePartTag: UInt32 = 5
    fileprivate static let publishTag: UInt32 = 6
    fileprivate static let heldCommitTag: UInt32 = 13

    /// Whether an encoded command only maintains a hold. Readers send those too, so they say nothing about where the writers are.
    static func maintainsHold(_ payload: [UInt8]) -> Bool { [11, 12].contains((try? tag(of: payload)) ?? 0) }

    /// The tag of an encoded command's body.
    fileprivate static func tag(of payload: [UInt8]) throws(XDRError) -> UInt32 {
        var reader = XDRReader(payload)
        _ = try reader.uint32()
        _ = try reader.optional(ClientStamp.self)
        _ = try reader.value(WallTime.self)
        return try reader.uint32()
    }
}
