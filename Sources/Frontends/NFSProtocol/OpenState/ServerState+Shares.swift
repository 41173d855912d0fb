import FileAPI
import Primitives

// Share reservations, among the clients of this node (RFC 8881 §9.7; between nodes: `Reservations`). One whose client's lease has run out gives way.

extension ServerState {
    /// `resizes`: the OPEN sets the size, which is writing whatever access it asks for.
    mutating func requireShare(_ asked: OpenArguments, _ key: ObjectKey, _ client: ClientID, except own: UInt64?, resizes: Bool)
        throws(Stop)
    {
        try requireReturned(key, client)
        let access = asked.access | (resizes ? NFSShare.write : 0)
        for number in objects[key]?.opens ?? [] where number != own {
            if let other = states[number], other.kind == .delegation {
                // Its client may have the file open.
                guard other.client != client, asked.deny & other.access != 0 else { continue }
                recall(number)
                throw .status(.delay)
            }
            guard let other = states[number], access & other.deny != 0 || asked.deny & other.access != 0 else { continue }
            try endExpired(other.client, orElse: asked.isReclaim ? .reclaimConflict : .shareDenied)
        }
    }

    /// Authorizes I/O. A stateid must allow the access, and so must its user. With a special stateid the file's permissions decide, and
    /// every share reservation counts (§9.1.2).
    mutating func requireAccess(
        _ share: UInt32, _ right: Access, _ given: StateID, _ key: ObjectKey, _ run: inout CompoundRun, _ step: Int
    ) throws(Stop) {
        if let state = try state(given, key, &run) {
            guard access(of: state) & share != 0 else { throw .status(.openmode) }
            // A client that was silent for long may have lost its opens to one that denies them.
            try confirmUse(of: key.filesystem, by: state.client, &run)
            guard states[state.number] != nil else { throw .status(status(ofMissing: state.number, client: run.client)) }
            try requireUser(of: state, share, right, &run, step)
            return
        }
        try require(right, on: key.handle, &run, step)
        for number in objects[key]?.opens ?? [] {
            if let other = states[number], other.deny & share != 0 { try endExpired(other.client, orElse: .locked) }
        }
        try requireUndenied(share, key, &run, 2_100 + step)
    }

    /// Requires that the caller opened the file for one of the `share` bits through this state, or has `right` to the file now.
    mutating func requireUser(
        of state: NFSStateRecord, _ share: UInt32, _ right: Access, _ run: inout CompoundRun, _ step: Int
    ) throws(Stop) {
        var number = state.number
        if case .lock(let open) = state.kind { number = open }
        let user = run.caller.user
        if run.caller.isRoot || states[number]?.users.allows(share, to: user) == true { return }
        let handle = state.object.handle
        let found = try attributes(&run, step, of: handle)
        let allowed = try rights(to: handle, found, &run, step)
        // As in OPEN, a client reads what it executes.
        let isAllowed = allowed.contains(right) || (right == .read && allowed.contains(.execute))
        guard state.kind == .delegation else {
            guard isAllowed else { throw .status(.access) }
            return
        }
        // Under a delegation the client opens the file locally, so a user's first I/O takes the place of its OPEN. The file's owner may
        // have changed the mode since that local open.
        guard isAllowed || found.owner == user else { throw .status(.access) }
        states[number]?.users.add(right == .write ? NFSShare.write : NFSShare.read, for: user)
    }

    private mutating func endExpired(_ id: ClientID, orElse status: NFSStatus) throws(Stop) {
        guard let client = clients[id], isExpired(client) else { throw .status(status) }
        end(id)
    }
}
