import ArgumentParser
import Console
import FileAPI
import Foundation
import Primitives

/// The transforms of arguments that name a file system of either kind.
extension FilesystemName {
    static func versioned(_ text: String) throws -> FilesystemName {
        let parsed = FilesystemName(text)
        guard parsed.kind != .nfs || parsed.version == nil else { throw ValidationError("a network file system has no versions") }
        return parsed
    }

    static func unversioned(_ text: String) throws -> FilesystemName {
        let parsed = try versioned(text)
        guard let version = parsed.version else { return parsed }
        throw ValidationError("this command cannot act on one version; omit @\(version)")
    }

    fileprivate func expecting(_ expected: FilesystemKind) throws -> FilesystemName {
        guard let kind, kind != expected else { return self }
        throw ValidationError("it names a \(kind.noun), not a \(expected.noun)")
    }
}

extension FilesystemCommandGroup {
    static var nameHelp: ArgumentHelp { "\(kind == .nfs ? "Network file system" : "Volume"), as NAME or \(kind.word)/NAME." }

    static func name(_ text: String) throws -> String { try FilesystemName.unversioned(text).expecting(kind).name }
}

extension Volume {
    static var versionedHelp: ArgumentHelp { "Volume, as NAME or volume/NAME[@VERSION]." }
    static var mountHelp: ArgumentHelp { "Volume, as NAME or volume/NAME, or its mount point (must contain a /)." }
    static var versionedMountHelp: ArgumentHelp { "Volume, as NAME or volume/NAME[@VERSION], or its mount point (must contain a /)." }

    static func versioned(_ text: String) throws -> FilesystemName { try FilesystemName.versioned(text).expecting(kind) }

    /// The result contains a slash only if it is a mount point.
    static func nameOrMount(_ text: String) throws -> String { isPath(text) ? text : try name(text) }

    static func versionedOrMount(_ text: String) throws -> FilesystemName {
        isPath(text) ? FilesystemName(verbatim: text) : try versioned(text)
    }

    /// `volume/NAME` is also a relative path. If anything is there, the path is meant: after its mount has ended, a commit must fail.
    private static func isPath(_ text: String) -> Bool {
        var status = stat()
        return text.contains("/") && (lstat(text, &status) == 0 || errno != ENOENT && errno != ENOTDIR)
    }
}
