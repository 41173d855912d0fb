package import Primitives

/// A file system as a command names it: `[KIND/]NAME[@VERSION]`.
package struct FilesystemName: Equatable, Sendable {
    package let kind: FilesystemKind?
    /// A name or an id.
    package let name: String
    package let version: String?

    /// Text of any other form is taken whole as the name, which no file system has.
    package init(_ text: String) {
        let kind = FilesystemKind.allCases.first { text.hasPrefix($0.word + "/") }
        let rest = text.dropFirst(kind.map { $0.word.count + 1 } ?? 0)
        let parts = rest.split(separator: "@", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard !rest.contains("/"), !parts[0].isEmpty else {
            self.init(verbatim: text)
            return
        }
        self.init(kind: kind, name: parts[0], version: parts.dropFirst().first)
    }

    package init(verbatim text: String) { self.init(kind: nil, name: text, version: nil) }

    private init(kind: FilesystemKind?, name: String, version: String?) { (self.kind, self.name, self.version) = (kind, name, version) }

    /// The version that the name or the option `at` gives.
    package func version(or at: String?, _ operation: String) throws -> String? {
        guard let version, let at else { return version ?? at }
        throw CommandFailure.usage(operation, "\(name)@\(version)", "a second version is given, \(at)", hint: "give only one")
    }

    /// The same, parsed.
    package func reference(or at: String?, _ operation: String) throws -> VersionReference? {
        try version(or: at, operation).map { try VersionText.reference($0, operation) }
    }

    /// Throws if the name states another kind than the one that was found.
    package func require(_ found: FilesystemKind, _ operation: String) throws {
        guard let kind, kind != found else { return }
        throw CommandFailure(operation, "'\(name)'", "it is a \(found.noun), not a \(kind.noun)", hint: "use \(found.word)/\(name)")
    }
}
