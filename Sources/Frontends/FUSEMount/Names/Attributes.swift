import FileAPI
import Primitives

/// Reads and changes the attributes of nodes.
struct Attributes: Sendable {
    let calls: SessionCalls
    let inodes: Inodes
    let writer: FileWriter
    let closes: Closes
    let hiddenNames: HiddenNames
    let options: MountOptions

    /// For GETATTR. The kernel drops a file's attributes after every read and write. While a file of a network file system is open, the
    /// mount therefore answers by itself until the attribute timeout has passed since it last asked the leader.
    func recentStatus(_ number: UInt64) async throws(FileFailure) -> Entry {
        let began = ContinuousClock.now
        let cached = inodes.with { table -> Entry? in
            // The mount may not know all names of a file with several, and would miss the removal of one.
            guard options.kind == .nfs, let node = table[number], let checked = node.lastCheck, node.attributes?.links == 1,
                node.failure == nil, case let seconds = options.attributeSeconds - (began - checked) / .seconds(1), seconds > 0
            else { return nil }
            return table.present(number, NodeTable.Freshness(asked: table.tick(), now: began, seconds: seconds))
        }
        if let cached { return cached }
        let asked = inodes.tick()
        let entry = try await status(number)
        if options.kind == .nfs { inodes.with { $0.didCheck(number, asked: asked, at: began) } }
        return entry
    }

    func status(_ number: UInt64) async throws(FileFailure) -> Entry {
        for _ in 0..<SessionCalls.attempts {
            let node = try await calls.resolved(number)
            // By its name the kernel must find the new node.
            if node.isRetired, node.failure != nil, node.place != nil { break }
            let freshness = inodes.freshness(asked: inodes.tick())
            if node.isRetired || node.failure != nil, let entry = inodes.with({ $0.present(number, freshness) }) { return entry }
            let found: FileAttributes
            do throws(FileFailure) { found = try await calls.stat(number) } catch {
                if let now = inodes[number], now.isRetired != node.isRetired || now.failure != node.failure { continue }
                guard error.code == .stale, let last = lastAttributes(ofRemoved: number) else { throw error }
                return Entry(number: number, attributes: last, seconds: options.kind == .nfs ? options.attributeSeconds : 0)
            }
            if let entry = inodes.with({ freshness.asked > $0.advanced ? $0.present(number, found, freshness) : nil }) { return entry }
        }
        throw .refused(.stale, "stat", "the name now leads to another version of the file")
    }

    /// What stat(2) reports of an object that the file system no longer has. Nil if the kernel is to look its name up again.
    private func lastAttributes(ofRemoved number: UInt64) -> FileAttributes? {
        guard number != NodeTable.root, let node = inodes[number], var last = node.visibleAttributes else { return nil }
        if node.opens > 0 || node.place == nil || hiddenNames.isRemoving(number) {
            last.links = 0
            return last
        }
        // The kernel came by a name that it may still cache. If it is about to open the file, ESTALE here would use up its only retry.
        return options.kind == .nfs && node.type == .file ? last : nil
    }

    @discardableResult
    func change(_ number: UInt64, _ changes: AttributeChanges) async throws(FileFailure) -> Entry {
        if changes.size != nil { await closes.awaitWriters() }
        // An earlier write must not change the size or the times afterwards.
        try await writer.flush(number)
        var changes = changes
        changes.followsLinks = false
        if let mode = changes.mode, options.group != nil {
            // A write drops the set-id bits with a chmod. It must not store the permissions that this mount adds.
            if let known = inodes[number]?.attributes, known.mode & ~mode & 0o6000 != 0,
                [known.mode, known.shared(with: options.group).mode].contains(where: { $0 & 0o1777 == mode & 0o1777 })
            {
                changes.mode = known.mode & 0o1777 | mode & 0o6000
            } else if changes.group == nil {
                changes.group = options.storedGroup
            }
        }
        let reply = try await calls.perform(on: [number]) { .setAttributes(path: $0[0].path, changes: changes) }
        let attributes = try reply.value.attributes()
        var freshness = inodes.freshness(asked: 0)
        return inodes.with { table in
            if changes.size == nil { table.didChange(number) } else { table.didChangeContent(number) }
            freshness.asked = table.tick()
            var entry = table.present(number, attributes, freshness)
            // The kernel always takes the size in this reply.
            table.didVerifySize(number, entry.attributes.size)
            if reply.snapshot ?? table.snapshot != table.snapshot { entry.seconds = 0 }
            return entry
        }
    }

    /// An access ACL sets the mode too, and `cp -p` uses one instead of chmod(2). So it stores the mount's group as a chmod does.
    func storeGroup(_ number: UInt64) async throws(FileFailure) {
        guard let group = options.storedGroup else { return }
        let stored = try await status(number).attributes
        if stored.group != group { try await change(number, AttributeChanges(mode: stored.mode)) }
    }

    func statistics() async throws(FileFailure) -> FilesystemStatistics {
        guard case .statistics(let statistics) = try await calls.ask(.statistics) else { throw FileValue.unexpected }
        return statistics
    }

    // MARK: Set-group-ID

    // Linux clears this bit when a user outside the file's group writes, truncates or chowns the file, or sets its ACL
    // (`setattr_should_drop_sgid` in fs/attr.c). FUSE passes that on only for group-executable files, and the session may be root's, for
    // whom the file system keeps the bit. So the mount clears it. A write arrives here as a SETATTR that changes nothing.

    /// `isExempt` gets the file's group; it is true for root and for members.
    func dropSetGroupID(_ number: UInt64, unless isExempt: (UInt32) -> Bool) async throws(FileFailure) {
        guard let known = inodes[number]?.attributes, known.mode & 0o2000 != 0, !isExempt(known.group) else { return }
        let mode = try await status(number).attributes.mode
        if mode & 0o2000 != 0 { try await change(number, AttributeChanges(mode: mode & ~0o2000)) }
    }

    /// Executes a SETATTR of the kernel, and clears the bit if it comes from a write, truncate or chown.
    func change(_ number: UInt64, _ changes: AttributeChanges, isExempt: (UInt32) -> Bool) async throws(FileFailure) -> Entry {
        var changes = changes
        if let known = inodes[number]?.attributes, known.type == .file {
            if let mode = changes.mode {
                // The kernel clears set-user-ID by sending a mode that keeps this bit. For chmod(2) it has applied the rule itself.
                if known.mode & ~mode & 0o4000 != 0, mode & 0o2000 != 0, !isExempt(known.group) { changes.mode = mode & ~0o2000 }
            } else if changes.size != nil || changes.modified == nil && changes.accessed == nil {
                try await dropSetGroupID(number, unless: isExempt)
            }
        }
        return try await change(number, changes)
    }
}
