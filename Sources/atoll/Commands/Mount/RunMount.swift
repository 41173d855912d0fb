import ArgumentParser
import Console
import Foundation
import MountHost
import Primitives

/// `--mount volume/NAME[@VERSION][/SUBDIRECTORY]:/path[:OPTION,…]` of `atoll run`.
struct RunMount: Sendable {
    /// `KIND/NAME[@VERSION]`.
    let source: String
    let name: FilesystemName
    let subPath: String?
    let path: String
    let follows: Bool
    let readOnly: Bool
    private let own: VolumeMountOptions

    init(_ argument: String) throws {
        let parts = argument.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let forms = "expected SOURCE:PATH, SOURCE:PATH:ro, SOURCE:PATH:follow or SOURCE:PATH:OPTION,…"
        guard parts.count == 2 || parts.count == 3 else { throw ValidationError(forms) }
        let words: [String] = parts.count == 3 ? parts[2].components(separatedBy: ",") : []
        var options = VolumeMountOptions()
        for word in words where word != "ro" && word != "follow" {
            if let problem = options.add(word) { throw ValidationError("\(problem); \(forms)") }
        }
        let segments = parts[0].split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
        (source, path, own) = (segments.prefix(2).joined(separator: "/"), parts[1], options)
        (follows, readOnly) = (words.contains("follow"), words.contains("follow") || words.contains("ro"))
        subPath = segments.count == 3 ? "/\(segments[2])" : nil
        name = try MountVerb.parse(source: source, following: follows)
        guard name.kind == .volume || !follows else { throw ValidationError("only a volume can be followed") }
    }

    var kind: FilesystemKind { name.kind == .nfs ? .nfs : .volume }
    var isVolume: Bool { kind == .volume }
    var isReadOnlyVolume: Bool { isVolume && (readOnly || name.version != nil) }

    /// Whether a flag of the command applies to this mount.
    func takes(_ option: VolumeMountOptions.Name) -> Bool {
        isVolume && !(option.isForWriters && isReadOnlyVolume) && !(option == .reloadEvery && own.isOn(.exclusive))
    }

    /// Its own options take precedence over the command's.
    func options(with shared: VolumeMountOptions) -> VolumeMountOptions {
        var options = own
        for option in shared.given where takes(option) && own[option] == nil { options[option] = shared[option] }
        return options
    }

    /// As mounts are given to programs: canonical, absolute, and not where the system has its own.
    var obstacle: String? {
        guard path.hasPrefix("/"), path == (path as NSString).standardizingPath else { return "\(path) is not a canonical absolute path" }
        guard !["/", "/root", "/tmp"].contains(path) else { return "\(path) is not allowed as a mount point" }
        return nil
    }
}
