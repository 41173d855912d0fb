import FileAPI
package import Primitives

/// The options of a mount: what it shows, and how it commits, reloads, locks and excludes other writers.
///
/// `atoll mount`, fstab, `atoll run` and the CSI driver all fill this type and let it check the result. It becomes text again only in
/// `arguments`, for a mount in another process.
package struct MountSpec: Sendable {
    /// The raw value is the flag without its dashes.
    package enum Option: String, CaseIterable, Sendable {
        case readOnly = "read-only"
        case at, follow
        case subPath = "sub-path"
        case group, passthrough, warm
        case commitEvery = "commit-every"
        case reloadEvery = "reload-every"
        case exclusive
        case takeOver = "take-over"
        case refuseLocks = "refuse-locks"
        case localLocks = "local-locks"

        /// The options that say how a volume is shared. A StorageClass and the `--mount` of `atoll run` take these.
        package static let sharing: [Option] = [.commitEvery, .reloadEvery, .exclusive, .takeOver, .refuseLocks, .localLocks]

        var takesSeconds: Bool { self == .commitEvery || self == .reloadEvery }
        package var isForWriters: Bool { takesSeconds || self == .exclusive || self == .takeOver }

        package var expectedValue: String {
            switch self {
            case .at: "a version number or a tag"
            case .follow: "true, false or a tag"
            case .subPath: "a path without '..'"
            case .group: "a number"
            default: takesSeconds ? "0 to 3600 whole seconds" : "true or false"
            }
        }

        /// Nil unless `text` is the `expectedValue`.
        package func parse(_ text: String) -> Value? {
            switch self {
            case .at: VersionReference(text).map { _ in .text(text) }
            case .follow where Bool(text) == nil: VersionTag.isValid(name: text) ? .text(text) : nil
            case .subPath: FilePath(text).map { $0.isRoot ? .off : .text("\($0)") }
            case .group: UInt64(text).map { .number($0) }
            case .commitEvery, .reloadEvery: UInt64(text).flatMap { $0 <= MountSpec.secondsMax ? .number($0) : nil }
            default: Bool(text).map { $0 ? .on : .off }
            }
        }
    }

    /// `follow` is `on` to follow each new version, and `text` to follow a tag.
    package enum Value: Equatable, Sendable {
        case on, off
        case number(UInt64)
        case text(String)
    }

    fileprivate static let secondsMax: UInt64 = 3_600

    private var values: [Option: Value] = [:]

    package init() {}

    /// Nil if the option was not given.
    package subscript(option: Option) -> Value? {
        get { values[option] }
        set { values[option] = newValue }
    }

    package func isOn(_ option: Option) -> Bool { (values[option] ?? .off) != .off && values[option] != .number(0) }
    package func text(_ option: Option) -> String? { if case .text(let text)? = values[option] { text } else { nil } }
    func number(_ option: Option) -> UInt64? { if case .number(let number)? = values[option] { number } else { nil } }

    /// The options that ask for anything.
    package var given: [Option] { Option.allCases.filter { (values[$0] ?? .off) != .off } }
    package var isReadOnly: Bool { isOn(.readOnly) || isOn(.at) || isOn(.follow) }

    /// Nil if there are no background commits.
    var commitInterval: Duration? { Self.interval(number(.commitEvery) ?? 5) }
    var reloadInterval: Duration? { Self.interval(number(.reloadEvery) ?? 0) }

    private static func interval(_ seconds: UInt64) -> Duration? { seconds > 0 ? Duration.seconds(Int64(seconds)) : nil }

    /// For `atoll mount`, which may be of an older release. A read-only mount always gets `--read-only`: the CSI mounter looks for it.
    package var arguments: [String] {
        Option.allCases.filter { given.contains($0) || $0 == .readOnly && isReadOnly }.map { option in
            let value: String? = text(option) ?? number(option).map { String($0) }
            return "--" + option.rawValue + (value.map { "=" + $0 } ?? "")
        }
    }

    /// Why a mount cannot have these options, if it cannot.
    package func obstacle(kind: FilesystemKind, _ syntax: OptionSyntax) -> String? {
        func word(_ option: Option) -> String { syntax.name(option) }
        for option in given where Option.sharing.contains(option) || option == .follow || option == .passthrough {
            guard kind == .volume else { return "\(word(option)) is for volumes; remove it" }
            guard (number(option) ?? 0) <= Self.secondsMax else { return "\(word(option)) takes 0 to \(Self.secondsMax) seconds" }
        }
        if let group = number(.group), group >= UInt32.max { return "\(word(.group)) takes 0 to 4294967294" }
        if let tag = text(.follow), !VersionTag.isValid(name: tag) { return "invalid tag name: \(VersionTag.nameRule)" }
        if isOn(.follow), isOn(.at) { return "\(word(.follow)) and \(word(.at)) conflict; give one of them" }
        if isOn(.warm), !isOn(.follow) { return "\(word(.warm)) requires \(word(.follow)); for other mounts, use `atoll volume warm`" }
        if isOn(.passthrough), !isReadOnly { return "\(word(.passthrough)) requires \(word(.readOnly)), \(word(.at)) or \(word(.follow))" }
        if isOn(.takeOver), !isOn(.exclusive) { return "\(word(.takeOver)) requires \(word(.exclusive))" }
        if isOn(.refuseLocks), isOn(.localLocks) { return "\(word(.refuseLocks)) and \(word(.localLocks)) conflict; give one of them" }
        if isOn(.exclusive), isReadOnly { return "\(word(.exclusive)) is for writable mounts of volumes" }
        guard isOn(.reloadEvery) else { return nil }
        if isReadOnly { return "\(word(.reloadEvery)) is for writable mounts; to keep a read-only mount current, use \(word(.follow))" }
        if isOn(.exclusive) {
            return "\(word(.reloadEvery)) and \(word(.exclusive)) conflict: the only writer is always current; give one of them"
        }
        return nil
    }
}
