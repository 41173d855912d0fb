import FileAPI
import Primitives

// Attributes: told, compared, set; access; listings.

extension NFSState {
    /// What is told of the current object, with what was written here and is not in the file yet.
    private mutating func values(of handle: FileHandle, _ wanted: AttributeSet, _ run: inout CompoundRun) throws(Stop) -> AttributeValues {
        var values = AttributeValues(
            handle: handle, attributes: try attributes(&run, 1, of: handle), minor: run.minor, limits: limits)
        guard case .object(let filesystem, let inode) = handle else { return values }
        told(&values, ObjectKey(filesystem: filesystem, inode: inode))
        if wanted.contains(.acl) { values.lists = try accessLists(of: handle, values.attributes, &run, 1) }
        if !wanted.isDisjoint(with: .ofSpace) {
            guard case .statistics(let statistics) = try file(&run, 2, own(filesystem), .statistics).value else {
                throw .status(.serverfault)
            }
            values.statistics = statistics
        }
        return values
    }

    private mutating func told(_ values: inout AttributeValues, _ key: ObjectKey) {
        if key.inode == .root { values.mountedOn = Self.mountPoint(of: key.filesystem) }
        dropAttributes(of: key, olderThan: values.attributes.changeID)
        guard let pending = objects[key]?.pending else { return }
        values.pendingWrites = pending.count
        values.attributes.size = max(values.attributes.size, pending.end)
        if values.attributes.modified < pending.time {
            values.attributes.modified = pending.time
            values.attributes.changed = pending.time
        }
        // They go as the bytes come into the file, and are told with none of them.
        if objects[key]?.writer?.isRoots != true { values.attributes.mode = SetIDBits.taken(from: values.attributes.mode) }
    }

    /// The number of a file system's directory among the exports: any but the root's that stays.
    static func mountPoint(of filesystem: ExportID) -> UInt64 { (filesystem.numbers.0 ^ filesystem.numbers.1) >> 1 | 1 << 62 }

    mutating func getAttributes(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let wanted = try arguments.bitmap()
        let handle = try required(run.current)
        // Only for SETATTR and the like.
        guard wanted.isDisjoint(with: .setOnly) else { throw .status(.inval) }
        // With a CLOSE behind it.
        if run.known[handle] == nil, run.left > 1, arguments.next == 4 { run.known[handle] = kept(handle) }
        try values(of: handle, wanted, &run).encode(wanted, to: &run.body)
    }

    /// VERIFY and NVERIFY: the attributes as they would be told are compared.
    mutating func verify(_ run: inout CompoundRun, _ arguments: inout Arguments, negated: Bool) throws(Stop) {
        let wanted = try arguments.bitmap()
        let given = Array(try arguments.opaque(limit: 1 << 16))
        let handle = try required(run.current)
        guard wanted.isSubset(of: .supported(minor: run.minor)) else { throw .status(.attrnotsupp) }
        guard wanted.isDisjoint(with: .setOnly), !wanted.contains(.readError) else { throw .status(.inval) }
        var writer = XDRWriter()
        try values(of: handle, wanted, &run).encode(wanted, to: &writer)
        var expected = XDRWriter()
        wanted.encode(to: &expected)
        expected.write(opaque: given)
        let isSame = writer.bytes == expected.bytes
        if negated == isSame { throw .status(negated ? .same : .notSame) }
    }

    mutating func access(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let asked = try arguments.uint32()
        let handle = try required(run.current)
        let attributes = try attributes(&run, 1, of: handle)
        let (read, lookup, modify, extend, delete, execute): (UInt32, UInt32, UInt32, UInt32, UInt32, UInt32) = (1, 2, 4, 8, 16, 32)
        let isDirectory = attributes.type == .directory
        // Of extended attributes: read, write, list (RFC 8276 §8.4.2).
        let xattrs: UInt32 = run.minor > 1 ? 64 | 128 | 256 : 0
        let supported = (isDirectory ? read | lookup | modify | extend | delete : read | modify | extend | execute) | xattrs
        var granted: UInt32 = 0
        let rights = try rights(to: handle, attributes, &run, 1)
        if rights.contains(.read) { granted |= read | 64 | 256 }
        if rights.contains(.write), !handle.isReadOnly, !run.caller.readsOnly { granted |= modify | extend | delete | 128 }
        if rights.contains(.execute) { granted |= lookup | execute }
        run.body.write(asked & supported)
        run.body.write(asked & supported & granted)
    }

