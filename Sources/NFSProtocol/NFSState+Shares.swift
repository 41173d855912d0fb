// Share reservations, among the clients of this node (RFC 8881 §9.7; between nodes: `Reservations`). One whose client's lease has run out gives way.

extension NFSState {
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

    /// The right to a file's content: by an open that allows it; without one by the file's mode, and then every denial counts (§9.1.2).
    mutating func requireAccess(
        _ share: UInt32, _ right: Caller.Right, _ given: StateID, _ key: ObjectKey, _ run: inout CompoundRun, _ step: Int
    ) throws(Stop) {
        if let state = try state(given, key, &run) {
            guard access(of: state) & share != 0 else { throw .status(.openmode) }
            // A client that was silent for long may have lost its opens to one that denies them.
            try confirmUse(of: key.filesystem, by: state.client, &run)
            guard states[state.number] != nil else { throw .status(.badStateid) }
            return
        }
        try require(right, on: .object(key.filesystem, key.inode), &run, step)
        for number in objects[key]?.opens ?? [] {
            if let other = states[number], other.deny & share != 0 { try endExpired(other.client, orElse: .locked) }
        }
        try requireUndenied(share, key, &run, 2_100 + step)
    }

    private mutating func endExpired(_ id: ClientID, orElse status: NFSStatus) throws(Stop) {
        guard let client = clients[id], isExpired(client) else { throw .status(status) }
        end(id)
    }
}
