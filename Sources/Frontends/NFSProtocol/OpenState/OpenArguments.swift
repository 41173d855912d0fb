import Primitives

/// The arguments of OPEN.
struct OpenArguments: Sendable {
    enum Creation: Sendable {
        case none
        case unchecked(SettableAttributes)
        case guarded(SettableAttributes)
        case exclusive(verifier: [UInt8], SettableAttributes)
    }

    enum Claim: Sendable {
        case name([UInt8])
        case handle
        case previous
        /// By a delegation, which is on its way back: of the current file, or of a name in the current directory.
        case delegated(StateID, name: [UInt8]?)
    }

    let sequence: UInt32
    let access: UInt32
    let deny: UInt32
    let client: ClientID
    let owner: [UInt8]
    let creation: Creation
    let claim: Claim
    /// What the client would like of delegations (`DelegationWish`).
    let wish: UInt32

    init(_ arguments: inout Arguments, minor: UInt32) throws(Stop) {
        sequence = try arguments.uint32()
        let access = try arguments.uint32()
        deny = try arguments.uint32()
        client = ClientID(rawValue: try arguments.uint64())
        owner = Array(try arguments.opaque(limit: 1_024))
        switch try arguments.uint32() {
        case 0: creation = .none
        case 1:
            switch try arguments.uint32() {
            case 0: creation = .unchecked(try arguments.settable(minor: minor))
            case 1: creation = .guarded(try arguments.settable(minor: minor))
            case 2: creation = .exclusive(verifier: Array(try arguments.fixed(8)), SettableAttributes())
            case 3 where minor > 0: creation = .exclusive(verifier: Array(try arguments.fixed(8)), try arguments.settable(minor: minor))
            default: throw .status(.badxdr)
            }
        default: throw .status(.badxdr)
        }
        switch try arguments.uint32() {
        case 0: claim = .name(try arguments.name())
        case 1:
            _ = try arguments.uint32()
            claim = .previous
        case 4 where minor > 0: claim = .handle
        case 2: claim = .delegated(try arguments.stateID(), name: try arguments.name())
        case 5 where minor > 0: claim = .delegated(try arguments.stateID(), name: nil)
        // Of delegations that a client had before its own restart: they ended with it.
        case 3: throw .status(.notsupp)
        case 6 where minor > 0: throw .status(.notsupp)
        default: throw .status(.badxdr)
        }
        wish = minor > 0 ? access & DelegationWish.mask : 0
        self.access = minor > 0 ? access & 0xff : access
        guard (1...3).contains(self.access), deny <= 3 else { throw .status(.inval) }
    }

    var wanted: SettableAttributes {
        switch creation {
        case .none: SettableAttributes()
        case .unchecked(let wanted), .guarded(let wanted), .exclusive(_, let wanted): wanted
        }
    }
}

extension OpenArguments {
    var isReclaim: Bool { if case .previous = claim { true } else { false } }
    /// Nothing is to be made.
    var isPlain: Bool { if case .none = creation { true } else { false } }
    /// What has the name already is opened.
    var takesExisting: Bool {
        switch creation {
        case .none, .unchecked: true
        case .guarded, .exclusive: false
        }
    }
    /// A plain open of what there is.
    var mayBeDelegated: Bool {
        switch claim {
        case .name, .handle: isPlain
        case .previous, .delegated: false
        }
    }
}
