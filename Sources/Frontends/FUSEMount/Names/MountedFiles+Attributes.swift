import FileAPI
import Glibc
import Primitives
import Synchronization

// Extended attributes: `user.` and `trusted.` are the file system's, and access control lists; others have meanings that it does not
// know.

extension MountedFiles {
    /// What nothing is kept of.
    private func refused(_ name: [UInt8]) -> FileFailure? {
        if name.starts(with: "security.".utf8) { return .refused(.noData, "get xattr", "unsupported attribute namespace") }
        if isList(name) || ["user.", "trusted."].contains(where: { name.starts(with: $0.utf8) }) { return nil }
        return .refused(.notSupported, "get xattr", "unsupported attribute namespace")
    }

    private func isList(_ name: [UInt8]) -> Bool { name == AccessControlList.accessName || name == AccessControlList.defaultName }

    /// It is such a list, and the object is known to have none: told without asking anybody, since the kernel wants to know it of
    /// everything that is used by somebody else than its owner.
    func isWithoutList(_ number: UInt64, _ name: [UInt8]) -> Bool {
        guard isList(name), let lists = state.withLock({ $0.nodes[number]?.lists }), .now < lists.until else { return false }
        return !(name == AccessControlList.accessName ? lists.access : lists.default)
    }

    func extendedAttribute(_ number: UInt64, _ name: [UInt8]) async throws(FileFailure) -> [UInt8] {
        if let refused = refused(name) { throw refused }
        let operation = FileOperation.getXattr(path: try path(number), name: name)
        guard case .bytes(let value) = try await ask(operation) else { throw unexpected(operation) }
        return value
    }

    func setExtendedAttribute(_ number: UInt64, _ name: [UInt8], _ value: [UInt8], flags: Int32) async throws(FileFailure) {
        guard refused(name) == nil else { throw .refused(.notSupported, "set xattr", "unsupported attribute namespace") }
        // XATTR_CREATE, XATTR_REPLACE.
        let rule: XattrRule
        switch flags {
        case 0: rule = .either
        case 1: rule = .create
        case 2: rule = .replace
        default: throw .refused(.invalid, "set xattr", "unsupported flags")
        }
        defer { if isList(name) { forgetLists(number) } }
        try await ask(.setXattr(path: try path(number), name: name, value: value, rule: rule))
    }

    func extendedAttributes(_ number: UInt64) async throws(FileFailure) -> [[UInt8]] {
        let operation = FileOperation.listXattrs(path: try path(number))
        guard case .names(let names) = try await ask(operation) else { throw unexpected(operation) }
        return names
    }

    func removeExtendedAttribute(_ number: UInt64, _ name: [UInt8]) async throws(FileFailure) {
        guard refused(name) == nil else { throw .refused(.notSupported, "remove xattr", "unsupported attribute namespace") }
        // As programs do it with every directory that they copy.
        if isWithoutList(number, name) { throw .refused(.noData, "remove xattr", "it has no such ACL") }
        defer { if isList(name) { forgetLists(number) } }
        try await ask(.removeXattr(path: try path(number), name: name))
    }

    private func forgetLists(_ number: UInt64) { state.withLock { state in state.nodes.update(number) { $0.lists = nil } } }
}
