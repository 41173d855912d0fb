import ArgumentParser
import Console
import FileAPI
import Foundation
import Primitives

/// The transforms of arguments that name a file system of either kind.
extension FilesystemName {
    static func versioned(_ text: String) throws -> FilesystemName { FilesystemName(text) }

    static func unversioned(_ text: String) throws -> FilesystemName {
        let parsed = try versioned(text)
        guard let version = parsed.version else { return parsed }
        throw ValidationError("this command cannot act on one version or snapshot; omit @\(version)")
    }

    fileprivate func expecting(_ expected: FilesystemKind) throws -> FilesystemName {
        guard let kind, kind != expected else { return self }
        throw ValidationError("it names a \(kind.noun), not a \(expected.noun)")
    }
}

extension FilesystemCommandGroup {
    static var nameHelp: ArgumentHelp { "\(kind == .nfs ? "Network file system" : "Volume"), as NAME or \(kind.word)/NAME." }

    static func name(_ text: String) throws -> String {
        // Without the snapshot, `rm` and `delete` would destroy live data, so this must not advise omitting it.
        guard kind == .volume || FilesystemName(text).version == nil else {
            throw ValidationError("this command cannot act on a snapshot; `atoll nfs snapshot delete NAME SNAPSHOT` deletes one")
        }
        return try FilesystemName.unversioned(text).expecting(kind).name
    }

    static var versionedHelp: ArgumentHelp {
        kind == .nfs ? "Network file system, as NAME or nfs/NAME[@SNAPSHOT]." : "Volume, as NAME or volume/NAME[@VERSION]."
    }

    static func versioned(_ text: String) throws -> FilesystemName { try FilesystemName(text).expecting(kind) }
}

extension Volume {
    static var mountHelp: ArgumentHelp { "Volume, as NAME or volume/NAME, or its mount point (must contain a /)." }
    static var versionedMountHelp: ArgumentHelp { "Volume, as NAME or volume/NAME[@VERSION], or its mount point (must contain a /)." }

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