    // MARK: Setting

    mutating func setAttributes(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let state = try arguments.stateID()
        let wanted = try arguments.settable(minor: run.minor)
        let key = try changeable(run.current)
        let handle = FileHandle.object(key.filesystem, key.inode)
        if wanted.changes.size != nil {
            // As a WRITE (RFC 8881 §18.30.3).
            try requireAccess(NFSShare.write, .write, state, key, &run, 1)
            if let known = run.known[handle], known.type != .file { throw .status(known.type == .directory ? .isdir : .inval) }
        }
        // Only for what is made.
        guard !wanted.named.contains(.modeAndUmask) else { throw .status(.inval) }
        // Whose the object is decides, which the file system looks at in the same step. Not of a size, for which an open may be the right; of the
        // present time, which goes there as any other and is not an owner's alone; and of lists, which are attributes of their own there.
        let isChecked =
            !run.caller.isRoot && wanted.changes.size == nil && wanted.entries == nil && !wanted.accessedNow && !wanted.modifiedNow
        if !isChecked { try requireOwner(wanted, handle, &run, 2) }
        // What was written before must not change size or times afterwards.
        try settle(key, &run, 10)
        if wanted.named != AttributeSet([.acl]) {
            var changes = wanted.at(civil)
            // Only a member of the group gives its privilege (POSIX chmod).
            if !isChecked, !run.caller.isRoot, let mode = changes.mode, mode & 0o2000 != 0 {
                var group = changes.group
                if group == nil { group = try attributes(&run, 2, of: handle).group }
                if !run.caller.mayGive(to: group) { changes.mode = mode & ~0o2000 }
            }
            let operation = FileOperation.setAttributes(path: key.path, changes: changes)
            // What changes hands has no set-id bits after it, for root too, as on Linux: it must not run as somebody who did not make it so.
            let changesHands = changes.owner != nil || changes.group != nil
            let user = changesHands ? others(key.filesystem) : changer(key.filesystem, run)
            let value =
                isChecked
                ? try change(&run, 3, key.filesystem, operation, telling: []).value : try file(&run, 3, user, operation).value
            if case .attributes(let now) = value { run.changed[handle] = now }
        }
        if let entries = wanted.entries {
            run.changed[handle] = try setLists(entries, of: key, try attributes(&run, 4, of: handle), &run, 20)
        }
        wanted.named.encode(to: &run.body)
    }

    /// Who may set what (POSIX chmod, chown, utimensat).
    private mutating func requireOwner(_ wanted: SettableAttributes, _ handle: FileHandle, _ run: inout CompoundRun, _ step: Int)
        throws(Stop)
    {
        guard !run.caller.isRoot else { return }
        let changes = wanted.changes
        let needsOwner = changes.mode != nil || changes.group != nil || wanted.setsTimesToValues || wanted.entries != nil
        // Who may cut the file may write to it, which is enough.
        let needsWrite = changes.size == nil && (wanted.accessedNow || wanted.modifiedNow)
        guard needsOwner || changes.owner != nil || needsWrite else { return }
        let attributes = try attributes(&run, step, of: handle)
        let isOwner = attributes.owner == run.caller.user
        if needsOwner, !isOwner { throw .status(.perm) }
        if needsWrite, !isOwner {
            guard try rights(to: handle, attributes, &run, step).contains(.write) else { throw .status(.access) }
        }
        if let owner = changes.owner, owner != attributes.owner { throw .status(.perm) }
        guard run.caller.mayGive(to: changes.group) else { throw .status(.perm) }
    }

    // MARK: Listing

