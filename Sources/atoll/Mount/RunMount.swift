import ArgumentParser
import Foundation

/// `--mount volume/NAME:/path[:ro]` of `atoll run`.
struct RunMount: ExpressibleByArgument, Sendable {
    let source: String
    let path: String
    let readOnly: Bool

    init?(argument: String) {
        var words = argument.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        readOnly = words.count == 3 && words.last == "ro"
        if readOnly { words.removeLast() }
        guard words.count == 2, ["volume/", "nfs/"].contains(where: { words[0].hasPrefix($0) && words[0].count > $0.count }) else {
            return nil
        }
        (source, path) = (words[0], words[1])
    }

    var isVolume: Bool { source.hasPrefix("volume/") }

    /// As mounts are given to programs: canonical, absolute, and not where the system has its own.
    var obstacle: String? {
        guard path.hasPrefix("/"), path == (path as NSString).standardizingPath else { return "\(path) is no canonical absolute path" }
        guard !["/", "/root", "/tmp"].contains(path) else { return "\(path) is no place for a mount" }
        return nil
    }
}
