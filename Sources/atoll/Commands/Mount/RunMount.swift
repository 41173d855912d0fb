import ArgumentParser
import Console
import Foundation

/// `--mount volume/NAME[@VERSION][/SUBDIRECTORY]:/path[:ro|:follow]` of `atoll run`.
struct RunMount: Sendable {
    /// `KIND/NAME[@VERSION]`.
    let source: String
    let name: FilesystemName
    let isReadOnlyVolume: Bool
    let path: String
    /// The options of `atoll mount` that the argument stands for.
    let words: [String]

    init(_ argument: String) throws {
        var parts = argument.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let mode = parts.count == 3 && ["ro", "follow"].contains(parts[2]) ? parts.removeLast() : nil
        guard parts.count == 2 else { throw ValidationError("expected SOURCE:PATH, SOURCE:PATH:ro or SOURCE:PATH:follow") }
        let segments = parts[0].split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
        (source, path) = (segments.prefix(2).joined(separator: "/"), parts[1])
        name = try MountVerb.parse(source: source, following: mode == "follow")
        guard name.kind == .volume || mode != "follow" else { throw ValidationError("only a volume can be followed") }
        var words: [String] = mode.map { $0 == "ro" ? ["--read-only"] : ["--follow=\(MountVerb.everyVersion)"] } ?? []
        if segments.count == 3 { words.append("--sub-path=/\(segments[2])") }
        (self.words, isReadOnlyVolume) = (words, name.kind == .volume && (mode != nil || name.version != nil))
    }

    var isVolume: Bool { name.kind == .volume }

    /// As mounts are given to programs: canonical, absolute, and not where the system has its own.
    var obstacle: String? {
        guard path.hasPrefix("/"), path == (path as NSString).standardizingPath else { return "\(path) is not a canonical absolute path" }
        guard !["/", "/root", "/tmp"].contains(path) else { return "\(path) is not allowed as a mount point" }
        return nil
    }
}
