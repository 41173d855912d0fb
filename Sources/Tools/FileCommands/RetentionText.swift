import APIClient
import APISchema
import Console
import FileAPI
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

    package static func versions(_ count: UInt64) -> String { count == 1 ? "1 version" : "\(count) versions" }
}

extension Retention {
    /// `the last 20 versions, for up to 7d`.
    package var summary: String {
        let count = versions == 1 ? "only the newest version" : "the last \(versions) versions"
        guard let ageSeconds else { return "\(count), with no age limit" }
        return "\(count), for up to \(RetentionText.duration(ageSeconds))"
    }
}

extension FilesystemVerb {
    /// The retention of a volume that was just created with `wanted`. Fails if the node ignored the age limit, as older versions do.
    func confirmedRetention(_ wanted: RetentionChange, of volume: FilesystemReport, _ connection: Connection) async throws -> Retention {
        var retention = Retention.standard
        if let versions = wanted.versions { retention.versions = versions }
        guard let age = wanted.ageSeconds, age > 0 else { return retention }
        do {
            return try await connection.client.usage(of: volume.id).retention
        } catch {
            throw CommandFailure(
                operation, "'\(volume.label)'", "the volume was created, but the node did not confirm its age limit (\(error.cause))",
                hint: "upgrade the node if it runs an older version, then run `atoll volume configure`")
        }
    }

    func showRetention(_ retention: Retention) {
        Terminal.line("It keeps \(retention.summary). Old versions use disk space; `atoll volume configure` changes the limits.")
    }
}
