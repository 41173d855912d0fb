import FileAPI
import Primitives

/// GETATTR, SETATTR, VERIFY, ACCESS and READDIR, and the attributes that other operations set or return.
enum AttributeOperations {
    /// What is told of the current object, with what was written here and is not in the file yet.
    private static func values(of handle: FileHandle, _ wanted: AttributeSet, _ run: inout CompoundRun, _ server: inout ServerState)
        throws(Stop) -> AttributeValues
    {
        var values = AttributeValues(
            handle: handle, attributes: try server.attributes(&run, 1, of: handle), minor: run.minor, limits: server.limits)
        guard let key = handle.key else { return values }
        told(&values, key, &server)
        if wanted.contains(.acl) { values.lists = try server.accessLists(of: handle, values.attributes, &run, 1) }
        values.statistics = try statistics(of: key.filesystem, wanted, &run, 2, &server)
        return values
    }

    /// Nil unless `wanted` needs them.
    private static func statistics(
        of filesystem: ExportID, _ wanted: AttributeSet, _ run: inout CompoundRun, _ step: Int, _ server: inout ServerState
    ) throws(Stop) -> FilesystemStatistics? {
        guard !wanted.isDisjoint(with: .ofSpace) else { return nil }
        guard case .statistics(let found) = try server.file(&run, step, filesystem.rootUser, .statistics).value else {
            throw .status(.serverfault)
        }
        return found
    }

    private static func told(_ values: inout AttributeValues, _ key: ObjectKey, _ server: inout ServerState) {
        if key.inode == .root { values.mountedOn = Self.mountPoint(of: key.filesystem) }
        server.dropAttributes(of: key, olderThan: values.attributes.changeID)
        guard let pending = server.objects[key]?.pending else { return }
        values.pendingWrites = pending.count
        values.attributes.size = max(values.attributes.size, pending.end)
        if values.attributes.modified < pending.time {
            values.attributes.modified = pending.time
            values.attributes.changed = pending.time
        }
        // They go as the bytes come into the file, and are told with none of them.
        if server.objects[key]?.writer?.isRoots != true { values.attributes.mode = SetIDBits.taken(from: values.attributes.mode) }
    }

    /// The number of a file system's directory among the exports: any but the root's that stays.
    static func mountPoint(of filesystem: ExportID) -> UInt64 { (filesystem.numbers.0 ^ filesystem.numbers.1) >> 1 | 1 << 62 }

    static func getAttributes(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let wanted = try arguments.bitmap()
        let handle = try run.current.required()
        // Only for SETATTR and the like.
        guard wanted.isDisjoint(with: .setOnly) else { throw .status(.inval) }
        // With a CLOSE behind it.
        if run.known[handle] == nil, run.left > 1, arguments.next == 4 { run.known[handle] = server.kept(handle) }
        try values(of: handle, wanted, &run, &server).encode(wanted, to: &run.body)
    }

    /// VERIFY and NVERIFY: the attributes as they would be told are compared.
    static func verify(_ run: inout CompoundRun, _ arguments: inout Arguments, negated: Bool, _ server: inout ServerState) throws(Stop) {
        let wanted = try arguments.bitmap()
        let given = Array(try arguments.opaque(limit: 1 << 16))
        let handle = try run.current.required()
        guard wanted.isSubset(of: .supported(minor: run.minor)) else { throw .status(.attrnotsupp) }
        guard wanted.isDisjoint(with: .setOnly), !wanted.contains(.readError) else { throw .status(.inval) }
        var writer = XDRWriter()
        try values(of: handle, wanted, &run, &server).encode(wanted, to: &writer)
        var expected = XDRWriter()
        wanted.encode(to: &expected)
        expected.write(opaque: given)
        let isSame = writer.bytes == expected.bytes
        if negated == isSame { throw .status(negated ? .same : .notSame) }
    }

    static func checkAccess(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let asked = try arguments.uint32()
        let handle = try run.current.required()
        let attributes = try server.attributes(&run, 1, of: handle)
        let (read, lookup, modify, extend, delete, execute): (UInt32, UInt32, UInt32, UInt32, UInt32, UInt32) = (1, 2, 4, 8, 16, 32)
        let isDirectory = attributes.type == .directory
        // Of extended attributes: read, write, list (RFC 8276 §8.4.2).
        let xattrs: UInt32 = run.minor > 1 ? 64 | 128 | 256 : 0
        let supported = (isDirectory ? read | lookup | modify | extend | delete : read | modify | extend | execute) | xattrs
        var granted: UInt32 = 0
        let rights = try server.rights(to: handle, attributes, &run, 1)
        if rights.contains(.read) { granted |= read | 64 | 256 }
        if rights.contains(.write), !handle.isReadOnly, !run.caller.readsOnly { granted |= modify | extend | delete | 128 }
        if rights.contains(.execute) { granted |= lookup | execute }
        run.body.write(asked & supported)
        run.body.write(asked & supported & granted)
    }

