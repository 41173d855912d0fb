import FileAPI
import Primitives

// Extended attributes (RFC 8276).

extension AttributeOperations {
    /// The protocol's names are those of users' attributes, without the word that says so.
    private static func xattrName(_ arguments: inout Arguments) throws(Stop) -> [UInt8] {
        let name = Array(try arguments.opaque(limit: 1_024))
        guard !name.isEmpty else { throw .status(.inval) }
        guard name.count <= 250 else { throw .status(.nametoolong) }
        return Array("user.".utf8) + name
    }

    static func getXattr(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let name = try xattrName(&arguments)
        let key = try run.current.object(orElse: .noxattr)
        try server.require(.read, on: key.handle, &run, 1)
        guard case .bytes(let value) = try server.file(&run, 2, key.filesystem.rootUser, .getXattr(path: key.path, name: name)).value else {
            throw .status(.serverfault)
        }
        run.body.write(opaque: value)
    }

    static func setXattr(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let how = try arguments.uint32()
        let name = try xattrName(&arguments)
        let value = Array(try arguments.opaque(limit: server.limits.recordBytes))
        let key = try run.current.changeable()
        guard let rule = XattrRule(rawValue: how) else { throw .status(.badxdr) }
        guard value.count <= 65_536 else { throw .status(.xattr2big) }
        try server.require(.write, on: key.handle, &run, 1)
        let before = run.knownChange(of: key)
        try server.file(&run, 3, key.filesystem.rootUser, .setXattr(path: key.path, name: name, value: value, rule: rule))
        try writeChange(of: key, before: before, &run, 4, &server)
    }

    static func removeXattr(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let name = try xattrName(&arguments)
        let key = try run.current.changeable()
        try server.require(.write, on: key.handle, &run, 1)
        let before = run.knownChange(of: key)
        try server.file(&run, 2, key.filesystem.rootUser, .removeXattr(path: key.path, name: name))
        try writeChange(of: key, before: before, &run, 3, &server)
    }

    /// The cookie is the count of names that have been told.
    static func listXattrs(_ run: inout CompoundRun, _ arguments: inout Arguments, _ server: inout ServerState) throws(Stop) {
        let cookie = try arguments.uint64()
        let most = Int(try arguments.uint32())
        let key = try run.current.object(orElse: .notsupp)
        try server.require(.read, on: key.handle, &run, 1)
        guard case .names(let all) = try server.file(&run, 2, key.filesystem.rootUser, .listXattrs(path: key.path)).value else {
            throw .status(.serverfault)
        }
        let names = all.filter { $0.starts(with: "user.".utf8) }.map { Array($0.dropFirst(5)) }
        guard let start = Int(exactly: cookie), start <= names.count else { throw .status(.badcookie) }
        var left = min(most, run.replyLimit - run.size) - 24
        let told = names[start...].prefix { name in
            left -= 4 + (name.count + 3) / 4 * 4
            return left >= 0
        }
        if told.isEmpty, start < names.count { throw .status(.toosmall) }
        run.body.write(UInt64(start + told.count))
        run.body.write(UInt32(told.count))
        for name in told { run.body.write(opaque: name) }
        run.body.write(start + told.count == names.count)
    }
}
