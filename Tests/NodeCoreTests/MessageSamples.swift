import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives

@testable import Consensus
@testable import NodeCore

/// Of what nodes say to each other and keep, some of each kind.
enum MessageSamples {
    static let stamp = ClientStamp(client: ClientID(high: 1, low: 2), sequence: 9, acknowledged: 3, opened: 4)
    static let filesystem = FilesystemID(kind: .nfs, high: 5, low: 6)
    static let failure = FileFailure(.conflict, operation: "commit", object: "/a", cause: "é", hint: "look")
    static let owner = LockOwner(node: NodeID(3), session: SessionID(4), owner: 5)

    static var compound: Compound {
        Compound(
            filesystem: filesystem, session: SessionID(7), userID: 1, groupID: 2,
            requests: [
                .lookup(directory: .root, name: [97, 98]),
                .write(StageKey(session: SessionID(7), handle: HandleID(8)), offset: 3, length: 4, overwrites: true),
                .setAttributes(InodeID(9), AttributeChanges(mode: 0o600, size: 10)), .endSession,
                .reclaimLock(InodeID(2), range: LockRange(start: 1, length: 2), exclusive: true, owner: 6, former: [owner]),
                .marked(mark), .receipt(NodeID(1), SessionID(2), mark), .ifNamed(conditions),
            ])
    }

    static let conditions = [
        NameCondition(directory: .root, name: [97], isDirectory: true, inode: InodeID(2)),
        NameCondition(directory: InodeID(3), name: [98, 99], isDirectory: false, owner: 4),
    ]
    static let mark = SequenceMark(number: 9, floor: 7, time: WallTime(nanoseconds: 5))

    static var messages: [Message] {
        let batch = RaftBatch(items: [
            RaftBatch.Item(group: GroupID(9), message: .wake(term: 4)),
            RaftBatch.Item(
                group: GroupID(1),
                message: .append(
                    RaftMessage.Append(
                        term: 2, previousIndex: 6, previousTerm: 1, commit: 5, stamp: 300, lease: 600,
                        entries: [RaftEntry(index: 7, term: 2, kind: .command, payload: [1, 2, 3])]))),
        ])
        return [
            .raft(batch), .call(CallID(1), .compound(compound, nil)), .call(CallID(2), .compound(compound, stamp)),
            .call(CallID(3), .propose(GroupID(4), envelope: [1, 2, 3, 4, 5])), .call(CallID(4), .awaitApplied(GroupID(5), index: 6)),
            .call(CallID(5), .renew([SessionLease(group: GroupID(1), sessions: [SessionID(2), SessionID(3)])])),
            .answer(CallID(6), .compound([.done, .data(length: 4, endOfFile: true), .failed(failure)])),
            .answer(CallID(7), .applied(index: 8, result: [9, 10])), .answer(CallID(8), .done), .answer(CallID(9), .notLeader(NodeID(1))),
            .answer(CallID(10), .notLeader(nil)), .answer(CallID(11), .failed(failure)),
            .answer(CallID(12), .lacking([SHA256.hash([1]), SHA256.hash([2])])),
            .call(CallID(15), .digest(GroupID(5), index: 6)), .call(CallID(16), .verdict(GroupID(5), index: 6, SHA256.hash([1]))),
            .answer(CallID(15), .digest(SHA256.hash([2]))), .call(CallID(17), .image(GroupID(5), SHA256.hash([3]))),
            .tellingCall(CallID(13), .compound(compound, stamp)),
            .expiringCall(CallID(14), .compound(compound, stamp), expiry: WallTime(nanoseconds: 15), isTimed: true),
            .answer(CallID(14), .expired(WallTime(nanoseconds: 16))),
            .tellingAnswer(
                CallID(13), .compound([.done]),
                [
                    TimePart(.log, in: RegionID("a"), microseconds: 1_500),
                    TimePart(.link, in: RegionID("b"), count: 2, microseconds: 70_000),
                ]),
        ]
            + [.message(.raft(batch)), .probe, .confirmation(relay: NodeID(3)), .rerouted].map { (content: RelayedMessage.Content) in
                Message.relayed(RelayedMessage(origin: NodeID(1), directory: 9, target: NodeID(2), lane: .bulk, content: content))
            }
    }