    // MARK: Setting

    static func setAttributes(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let state = try arguments.stateID()
        let wanted = try arguments.settable(minor: run.minor)
        let key = try run.current.changeable()
        let handle = key.handle
        if wanted.changes.size != nil {
            // As a WRITE (RFC 8881 §18.30.3).
            try server.requireAccess(NFSShare.write, .write, state, key, &run, 1)
            if let known = run.known[handle], known.type != .file { throw .status(known.type == .directory ? .isdir : .inval) }
        }
        // Only for what is made.
        guard !wanted.named.contains(.modeAndUmask) else { throw .status(.inval) }
        // Whose the object is decides, which the file system looks at in the same step. Not of a size, for which an open may be the right; of the
        // present time, which goes there as any other and is not an owner's alone; and of lists, which are attributes of their own there.
        let isChecked =
            !run.caller.isRoot && wanted.changes.size == nil && wanted.entries == nil && !wanted.accessedNow && !wanted.modifiedNow
        if !isChecked { try requireOwner(wanted, handle, &run, 2, &server) }
        // What was written before must not change size or times afterwards.
        try server.settle(key, &run, 10)
        if wanted.named != AttributeSet([.acl]) {
            var changes = wanted.at(server.civil)
            // Only a member of the group gives its privilege (POSIX chmod).
            if !isChecked, !run.caller.isRoot, let mode = changes.mode, mode & 0o2000 != 0 {
                var group = changes.group
                if group == nil { group = try server.attributes(&run, 2, of: handle).group }
                if !run.caller.mayGive(to: group) { changes.mode = mode & ~0o2000 }
            }
            let operation = FileOperation.setAttributes(path: key.path, changes: changes)
            // What changes hands has no set-id bits after it, for root too, as on Linux: it must not run as somebody who did not make it so.
            let changesHands = changes.owner != nil || changes.group != nil
            let user = changesHands ? key.filesystem.nobodyUser : run.changer(key.filesystem)
            let value =
                isChecked
                ? try server.change(&run, 3, key.filesystem, operation, telling: []).value : try server.file(&run, 3, user, operation).value
            if case .attributes(let now) = value { run.changed[handle] = now }
        }
        if let entries = wanted.entries {
            run.changed[handle] = try setLists(entries, of: key, try server.attributes(&run, 4, of: handle), &run, 20, &server)
        }
        wanted.named.encode(to: &run.body)
    }

    /// Who may set what (POSIX chmod, chown, utimensat).
    private static func requireOwner(
        _ wanted: SettableAttributes, _ handle: FileHandle, _ run: inout CompoundRun, _ step: Int, _ server: inout ServerState
    )
        throws(Stop)
    {
        guard !run.caller.isRoot else { return }
        let changes = wanted.changes
        let needsOwner = changes.mode != nil || changes.group != nil || wanted.setsTimesToValues || wanted.entries != nil
        // Who may cut the file may write to it, which is enough.
        let needsWrite = changes.size == nil && (wanted.accessedNow || wanted.modifiedNow)
        guard needsOwner || changes.owner != nil || needsWrite else { return }
        let attributes = try server.attributes(&run, step, of: handle)
        let isOwner = attributes.owner == run.caller.user
        if needsOwner, !isOwner { throw .status(.perm) }
        if needsWrite, !isOwner {
            guard try server.rights(to: handle, attributes, &run, step).contains(.write) else { throw .status(.access) }
        }
        if let owner = changes.owner, owner != attributes.owner { throw .status(.perm) }
        guard run.caller.mayGive(to: changes.group) else { throw .status(.perm) }
    }

    // MARK: Listing

