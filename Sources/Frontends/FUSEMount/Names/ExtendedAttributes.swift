import FileAPI
import Primitives

/// The extended attributes that the file system stores: `user.`, `trusted.` and ACLs.
struct ExtendedAttributes: Sendable {
    let calls: SessionCalls
    let inodes: Inodes

    /// Whether `name` is an ACL that the object is known to lack. The kernel asks whenever a user other than the owner uses an object.
    func isMissingACL(_ number: UInt64, _ name: [UInt8]) -> Bool {
        guard isACL(name), let lists = inodes[number]?.lists, .now < lists.until else { return false }
        return !(name == AccessControlList.accessName ? lists.access : lists.default)
    }

    func get(_ number: UInt64, _ name: [UInt8]) async throws(FileFailure) -> [UInt8] {
        if name.starts(with: "security.".utf8) { throw .refused(.noData, "get xattr", "unsupported attribute namespace") }
        try requireStored(name, "get xattr")
        guard case .bytes(let value) = try await calls.perform(on: number, { .getXattr(path: $0, name: name) }) else {
            throw FileValue.unexpected
        }
        return value
    }

    func set(_ number: UInt64, _ name: [UInt8], _ value: [UInt8], flags: Int32) async throws(FileFailure) {
        try requireStored(name, "set xattr")
        // XATTR_CREATE and XATTR_REPLACE have the values of the rules.
        guard let rule = UInt32(exactly: flags).flatMap(XattrRule.init) else { throw .refused(.invalid, "set xattr", "unsupported flags") }
        defer { if isACL(name) { inodes.with { $0.expireAttributes(number) } } }
        try await calls.perform(on: number) { .setXattr(path: $0, name: name, value: value, rule: rule) }
    }

    func list(_ number: UInt64) async throws(FileFailure) -> [[UInt8]] {
        guard case .names(let names) = try await calls.perform(on: number, { .listXattrs(path: $0) }) else { throw FileValue.unexpected }
        return names
    }

    func remove(_ number: UInt64, _ name: [UInt8]) async throws(FileFailure) {
        try requireStored(name, "remove xattr")
        // Programs do this with every directory that they copy.
        if isMissingACL(number, name) { throw .refused(.noData, "remove xattr", "it has no such ACL") }
        defer { if isACL(name) { inodes.with { $0.expireAttributes(number) } } }
        try await calls.perform(on: number) { .removeXattr(path: $0, name: name) }
    }

    private func isACL(_ name: [UInt8]) -> Bool { name == AccessControlList.accessName || name == AccessControlList.defaultName }

    private func requireStored(_ name: [UInt8], _ operation: String) throws(FileFailure) {
        guard isACL(name) || ["user.", "trusted."].contains(where: { name.starts(with: $0.utf8) }) else {
            throw .refused(.notSupported, operation, "unsupported attribute namespace")
        }
    }
}
