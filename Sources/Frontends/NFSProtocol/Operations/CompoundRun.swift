import FileAPI
import Primitives

/// Who asks, as far as the server believes it.
struct Caller: Hashable, Sendable {
    var user: UInt32
    var group: UInt32
    var groups: [UInt32]
    let standing: Standing

    /// What its machine is trusted with (`NFSRule`).
    struct Standing: Hashable, Sendable {
        let squash: NFSSquash
        let readsOnly: Bool

        /// Whether such a machine could do by itself all that the other can.
        func covers(_ other: Standing) -> Bool {
            (squash == .none || other.squash == .all || squash == other.squash) && (!readsOnly || other.readsOnly)
        }
    }

    init(_ credential: RPCCredential, _ squash: NFSSquash, readsOnly: Bool = false) {
        standing = Standing(squash: squash, readsOnly: readsOnly)
        let isSquashed = squash == .all || (squash == .root && credential.user == 0)
        user = isSquashed ? RPCCredential.nobody : credential.user
        group = isSquashed || (squash == .root && credential.group == 0) ? RPCCredential.nobody : credential.group
        groups = isSquashed ? [] : credential.groups.map { squash == .root && $0 == 0 ? RPCCredential.nobody : $0 }
    }

    var isRoot: Bool { user == 0 }
    var readsOnly: Bool { standing.readsOnly }
    var acting: ActingUser { ActingUser(user: user, group: group, groups: groups) }

    /// Objects of one's own are given to groups that one is in (POSIX chown).
    func mayGive(to wanted: UInt32?) -> Bool { isRoot || wanted.map(isMember) ?? true }

    func isMember(of id: UInt32) -> Bool { id == group || groups.contains(id) }

    /// Checks the mode only, not an access control list.
    func may(_ access: Access, _ attributes: FileAttributes) -> Bool {
        access.isGranted(
            to: user, mode: attributes.mode, owner: attributes.owner, group: attributes.group, isDirectory: attributes.type == .directory,
            isMember: { isMember(of: $0) })
    }
}

/// A compound under way. An operation that waits for the seam is run again from its beginning when the answer has come; what it
/// has asked for is kept by step, so that nothing is asked twice (docs/internals/architecture.md#requests).
struct CompoundRun: Sendable {
    let id: UInt64
    let connection: ConnectionID
    let transaction: UInt32
    let minor: UInt32
    let tag: [UInt8]
    let caller: Caller
    let credential: RPCCredential

    /// Operations that have no result yet, the current one among them.
    var left: Int
    var position = 0
    /// The current operation's number, once it is read, and its arguments.
    var operation: UInt32?
    var arguments: Arguments
    var answers: [Int: SeamAnswer] = [:]
    /// The step that waits.
    var asked: (step: Int, call: CallID)?
    /// When the current operation was begun.
    private(set) var began = Instant.zero
    /// The registration that a leader is asked about before anything is done for the client, since when; whether all are confirmed that it
    /// holds something by, and the one that it is about to use.
    var confirming: (filesystem: ExportID, number: UInt64, sent: Instant)?
    var isConfirmed = false
    var isUseConfirmed = false
    /// The number that a state to be made will have.
    var reserved: UInt64?
    /// The delegation that the current operation has asked for.
    var delegation: UInt64?
    /// The share reservation that it has asked for, and those that it ends.
    var reservation: UInt64?
    var release: Reservations.Release?
    /// Whether what it does without an open may be denied at other nodes.
    var mayBeDenied: Bool?
    /// 4.0: the client that it is taken to be of.
    var newcomer: ClientID?
    /// What the current operation has asked to lock or to unlock, and the state that had that name then.
    var lock: (place: LockPlace, bytes: Range<UInt64>, state: UInt64?)?
    /// Locks that have ended with it, and are not yet given back.
    var unlocks: [LockPlace] = []
    /// The open file that the operation has chosen.
    var handle: SeamHandle?
    /// What an OPEN has opened, or a WRITE for itself alone.
    var opened: SeamHandle?

    var current: FileHandle?
    var saved: FileHandle?
    var currentState: StateID?
    var savedState: StateID?
    /// What this compound has been told of objects, and has not changed since.
    var known: [FileHandle: FileAttributes] = [:]
    /// What the current operation has learned of objects that it changes: known once it is over, so that it sees the same
    /// each time that it is run.
    var changed: [FileHandle: FileAttributes] = [:]

    /// The slot that keeps the reply, and whether the client wants that.
    var slot: (session: SessionKey, number: Int)?
    var wantsReplyKept = false
    /// The reply of the slot, where the request has been carried out before.
    var kept: [UInt8]?
    /// 4.0: by what the request is known if it comes again.
    var request: ReplyCache.Request?
    /// Whether it matters that it is not carried out twice.
    private(set) var mayHaveChanged = false
    /// 4.0: the owner whose request the current operation is.
    var owner: (key: OwnerKey, sequence: UInt32)?
    var closed: UInt64?
    /// The count of losses as the operation began, whether its bytes are written, and the last write that it makes durable.
    var losses: UInt32?
    var isWritten = false
    var settling: UInt64?
    /// Of an operation on two files: how many of them have all that was written.
    var filesSettled = 0
    /// Bytes of the request's record; those that the reply may have, and may have if it is to be kept.
    var requestBytes = 0
    var replyLimit: Int
    var keptReplyLimit = 0