    static func readDirectory(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let cookie = try arguments.uint64()
        _ = try arguments.fixed(8)
        let names = Int(try arguments.uint32())
        let most = Int(try arguments.uint32())
        let wanted = try arguments.bitmap()
        guard cookie != 1, cookie != 2, cookie < 1 << 63 else { throw .status(.badcookie) }
        guard wanted.isDisjoint(with: .setOnly) else { throw .status(.inval) }
        let room = min(most, run.replyLimit - run.size - 72)
        let listing: (entries: [ListedEntry], ends: Bool)
        switch try run.current.required() {
        case .object(let filesystem, let inode):
            let key = ObjectKey(filesystem: filesystem, inode: inode)
            if let known = run.known[key.handle], known.type != .directory { throw .status(.notdir) }
            // About 200 bytes an entry with its attributes; a page that is too small is followed by another.
            let limit = UInt32(max(16, min(4_096, most / 160, max(names, 512) / 16)))
            // Whether the caller may see them is said by the directory, which comes with them.
            let list = FileOperation.list(path: key.path, cookie: cookie, limit: limit)
            let answer = try server.change(&run, 2, filesystem, list, telling: [key.path], as: filesystem.rootUser)
            guard case .entries(let entries, let next) = answer.value, let directory = answer.told.first else { throw .status(.stale) }
            run.known[key.handle] = directory
            try server.require(.read, on: key.handle, &run, 1)
            let statistics = try statistics(of: filesystem, wanted, &run, 3, &server)
            var listed: [ListedEntry] = []
            for (place, entry) in entries.enumerated() {
                let child = ObjectKey(filesystem: filesystem, inode: entry.attributes.inode)
                var values = AttributeValues(
                    handle: child.handle, attributes: entry.attributes, statistics: statistics, minor: run.minor, limits: server.limits)
                if wanted.contains(.acl) { values.lists = try server.accessLists(of: child.handle, entry.attributes, &run, 100 + place) }
                told(&values, child, &server)
                var writer = XDRWriter()
                values.encode(wanted, to: &writer)
                listed.append(ListedEntry(cookie: entry.cookie, name: entry.name, attributes: writer.bytes))
            }
            listing = (listed, next == nil)
        default: listing = (try exportEntries(of: run.current!, after: cookie, wanted, &run, &server), true)
        }
        guard most >= Self.emptyListingBytes else { throw .status(.toosmall) }
        try writeEntries(listing.entries, ends: listing.ends, room: room, names: names, &run)
    }

    /// Size of a READDIR4resok without entries: the cookie verifier, the end of the list, and `eof`.
    private static let emptyListingBytes = 16

    private struct ListedEntry {
        var cookie: UInt64
        var name: [UInt8]
        var attributes: [UInt8]
    }

    /// Entries of the root: the roots of the file systems. Their attributes are asked for one by one, where more than what is
    /// known of any root is wanted.
    private static func exportEntries(
        of directory: FileHandle, after cookie: UInt64, _ wanted: AttributeSet, _ run: inout CompoundRun, _ server: inout ServerState
    )
        throws(Stop) -> [ListedEntry]
    {
        var listed: [ListedEntry] = []
        for (place, entry) in server.pseudo.entries(of: directory, try server.exports(&run, 1)).enumerated() {
            let number = UInt64(place) + 16
            guard number > cookie else { continue }
            var writer = XDRWriter()
            do throws(Stop) {
                var values = AttributeValues(
                    handle: entry.handle, attributes: try server.attributes(&run, 100 + place, of: entry.handle), minor: run.minor,
                    limits: server.limits)
                if case .object(let filesystem, _) = entry.handle { values.mountedOn = Self.mountPoint(of: filesystem) }
                if wanted.contains(.acl) { values.lists = try server.accessLists(of: entry.handle, values.attributes, &run, 5_000 + place) }
                values.encode(wanted, to: &writer)
            } catch {
                guard case .status(let status) = error else { throw error }
                writer = XDRWriter()
                let told = AttributeSet([.readError])
                if wanted.contains(.readError) { told.encode(to: &writer) } else { AttributeSet().encode(to: &writer) }
                var value = XDRWriter()
                if wanted.contains(.readError) { value.write(status.rawValue) }
                writer.write(opaque: value.bytes)
            }
            listed.append(ListedEntry(cookie: number, name: Array(entry.name.utf8), attributes: writer.bytes))
        }
        return listed
    }

    /// As many entries as there is room for; never some of those that share a cookie.
    private static func writeEntries(_ entries: [ListedEntry], ends: Bool, room: Int, names: Int, _ run: inout CompoundRun) throws(Stop) {
        var left = room - Self.emptyListingBytes
        var namesLeft = names == 0 ? Int.max : names
        var taken = 0
        for entry in entries {
            let name = 16 + (entry.name.count + 3) / 4 * 4
            guard left >= name + entry.attributes.count, namesLeft >= name || taken == 0 else { break }
            left -= name + entry.attributes.count
            namesLeft -= name
            taken += 1
        }
        if taken < entries.count {
            while taken > 0, entries[taken - 1].cookie == entries[taken].cookie { taken -= 1 }
            if taken == 0 { throw .status(.toosmall) }
        }
        run.body.write(UInt64(0))
        for entry in entries[..<taken] {
            run.body.write(true)
            run.body.write(entry.cookie)
            run.body.write(opaque: entry.name)
            run.body.write(fixed: entry.attributes)
        }
        run.body.write(false)
        run.body.write(ends && taken == entries.count)
    }

