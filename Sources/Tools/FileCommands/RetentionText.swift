import APIClient
import APISchema
import Console
package import FileAPI
import LocalCluster
import Primitives

/// Parses and prints version counts and durations.
package enum RetentionText {
    private static let units: [(suffix: Character, seconds: UInt64)] = [("d", 86_400), ("h", 3_600), ("m", 60), ("s", 1)]

    package static func count(_ count: UInt32, _ flag: String, _ operation: String) throws -> UInt32 {
        guard Retention.versionRange.contains(count) else {
            throw CommandFailure.usage(operation, "\(flag) \(count)", "the count must be 1 to \(Retention.versionRange.upperBound)")
        }
        return count
    }

    /// The value of `--keep-versions`, as `RetentionChange` takes it. Nil if it is invalid.
    package static func versionLimit(_ text: String) -> UInt32? {
        text == "default" ? 0 : UInt32(text).flatMap { Retention.versionRange.contains($0) ? $0 : nil }
    }

    /// Parses `--keep-versions` and `--keep-for`.
    package static func change(keepVersions: String?, keepFor: String?, _ operation: String) throws -> RetentionChange {
        var change = RetentionChange()
        if let keepVersions {
            guard let limit = RetentionText.versionLimit(keepVersions) else {
                throw CommandFailure.usage(
                    operation, "--keep-versions \(keepVersions)", "the count must be 1 to \(Retention.versionRange.upperBound), or default")
            }
            change.versions = limit
        }
        guard let keepFor else { return change }
        if keepFor == "forever" {
            change.ageSeconds = 0
            return change
        }
        let seconds = try RetentionText.seconds(keepFor, "--keep-for", operation)
        guard seconds > 0 else {
            throw CommandFailure.usage(
                operation, "--keep-for \(keepFor)", "the duration must be at least 1s", hint: "use --keep-versions 1 to keep no history")
        }
        change.ageSeconds = seconds
        return change
    }

    package static func seconds(_ text: String, _ flag: String, _ operation: String) throws -> UInt64 {
        guard let unit = units.first(where: { $0.suffix == text.last }), let number = UInt64(text.dropLast()) else {
            throw CommandFailure.usage(
                operation, "\(flag) \(text)", "invalid duration", hint: "give a whole number and a unit (s, m, h or d), such as 30d")
        }
        guard number <= Retention.maximumAgeSeconds / unit.seconds else {
            throw CommandFailure.usage(operation, "\(flag) \(text)", "the duration must be at most 100 years")
        }
        return number * unit.seconds
    }

    static func duration(_ seconds: UInt64) -> String {
        guard let unit = units.first(where: { seconds % $0.seconds == 0 }) else { return "\(seconds)s" }
        return "\(seconds / unit.seconds)\(unit.suffix)"
    }

    package static func versions(_ count: UInt64) -> String { count == 1 ? "1 version" : "\(grouped(count)) versions" }

    private static func grouped(_ number: UInt64) -> String {
        number < 1_000 ? "\(number)" : grouped(number / 1_000) + "," + String("\(1_000 + number % 1_000)".dropFirst())
    }
}

extension Retention {
    /// The retention of a volume that was just created with `wanted`.
    init(_ wanted: RetentionChange) {
        self = .standard
        if let count = wanted.versions, count > 0 { (versions, isHardLimit) = (count, true) }
        if let age = wanted.ageSeconds, age > 0 { ageSeconds = age }
    }

    /// Sentences that follow "It keeps": `the last 1,000 versions, with no age limit. Beyond them, a deletion can be undone for 1d.`
    package var summary: String {
        let count: String = versions == 1 ? "only the newest version" : "the last \(RetentionText.versions(UInt64(versions)))"
        let age: String = ageSeconds.map { "for up to \(RetentionText.duration($0))" } ?? "with no age limit"
        guard !isHardLimit else { return "\(count), \(age). The count is a hard limit: undo reaches no further." }
        return "\(count), \(age). Beyond them, a deletion can be undone for \(RetentionText.duration(undoSeconds))."
    }
}

extension VolumeUsage {
    /// The lines of `volume status` about history and retention.
    package var statusLines: [String] {
        let undo: String = undoVersions > 0 ? ", \(undoVersions) of them kept for undo" : ""
        var lines: [String] = [
            "Live data: \(Show.bytes(liveBytes)). History: \(Show.bytes(historyBytes)) in \(RetentionText.versions(versions))\(undo).",
            "It keeps \(retention.summary)",
        ]
        if let undoDroppedAt { lines.append("A low disk dropped its undo history at \(undoDroppedAt.rfc3339).") }
        return lines
    }
}

extension FilesystemVerb {

    func showRetention(_ retention: Retention) {
        Terminal.line("It keeps \(retention.summary)")
        Terminal.line("Old versions use disk space; `atoll volume configure` changes the limits.")
    }
}
