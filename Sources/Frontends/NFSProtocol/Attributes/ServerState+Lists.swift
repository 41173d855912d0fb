import FileAPI
import Primitives

// Access control lists: who may do what, and the attribute `acl`.

/// A list as it was with some change of its object.
struct KnownList: Sendable {
    var change: UInt64
    var list: AccessControlList?
}

extension ServerState {
    /// Lists that are remembered: a client asks for the rights to the same directories again and again.
    private static let listsKept = 4_096

    /// The list by which access is checked, where the mode does not say all. Asked for in a step of its own beside `step`.
    private mutating func accessList(of key: ObjectKey, _ attributes: FileAttributes, _ run: inout CompoundRun, _ step: Int) throws(Stop)
        -> AccessControlList?
    {
        guard attributes.hasACL else { return nil }
        if let known = lists[key], known.change == attributes.changeID { return known.list }
        let list = try list(AccessControlList.accessName, of: key, &run, 10_000 + 2 * step)
        if lists.count >= Self.listsKept { lists = [:] }
        lists[key] = KnownList(change: attributes.changeID, list: list)
        return list
    }

    private mutating func list(_ name: [UInt8], of key: ObjectKey, _ run: inout CompoundRun, _ step: Int) throws(Stop) -> AccessControlList?
    {
        switch try attempt(&run, step, key.filesystem.rootUser, .getXattr(path: key.path, name: name)) {
        case .success((.bytes(let value), _)): return try? AccessControlList(xattr: value)
        case .success: throw .status(.serverfault)
        case .failure(let failure):
            // Taken away meanwhile.
            guard failure.code == .noData else { throw .status(NFSStatus(failure)) }
            return nil
        }
    }

    /// What the caller may do, by the mode and by the list where there is one that could say something else.
    mutating func rights(to handle: FileHandle, _ attributes: FileAttributes, _ run: inout CompoundRun, _ step: Int) throws(Stop)
        -> [Access]
    {
        let all: [Access] = [.read, .write, .execute]
        let caller = run.caller
        guard !caller.isRoot, caller.user != attributes.owner, attributes.mode & 0o077 != 0, let key = handle.key,
            let list = try accessList(of: key, attributes, &run, step)
        else { return all.filter { caller.may($0, attributes) } }
        return all.filter { right in
            list.grants(right.rawValue, to: caller.user, owning: attributes.group) { caller.isMember(of: $0) }
        }
    }

    // MARK: The attribute

    /// Both lists as they are told.
    mutating func accessLists(of handle: FileHandle, _ attributes: FileAttributes, _ run: inout CompoundRun, _ step: Int) throws(Stop)
        -> AccessLists?
    {
        guard attributes.hasACL || attributes.hasDefaultACL, let key = handle.key else { return nil }
        let access = try accessList(of: key, attributes, &run, step)
        let inherited = attributes.hasDefaultACL ? try list(AccessControlList.defaultName, of: key, &run, 10_001 + 2 * step) : nil
        return AccessLists(access: access ?? AccessControlList(mode: attributes.mode), inherited: inherited)
    }

}
