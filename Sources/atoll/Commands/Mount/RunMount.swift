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
    let path: String
    private let own: MountSpec

    init(_ argument: String) throws {
        let parts = argument.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let forms = "expected SOURCE:PATH, SOURCE:PATH:ro, SOURCE:PATH:follow or SOURCE:PATH:OPTION,…"
        guard parts.count == 2 || parts.count == 3 else { throw ValidationError(forms) }
        let words: [String] = parts.count == 3 ? parts[2].components(separatedBy: ",") : []
        var spec = MountSpec()
        for word in words where word != "ro" && word != "follow" {
            let key = String(word.prefix(while: { $0 != "=" }))
            guard let option = MountSpec.Option.sharing.first(where: { $0.rawValue == key }) else {
                let known = MountSpec.Option.sharing.map(\.rawValue).joined(separator: ", ")
                throw ValidationError("unknown option '\(key)'; a volume's options are \(known); \(forms)")
            }
            spec[option] = option.parse(key == word ? "true" : String(word.dropFirst(key.count + 1)))
            guard spec[option] != nil else { throw ValidationError("\(key) takes \(option.expectedValue); \(forms)") }
        }
        let segments = parts[0].split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
        (source, path) = (segments.prefix(2).joined(separator: "/"), parts[1])
        let follows = words.contains("follow")
        name = try MountVerb.parse(source: source, following: follows)
        if words.contains("ro") { spec[.readOnly] = .on }
        if follows { spec[.follow] = .on }
        if let version = name.version { spec[follows ? .follow : .at] = .text(version) }
        if segments.count == 3 { spec[.subPath] = .text("/\(segments[2])") }
        own = spec
    }

    var kind: FilesystemKind { name.kind == .nfs ? .nfs : .volume }
    var isVolume: Bool { kind == .volume }

    /// Whether a flag of the command applies to this mount.
    func takes(_ option: MountSpec.Option) -> Bool {
        guard isVolume else { return false }
        return own.isReadOnly ? !option.isForWriters : option != .passthrough && !(option == .reloadEvery && own.isOn(.exclusive))
    }

    /// Its own options take precedence over the command's.
    func spec(with shared: MountSpec) -> MountSpec {
        var spec = own
        for option in shared.given where takes(option) && own[option] == nil { spec[option] = shared[option] }
        return spec
    }

    /// As mounts are given to programs: canonical, absolute, and not where the system has its own.
    var obstacle: String? {
        guard path.hasPrefix("/"), path == (path as NSString).standardizingPath else { return "\(path) is not a canonical absolute path" }
        guard !["/", "/root", "/tmp"].contains(path) else { return "\(path) is not allowed as a mount point" }
        return nil
    }
}