    mutating func readDirectory(_ run: inout CompoundRun, _ arguments: inout Arguments) throws(Stop) {
        let cookie = try arguments.uint64()
        _ = try arguments.fixed(8)
        let names = Int(try arguments.uint32())
        let most = Int(try arguments.uint32())
        let wanted = try arguments.bitmap()
        guard cookie != 1, cookie != 2, cookie < 1 << 63 else { throw .status(.badcookie) }
        guard wanted.isDisjoint(with: .setOnly) else { throw .status(.inval) }
        let room = min(most, run.replyLimit - run.size - 72)
        let listing: (entries: [ListedEntry], ends: Bool)
        switch try required(run.current) {
        case .object(let filesystem, let inode):
            let key = ObjectKey(filesystem: filesystem, inode: inode)
            if let known = run.known[.object(filesystem, inode)], known.type != .directory { throw .status(.notdir) }
            // About 200 bytes an entry with its attributes; a page that is too small is followed by another.
            let limit = UInt32(max(16, min(4_096, most / 160, max(names, 512) / 16)))
            // Whether the caller may see them is said by the directory, which comes with them.
            let list = FileOperation.list(path: key.path, cookie: cookie, limit: limit)
            let answer = try change(&run, 2, filesystem, list, telling: [key.path], as: own(filesystem))
            guard case .entries(let entries, let next) = answer.value, let directory = answer.told.first else { throw .status(.stale) }
            run.known[.object(filesystem, inode)] = directory
            try require(.read, on: .object(filesystem, inode), &run, 1)
            var statistics: FilesystemStatistics?
            if !wanted.isDisjoint(with: .ofSpace) {
                guard case .statistics(let found) = try file(&run, 3, own(filesystem), .statistics).value else {
                    throw .status(.serverfault)
                }
                statistics = found
            }
            var told: [ListedEntry] = []
            for (place, entry) in entries.enumerated() {
                var lists: AccessLists?
                if wanted.contains(.acl) {
                    lists = try accessLists(of: .object(filesystem, entry.attributes.inode), entry.attributes, &run, 100 + place)
                }
                told.append(listed(entry, key, statistics, lists, wanted, run.minor))
            }
            listing = (told, next == nil)
        default: listing = (try exportEntries(of: run.current!, after: cookie, wanted, &run), true)
        }
        guard most >= Self.emptyListingBytes else { throw .status(.toosmall) }
        try write(listing.entries, ends: listing.ends, room: room, names: names, &run)
    }

    /// Size of a READDIR4resok without entries: the cookie verifier, the end of the list, and `eof`.
    private static let emptyListingBytes = 16

    private struct ListedEntry {
        var cookie: UInt64
        var name: [UInt8]
        var attributes: [UInt8]
    }

    private mutating func listed(
        _ entry: FileEntry, _ directory: ObjectKey, _ statistics: FilesystemStatistics?, _ lists: AccessLists?, _ wanted: AttributeSet,
        _ minor: UInt32
    ) -> ListedEntry {
        let inode = entry.attributes.inode
        var values = AttributeValues(
            handle: .object(directory.filesystem, inode), attributes: entry.attributes, statistics: statistics, minor: minor, limits: limits
        )
        values.lists = lists
        told(&values, ObjectKey(filesystem: directory.filesystem, inode: inode))
        var writer = XDRWriter()
        values.encode(wanted, to: &writer)
        return ListedEntry(cookie: entry.cookie, name: entry.name, attributes: writer.bytes)
    }

    /// Entries of the root: the roots of the file systems. Their attributes are asked for one by one, where more than what is
    /// known of any root is wanted.
    private mutating func exportEntries(of directory: FileHandle, after cookie: UInt64, _ wanted: AttributeSet, _ run: inout CompoundRun)
        throws(Stop) -> [ListedEntry]
    {
        var listed: [ListedEntry] = []
        for (place, entry) in entries(of: directory, try exports(&run, 1)).enumerated() {
            let number = UInt64(place) + 16
            guard number > cookie else { continue }
            var writer = XDRWriter()
            do throws(Stop) {
                var values = AttributeValues(
                    handle: entry.handle, attributes: try attributes(&run, 100 + place, of: entry.handle), minor: run.minor, limits: limits)
                if case .object(let filesystem, _) = entry.handle { values.mountedOn = Self.mountPoint(of: filesystem) }
                if wanted.contains(.acl) { values.lists = try accessLists(of: entry.handle, values.attributes, &run, 5_000 + place) }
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
    private func write(_ entries: [ListedEntry], ends: Bool, room: Int, names: Int, _ run: inout CompoundRun) throws(Stop) {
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
}