    /// The current operation's result, and the bytes that end it.
    var body = XDRWriter(reserving: 256)
    var data: (any OpaqueBytes)?

    private var parts: [any OpaqueBytes] = []
    private var results = XDRWriter(reserving: 512)
    private(set) var count: UInt32 = 0
    private var partBytes = 0

    /// Of 4.1 on: whose session it is in.
    var client: ClientID? { slot?.session.client }

    var principal: ClientRecord.Principal { ClientRecord.Principal(flavor: credential.flavor, user: credential.user) }

    /// Bytes of the reply so far, with the head of the current result and an error after it.
    var size: Int { partBytes + results.bytes.count + 64 + tag.count }

    init(
        id: UInt64, connection: ConnectionID, call: RPCCall, minor: UInt32, tag: [UInt8], caller: Caller, left: Int, arguments: Arguments,
        replyLimit: Int
    ) {
        self.id = id
        self.connection = connection
        transaction = call.transaction
        credential = call.credential
        self.minor = minor
        self.tag = tag
        self.caller = caller
        self.left = left
        self.arguments = arguments
        self.replyLimit = replyLimit
    }

    mutating func begin(_ number: UInt32, at time: Instant) {
        operation = number
        mayHaveChanged = mayHaveChanged || ReplyCache.keeps(number, minor: minor)
        began = time
        confirming = nil
        isConfirmed = false
        isUseConfirmed = false
        reserved = nil
        delegation = nil
        release = nil
        mayBeDenied = nil
        newcomer = nil
        lock = nil
        answers = [:]
        changed = [:]
        handle = nil
        opened = nil
        body.removeAll()
        data = nil
        owner = nil
        closed = nil
        losses = nil
        isWritten = false
        settling = nil
        filesSettled = 0
    }

    /// The current operation is over, and the next one's number is behind its arguments.
    mutating func end(_ number: UInt32, _ rest: Arguments) {
        append(number, .ok, body.bytes)
        arguments = rest
        operation = nil
        left -= 1
        position += 1
        guard !changed.isEmpty else { return }
        known.merge(changed) { $1 }
        changed = [:]
    }

    /// One result.
    mutating func append(_ number: UInt32, _ status: NFSStatus, _ rest: [UInt8]) {
        results.write(number)
        results.write(status.rawValue)
        results.write(fixed: rest)
        count += 1
        if let data {
            let padding = (4 - data.count % 4) % 4
            partBytes += results.bytes.count + data.count + padding
            parts.append(results.bytes)
            parts.append(data)
            if padding > 0 { parts.append([UInt8](repeating: 0, count: padding)) }
            results = XDRWriter()
        }
        data = nil
    }

    /// COMPOUND4res in parts.
    func reply(_ status: NFSStatus) -> [any OpaqueBytes] {
        if let kept { return [kept] }
        var head = XDRWriter(reserving: 16 + tag.count + results.bytes.count)
        head.write(status.rawValue)
        head.write(opaque: tag)
        head.write(count)
        guard parts.isEmpty else { return [head.bytes] + parts + [results.bytes] }
        head.write(fixed: results.bytes)
        return [head.bytes]
    }

    /// §16.2.3.1.2: another current handle ends the current stateid.
    mutating func setCurrent(_ handle: FileHandle) { (current, currentState) = (handle, nil) }

    /// Writes a stateid to the result, and makes it the current one.
    mutating func returnState(_ id: StateID) {
        id.encode(to: &body)
        currentState = id
    }

    func knownChange(of directory: ObjectKey) -> UInt64? { known[directory.handle].map { $0.changeID << 16 } }
    func isReadOnly(_ filesystem: ExportID) -> Bool { caller.readsOnly || filesystem.isReadOnly }
    /// The session for changes of content. The cluster clears a file's set-id bits in the same step, unless root makes the change.
    func changer(_ filesystem: ExportID) -> SeamUser { caller.isRoot ? filesystem.rootUser : filesystem.nobodyUser }
}

extension FileHandle? {
    func required() throws(Stop) -> FileHandle {
        guard let self else { throw .status(.nofilehandle) }
        return self
    }

    /// Requires an object of a file system.
    func object(orElse status: NFSStatus) throws(Stop) -> ObjectKey {
        guard let key = try required().key else { throw .status(status) }
        return key
    }

    /// The same, for an operation that changes it.
    func changeable(orElse status: NFSStatus = .rofs) throws(Stop) -> ObjectKey {
        let key = try object(orElse: status)
        guard !key.filesystem.isReadOnly else { throw .status(.rofs) }
        return key
    }
}

extension FileAttributes {
    func requireDirectory() throws(Stop) { if type != .directory { throw .status(type == .symlink ? .symlink : .notdir) } }
}