    // MARK: Results of other operations

    /// change_info4 of a directory that was changed. Where it is atomic the client goes on to believe what it knows of the directory, its
    /// right to search it and the names in it, and need not ask again before its next change. It is not where what others did
    /// meanwhile may be in it; it is asked for where it was not told with the change.
    static func writeChange(
        of directory: ObjectKey, before: UInt64?, told: FileAttributes? = nil, _ run: inout CompoundRun, _ step: Int,
        _ server: inout ServerState
    )
        throws(Stop)
    {
        let now = if let told { told } else { try server.stat(directory, &run, step) }
        run.body.write(now.changedFrom != nil)
        run.body.write(now.changedFrom.map { $0 << 16 } ?? before ?? 0)
        run.body.write(now.changeID << 16)
        run.changed[directory.handle] = now
    }

    /// Whether the caller may have a new object of a directory belong to those who are named. It is asked before the object is made, which
    /// would stay.
    static func mayGive(_ wanted: SettableAttributes, in directory: ObjectKey, _ run: inout CompoundRun, _ server: inout ServerState)
        throws(Stop) -> Bool
    {
        guard run.caller.isRoot || wanted.changes.owner ?? run.caller.user == run.caller.user else { return false }
        if run.caller.mayGive(to: wanted.changes.group) { return true }
        // With the set-group-id bit it gets the directory's group anyway.
        let parent = try server.attributes(&run, 30, of: directory.handle)
        return parent.mode & 0o2000 != 0 && parent.group == wanted.changes.group
    }

    /// What could not be set in the making. Returns what was.
    static func setRest(
        _ wanted: SettableAttributes, of made: FileAttributes, _ filesystem: ExportID, alreadySet: [Attribute],
        _ run: inout CompoundRun,
        _ step: Int, _ server: inout ServerState
    ) throws(Stop) -> AttributeSet {
        var left = wanted
        for attribute in alreadySet { left.named.remove(attribute) }
        if !left.named.contains(.mode) { left.changes.mode = nil }
        // A link's mode means nothing.
        if made.type == .symlink {
            left.changes.mode = nil
            left.named.remove(.mode)
        }
        if left.changes.owner == made.owner { left.changes.owner = nil }
        if left.changes.group == made.group { left.changes.group = nil }
        if left.changes.size == made.size { left.changes.size = nil }
        let changes = left.at(server.civil)
        let key = ObjectKey(filesystem: filesystem, inode: made.inode)
        var none = AttributeChanges()
        none.followsLinks = false
        if left.changes != none || left.accessedNow || left.modifiedNow {
            guard run.caller.isRoot || left.changes.owner == nil, run.caller.mayGive(to: left.changes.group) else { throw .status(.perm) }
            let value = try server.file(&run, step, filesystem.rootUser, .setAttributes(path: key.path, changes: changes)).value
            if case .attributes(let now) = value { run.known[key.handle] = now }
        }
        if let entries = wanted.entries {
            run.known[key.handle] = try setLists(entries, of: key, made, &run, 100 + step, &server)
        }
        return wanted.named
    }

    /// Sets both lists, behind all else that is set (RFC 8881 §6.4.1.3), and tells what the object is after it.
    private static func setLists(
        _ entries: [AccessEntry], of key: ObjectKey, _ attributes: FileAttributes, _ run: inout CompoundRun, _ step: Int,
        _ server: inout ServerState
    ) throws(Stop) -> FileAttributes {
        guard attributes.type != .symlink else { throw .status(.attrnotsupp) }
        let wanted = try AccessLists(entries, isDirectory: attributes.type == .directory)
        let user = key.filesystem.rootUser
        try server.file(&run, step, user, .setXattr(path: key.path, name: AccessControlList.accessName, value: wanted.access.xattr))
        if let inherited = wanted.inherited {
            try server.file(&run, step + 1, user, .setXattr(path: key.path, name: AccessControlList.defaultName, value: inherited.xattr))
        } else if attributes.hasDefaultACL {
            let gone = try server.attempt(&run, step + 1, user, .removeXattr(path: key.path, name: AccessControlList.defaultName))
            if case .failure(let failure) = gone, failure.code != .noData { throw .status(NFSStatus(failure)) }
        }
        return try server.stat(key, &run, step + 2)
    }
}
