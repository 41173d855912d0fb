import ArgumentParser
import Foundation

/// `--mount volume/NAME[@VERSION][/SUBDIRECTORY]:/path[:ro]` of `atoll run`.
struct RunMount: ExpressibleByArgument, Sendable {
    /// `KIND/NAME`.
    let source: String
    let path: String
    /// The options of `atoll mount` that the argument stands for.
    let words: [String]

    init?(argument: String) {
        var parts = argument.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        var words: [String] = []
        if parts.count == 3, parts.last == "ro" {
            parts.removeLast()
            words.append("--read-only")
        }
        guard parts.count == 2 else { return nil }
        let segments = parts[0].split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
        guard segments.count >= 2, ["volume", "nfs"].contains(segments[0]) else { return nil }
        let name = segments[1].split(separator: "@", maxSplits: 1, omittingEmptySubsequences: false)
        guard !name[0].isEmpty else { return nil }
        if name.count == 2 { words.append("--at=\(name[1])") }
        if segments.count == 3 { words.append("--sub-path=/\(segments[2])") }
        (source, path, self.words) = ("\(segments[0])/\(name[0])", parts[1], words)
    }

    var isVolume: Bool { source.hasPrefix("volume/") }
    var isReadOnlyVolume: Bool { isVolume && words.contains { $0 == "--read-only" || $0.hasPrefix("--at=") } }

    /// As mounts are given to programs: canonical, absolute, and not where the system has its own.
    var obstacle: String? {
        guard path.hasPrefix("/"), path == (path as NSString).standardizingPath else { return "\(path) is not a canonical absolute path" }
        guard !["/", "/root", "/tmp"].contains(path) else { return "\(path) is not allowed as a mount point" }
        return nil
    }
}