    static var commands: [FilesCommand] {
        let put = NamespaceOperation.putting(FilePath("a/b")!, .inline([1, 2, 3]), mode: 0o644, refuseExisting: true)
        let context = CommandContext(time: WallTime(nanoseconds: 5))
        let bodies: [FilesCommand.Body] = [
            .namespace(NamespaceCommand(put, context: context)),
            .namespace(NamespaceCommand(.batch([.unlink(parent: .root, name: [97]), put]), context: context)),
            .clientChange(1 << 63, NamespaceCommand(put, context: context)),
            .lock(InodeID(2), LockRange(start: 1, length: .max), exclusive: true, owner),
            .unlock(InodeID(2), LockRange(start: 1, length: 2), owner),
            .endSession(NodeID(1), SessionID(2)), .replaceSession(LoggedSession(node: NodeID(1), session: SessionID(2))),
            .rebuilt(isClone: true, skipsClaims: false),
            .reclaimLock(InodeID(2), LockRange(start: 1, length: 2), exclusive: false, owner, former: [owner]),
            .adoptImage(CloneImageName(digest: SHA256.hash([3]), request: 4, files: 5)),
        ]
        return bodies.flatMap {
            [
                FilesCommand(stamp: nil, at: WallTime(nanoseconds: -1), body: $0),
                FilesCommand(stamp: stamp, at: WallTime(nanoseconds: 7), body: $0),
                FilesCommand(
                    stamp: nil, at: WallTime(nanoseconds: 8), body: $0, origin: LoggedSession(node: owner.node, session: owner.session)),
                FilesCommand(
                    stamp: stamp, at: WallTime(nanoseconds: 9), body: $0, origin: LoggedSession(node: owner.node, session: owner.session),
                    mark: mark),
                FilesCommand(stamp: stamp, at: WallTime(nanoseconds: 10), body: $0, conditions: conditions),
            ]
        }
    }

    static var results: [FilesResult] {
        let time = WallTime(nanoseconds: 1)
        let attributes = FileAttributes(
            inode: InodeID(2), type: .file, mode: 0o644, links: 1, owner: 0, group: 0, size: 3, accessed: time, modified: time,
            changed: time, changeID: 4)
        return [.done, .attributes(attributes), FilesResult(committed()), .failed(failure)]
    }

    static var streamed: [StreamedRequest] {
        let path = FilePath(base: InodeID(9), components: [[97], [255]])
        let operations: [StreamedOperation] = [
            .plain(.stat(path: path, followLinks: false)), .plain(.list(path: path, cookie: 5, limit: 512)),
            .plain(.open(path: path, mode: .write)), .plain(.read(handle: HandleID(1), offset: 2, length: 3)),
            .plain(.write(handle: HandleID(1), offset: 2)), .plain(.close(handle: HandleID(1), abandon: true)), .document([123, 125]),
        ]
        return [.abandon] + operations.map { .perform($0, session: SessionID(7), milliseconds: 1_000) }
    }

    static var answers: [StreamedAnswer] {
        let time = WallTime(nanoseconds: 1)
        let attributes = FileAttributes(
            inode: InodeID(2), type: .file, mode: 0o644, links: 1, owner: 0, group: 0, size: 3, accessed: time, modified: time,
            changed: time, changeID: 4)
        let waits = [TimePart(.quorum, in: RegionID("us"), count: 1, microseconds: 900)]
        return [
            .plain(.attributes(attributes), handle: HandleID(1), OperationCost(wideAreaRoundTrips: 1), waits),
            .plain(.entries([FileEntry(name: [97], attributes: attributes, cookie: 9)], nextCookie: 9), handle: nil, OperationCost(), []),
            .document([123, 125]), .failed(failure),
        ]
    }

    static func committed() -> NamespaceResult {
        var state = NamespaceState(settings: NamespaceSettings(salt: 1), time: WallTime(nanoseconds: 0))
        var staged = state.session()
        let context = CommandContext(time: WallTime(nanoseconds: 1))
        _ = staged.apply(.putting(FilePath("a")!, .inline([1]), mode: 0o644, refuseExisting: false), context: context)
        let changes = VolumeChanges.between(base: state.tree, staged: staged.tree, version: state.version)
        return state.apply(.commitChanges(changes, CommitInfo(author: "us", message: "m")), context: context)
    }

    /// Of the catalog's machine, and of a file system's with a file and a lock.
    static var snapshots: [[UInt8]] {
        let home = RegionID("a")
        let plan = ReplicaPlan(purpose: .nfs, home: home, voters: [.init(node: NodeID(1), region: home)], learners: [])
        var machine = GroupMachine(
            files: FilesystemRecord(
                id: filesystem, group: GroupID(3), name: "n", environment: .main, region: home, policy: .nfs, plan: plan, planRevision: 1,
                options: FilesystemOptions(), created: WallTime(nanoseconds: 1), createdBy: "us", state: .active, owner: nil))
        var adopted: [ChunkReference] = []
        for (place, command) in commands.enumerated() {
            _ = try? machine.apply(command.xdrBytes, index: UInt64(place) + 1, adopting: &adopted)
        }
        return [GroupMachine(), machine].map { machine in
            var bytes: [UInt8] = []
            machine.encodeSnapshot { bytes += $0 }
            return bytes
        }
    }
}
