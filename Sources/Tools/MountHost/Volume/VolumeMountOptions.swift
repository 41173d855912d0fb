package import Primitives

/// How a mount of a volume commits, reloads, locks and excludes other writers.
///
/// `atoll mount`, `atoll run`, fstab and the CSI driver all fill this type and let it check the result, so they accept the same options.
package struct VolumeMountOptions: Sendable {
    /// The raw value is the flag without its dashes.
    package enum Name: String, CaseIterable, Sendable {
        case commitEvery = "commit-every"
        case reloadEvery = "reload-every"
        case exclusive
        case takeOver = "take-over"
        case refuseLocks = "refuse-locks"
        case localLocks = "local-locks"

        package var takesSeconds: Bool { self == .commitEvery || self == .reloadEvery }
        package var isForWriters: Bool { self != .refuseLocks && self != .localLocks }
        package var expectedValue: String { takesSeconds ? "0 to 3600 whole seconds" : "true or false" }

        /// Nil unless `text` is the `expectedValue`.
        package func parse(_ text: String) -> UInt64? {
            if takesSeconds { return UInt64(text).flatMap { $0 <= VolumeMountOptions.secondsMax ? $0 : nil } }
            return Bool(text).map { $0 ? 1 : 0 }
        }
    }

    fileprivate static let secondsMax: UInt64 = 3_600

    private var values: [Name: UInt64] = [:]

    package init() {}

    /// Seconds, or 1 and 0 for on and off. Nil if the option was not given.
    package subscript(name: Name) -> UInt64? {
        get { values[name] }
        set { values[name] = newValue }
    }

    /// Sets an option that is written as `NAME` or `NAME=VALUE`. Returns what is wrong with it.
    package mutating func add(_ word: String) -> String? {
        let key = String(word.prefix(while: { $0 != "=" }))
        guard let name = Name(rawValue: key) else {
            return "unknown option '\(key)'; a volume's options are \(Name.allCases.map(\.rawValue).joined(separator: ", "))"
        }
        let text = key == word ? "true" : String(word.dropFirst(key.count + 1))
        guard let value = name.parse(text) else { return "\(key) takes \(name.expectedValue)" }
        values[name] = value
        return nil
    }

    package func isOn(_ name: Name) -> Bool { (values[name] ?? 0) > 0 }

    /// The options that ask for anything.
    package var given: [Name] { Name.allCases.filter { $0.takesSeconds ? values[$0] != nil : isOn($0) } }

    /// Nil if there are no background commits.
    var commitInterval: Duration? { Self.interval(values[.commitEvery] ?? 5) }
    var reloadInterval: Duration? { Self.interval(values[.reloadEvery] ?? 0) }

    private static func interval(_ seconds: UInt64) -> Duration? { seconds > 0 ? Duration.seconds(Int64(seconds)) : nil }

    /// For a mount in another process.
    package var arguments: [String] {
        given.map { name in name.takesSeconds ? "--\(name.rawValue)=\(values[name] ?? 0)" : "--\(name.rawValue)" }
    }

    /// Why a mount cannot have these options, if it cannot.
    package func obstacle(kind: FilesystemKind, isReadOnly: Bool, _ syntax: OptionSyntax) -> String? {
        func word(_ name: Name) -> String { syntax.name(name.rawValue) }
        for name in given {
            guard kind == .volume else { return "\(word(name)) is for volumes; remove it" }
            guard (values[name] ?? 0) <= Self.secondsMax else { return "\(word(name)) takes 0 to \(Self.secondsMax) seconds" }
        }
        if isOn(.takeOver), !isOn(.exclusive) { return "\(word(.takeOver)) requires \(word(.exclusive))" }
        if isOn(.refuseLocks), isOn(.localLocks) { return "\(word(.refuseLocks)) and \(word(.localLocks)) conflict; give one of them" }
        if isOn(.exclusive), isReadOnly { return "\(word(.exclusive)) is for writable mounts of volumes" }
        guard isOn(.reloadEvery) else { return nil }
        if isReadOnly {
            return "\(word(.reloadEvery)) is for writable mounts; to keep a read-only mount current, use \(syntax.name("follow"))"
        }
        if isOn(.exclusive) {
            return "\(word(.reloadEvery)) and \(word(.exclusive)) conflict: the only writer is always current; give one of them"
        }
        return nil
    }
}
