import Primitives

/// The state that all operations share: clients and their leases, sessions, opens, stateids and delegations, and calls to the cluster.
///
/// This state is local to the node. Locks, the right to reclaim them, names and content belong to the cluster.
struct ServerState: Sendable {
    let limits: NFSLimits
    /// The start of the server: in client ids, stateids and the write verifier.
    let boot: UInt32
    let pseudo: PseudoFilesystem
    var connections: ConnectionTable

    var now = Instant.zero
    /// The first event.
    var begun: Instant!
    var civil = WallTime(nanoseconds: 0)
    var effects: [NFSEffect] = []

    var runs: [UInt64: CompoundRun] = [:]
    /// The compound that waits for a call, and the object that a background call closes.
    var waiting: [CallID: UInt64] = [:]
    var closing: [CallID: ObjectKey] = [:]
    var registrationCalls = RegistrationCalls()
    var delegations = Delegations()
    var reservations = Reservations()
    /// Recent round-trip times to the file systems' leaders.
    var roundTrips: [ExportID: Duration] = [:]

    var clients: [ClientID: ClientRecord] = [:]
    var owners: [[UInt8]: ClientIDs] = [:]
    var sessions: [SessionKey: NFSSession] = [:]
    var states: [UInt64: NFSStateRecord] = [:]
    var purged = PurgedStates()
    /// Locks by the number of the open that they are under.
    var lockStates: [UInt64: [UInt64]] = [:]
    var objects: [ObjectKey: OpenObject] = [:]
    /// Owners of 4.0, and the stateids that their last CLOSE has ended.
    var counted: [OwnerKey: OwnerRecord] = [:]
    var closedStates: [UInt64: OwnerKey] = [:]
    /// When idle ones are looked for again.
    var nextIdleOwners = Instant.zero
    /// The last reply of each session slot.
    var slotReplies = KeptReplies<SlotKey, [UInt8]>()
    var seamUsers: [SeamUser: Instant] = [:]
    var lists: [ObjectKey: KnownList] = [:]
    /// When clients of this server have removed, moved or linked something last.
    var namesChanged: [ExportID: Instant] = [:]

    var nextCall: UInt64 = 1
    var nextState: UInt64 = 1
    /// Counts the losses of writes that were not committed: clients that see it grow send theirs again.
    var losses: UInt32 = 0
}
