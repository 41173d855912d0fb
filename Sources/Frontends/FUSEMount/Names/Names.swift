import FileAPI
import Glibc
import Primitives

/// The user and umask of a request.
struct Caller {
    var user: UInt32
    var group: UInt32
    var umask: UInt32
}

/// Looks up, creates, links, removes and renames names.
struct Names: Sendable {
    let calls: SessionCalls
    let inodes: Inodes
    let policy: any MountPolicy
    let writer: FileWriter
    let closes: Closes
    let options: MountOptions

    private enum Lookup {
        case found(Entry)
        case missing
        /// The reply is outdated. This node must first be compared with the present snapshot.
        case again(resolving: UInt64?)
    }

    func lookup(_ parent: UInt64, _ name: [UInt8], thread: Int32 = 0) async throws(FileFailure) -> Entry {
        let place = Place(parent: parent, name: name)
        return try await policy.admit(try await find(place, thread: thread), at: place, thread: thread)
    }

    private func find(_ place: Place, thread: Int32) async throws(FileFailure) -> Entry {
        let (parent, name) = (place.parent, place.name)
        if let entry = await policy.knownEntry(at: place, thread: thread) { return entry }
        for _ in 0..<SessionCalls.attempts {
            let isRetired = try await calls.resolved(parent).isRetired
            let asked = inodes.tick()
            var found: FileAttributes?
            do throws(FileFailure) { found = try await calls.stat(parent, name) } catch {
                guard error.code == .notFound else { throw error }
            }
            let freshness = inodes.freshness(asked: asked)
            switch inodes.with({ Self.finishLookup(place, found, freshness, inRetired: isRetired, &$0) }) {
            case .found(let entry): return entry
            case .missing:
                await policy.note(.missing, of: thread)
                throw .refused(.notFound, "look up", "no such file or directory")
            case .again(let number): if let number { try await calls.resolver?.resolve([number]) }
            }
        }
        throw .refused(.stale, "look up", "a rename or a reload interrupted every attempt")
    }

    private static func finishLookup(
        _ place: Place, _ found: FileAttributes?, _ freshness: NodeTable.Freshness, inRetired: Bool, _ table: inout NodeTable
    ) -> Lookup {
        if inRetired {
            return found.map { .found(table.present(table.giveRetired($0.inode, $0.type, at: place), $0, freshness)) } ?? .missing
        }
        let (known, named) = (table.number(at: place), found.flatMap { table.number(of: $0.inode) })
        if let named, table.isUnresolved(named) { return .again(resolving: named) }
        // A new snapshot or a rename has overtaken the reply, which must not replace the newer name.
        let isRenamed =
            !table.isShared && known != named && [known, named].contains { $0.flatMap { table[$0]?.touched } ?? 0 > freshness.asked }
        guard freshness.asked > table.advanced, !isRenamed else { return .again(resolving: nil) }
        guard let found else {
            table.lose(place)
            return .missing
        }
        return .found(table.present(table.give(found.inode, found.type, at: place), found, freshness))
    }

    func readLink(_ number: UInt64) async throws(FileFailure) -> [UInt8] {
        guard case .link(let target) = try await calls.perform(on: number, { .readLink(path: $0) }) else { throw FileValue.unexpected }
        return target
    }

    // MARK: Creating

    /// Creates an object with its owner in one step. A new file is open for writing.
    func make(_ place: Place, _ form: NewObject.Form, mode: UInt32, by caller: Caller) async throws(FileFailure)
        -> (entry: Entry, handle: HandleID?)
    {
        let (word, group) = permissions(of: form, in: place.parent, mode: mode, caller)
        // The verifier lets the request be repeated if its reply is lost.
        let object = NewObject(
            form, mode: word, owner: caller.user, group: group,
            verifier: UInt64.random(in: 1 ... .max))
        func send() async throws(FileFailure) -> SessionCalls.Reply {
            try await calls.perform(on: [place.parent]) { .make(path: $0[0].path.appending(place.name), object) }
        }
        let reply: SessionCalls.Reply
        do throws(FileFailure) { reply = try await send() } catch {
            guard error.code == .quotaExceeded || error.code == .noSpace, inodes.with({ $0.dropUnusedOrphans() }) else { throw error }
            reply = try await send()
        }
        if case .opened(let handle, let attributes) = reply.value { return (give(attributes, at: place, in: reply.snapshot), handle) }
        return (give(try reply.value.attributes(), at: place, in: reply.snapshot), nil)
    }

