import Foundation

/// How the user of a mount writes its options. Messages name an option in that form.
package enum OptionSyntax: String, Sendable {
    case flags, fstab, python, csi

    /// The Python SDK and the CSI mounter set this for the mounts that they start.
    package static let variable = "ATOLL_OPTION_SYNTAX"

    package static var ofCaller: OptionSyntax { ProcessInfo.processInfo.environment[variable].flatMap(OptionSyntax.init) ?? .flags }

    package func name(_ option: MountSpec.Option) -> String {
        let flag = option == .at && self == .csi ? "version" : option.rawValue
        switch self {
        case .flags: return "--" + flag
        case .fstab: return flag
        case .python: return flag.replacingOccurrences(of: "-", with: "_")
        case .csi:
            let words = flag.components(separatedBy: "-")
            return words[0] + words.dropFirst().map { $0.capitalized }.joined()
        }
    }

    /// What the user writes to turn these options on.
    func enabling(_ options: [MountSpec.Option]) -> String {
        let names = options.map { name($0) }
        switch self {
        case .flags: return names.joined(separator: " ")
        case .fstab: return "-o " + names.joined(separator: ",")
        case .python: return "with_mount_options(" + names.map { "\($0)=True" }.joined(separator: ", ") + ")"
        case .csi:
            let settings = names.map { "\($0): \"true\"" }.joined(separator: " and ")
            return "the volume attribute\(names.count > 1 ? "s" : "") \(settings)"
        }
    }

    /// Rewrites the flags in a piece of advice. Nodes advise flags, because they do not know who mounts.
    func translating(_ advice: String) -> String {
        var text = advice
        let switches: [[MountSpec.Option]] = [[.exclusive, .takeOver], [.takeOver], [.exclusive], [.refuseLocks]]
        for options in switches { text = text.replacingOccurrences(of: OptionSyntax.flags.enabling(options), with: enabling(options)) }
        for option in [MountSpec.Option.subPath, .follow] {
            text = text.replacingOccurrences(of: "--" + option.rawValue, with: name(option))
        }
        return text
    }
}