    /// The mode and the group to store. With `MountOptions.group`, a new object is open to that group, except a directory that its
    /// program makes private.
    private func permissions(of form: NewObject.Form, in parent: UInt64, mode: UInt32, _ caller: Caller) -> (word: UInt32, group: UInt32) {
        let word = NewMode.word(mode, umask: caller.umask)
        guard let shared = options.group else { return (word, caller.group) }
        if case .directory = form, mode & 0o027 == 0 { return (word, options.storedGroup ?? caller.group) }
        let inherited = inodes[parent]?.attributes.flatMap { $0.mode & 0o2000 == 0 ? nil : $0.group }
        guard inherited ?? caller.group == shared else { return (word, caller.group) }
        let added = (NewMode.masked(word) & 0o700) >> 3
        return (NewMode.word(mode | added, umask: caller.umask & ~added), caller.group)
    }

    func makeNode(_ place: Place, mode: UInt32, device: UInt64, by caller: Caller) async throws(FileFailure) -> Entry {
        guard let type = FileType(bits: mode) else { throw .refused(.invalid, "make node", "unknown file type") }
        let (entry, handle) = try await make(place, type == .file ? .file : .node(type, device: device), mode: mode, by: caller)
        if let handle { _ = try? await calls.ask(.close(handle: handle, abandon: false)) }
        return entry
    }

    func link(_ number: UInt64, as place: Place, thread: Int32 = 0) async throws(FileFailure) -> Entry {
        try policy.willLink(number, as: place.name, thread: thread)
        try await writer.flush(number)
        let reply = try await calls.perform(on: [number, place.parent]) {
            .link(existing: $0[0].path, new: $0[1].path.appending(place.name))
        }
        // A volume does not return the attributes.
        let attributes = if case .attributes(let found) = reply.value { found } else { try await calls.stat(number) }
        return give(attributes, at: place, in: reply.snapshot)
    }

    /// For attributes that came with a change of this mount, so that none are newer.
    private func give(_ attributes: FileAttributes, at place: Place, in snapshot: Snapshot?) -> Entry {
        policy.didCreate(place)
        var freshness = inodes.freshness(asked: 0)
        return inodes.with { table in
            if snapshot ?? table.snapshot == table.snapshot { freshness.asked = table.tick() }
            return table.present(table.give(attributes.inode, attributes.type, at: place, in: snapshot), attributes, freshness)
        }
    }

    // MARK: Removing and renaming

    func remove(_ place: Place) async throws(FileFailure) {
        let known = try NameConditions(moving: [], removing: place, calls, inodes)
        try await policy.hiddenNames.requireUnused(place, "remove")
        try await policy.unlink(place, replacingBy: nil, if: known)
        inodes.with { $0.drop(place) }
    }

    func rename(_ from: Place, to: Place, flags: UInt32) async throws(FileFailure) {
        let (noReplace, exchange): (UInt32, UInt32) = (1, 2)
        guard flags == 0 || flags == noReplace || flags == exchange else { throw .refused(.invalid, "rename", "unsupported flag") }
        let known = try NameConditions(moving: flags == exchange ? [from, to] : [from], removing: flags == 0 ? to : nil, calls, inodes)
        for place in [from, to] { try await policy.hiddenNames.requireUnused(place, "rename") }
        let moved = inodes.with { $0.node(at: from) }
        // A program that has exited without close(2) leaves the flush to the kernel, which does not wait for it.
        if let moved { try? await writer.flush(moved.number) }
        if flags == 0 {
            try await policy.unlink(to, replacingBy: from, if: known)
        } else {
            await closes.awaitWriters()
            try await calls.perform(on: [from.parent, to.parent]) { nodes in
                let (source, target) = (nodes[0].path.appending(from.name), nodes[1].path.appending(to.name))
                return known.guarding(flags == exchange ? .exchange(source, target) : .rename(from: source, to: target, noReplace: true))
            }
        }
        inodes.with { $0.didRename(from, to: to, exchanges: flags == exchange) }
    }
}
