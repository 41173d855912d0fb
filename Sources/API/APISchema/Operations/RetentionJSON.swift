package import FileAPI
import Primitives

extension Retention: JSONEncodable {
    package func write(to writer: inout JSONWriter) { writer.object { writeFields(to: &$0) } }

    package func writeFields(to writer: inout JSONWriter) {
        writer.field("kept_versions", versions)
        writer.field("kept_age_s", ageSeconds)
        writer.field("hard_limit", isHardLimit)
        writer.field("undo_window_s", undoSeconds)
    }

    package init(json: JSON) throws(FileFailure) {
        let count: UInt32 = try json.small("kept_versions")
        self.init(
            versions: count, ageSeconds: try json.optionalUnsigned("kept_age_s"),
            isHardLimit: try json.bool("hard_limit"))
    }
}

extension RetentionChange {
    package static let fields = ["kept_versions", "kept_age_s"]

    package func writeFields(to writer: inout JSONWriter) {
        if let versions { writer.field("kept_versions", versions) }
        if let ageSeconds { writer.field("kept_age_s", ageSeconds) }
    }

    /// A null `kept_age_s` removes the age limit, as 0 does: replies use null for no limit.
    package init(json: JSON) throws(FileFailure) {
        var age = try json.retentionAge("kept_age_s")
        if age == nil, case .object(let members) = json, members.contains(where: { $0.name == "kept_age_s" }) { age = 0 }
        let count: UInt32? = try json.versionCount("kept_versions", from: 0)
        self.init(versions: count, ageSeconds: age)
    }
}

extension PruneRule {
    package static let fields = ["keep", "older_than_s"]

    package func writeFields(to writer: inout JSONWriter) {
        switch self {
        case .keep(let count): writer.field("keep", count)
        case .olderThan(let seconds): writer.field("older_than_s", seconds)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        let count = try json.versionCount("keep", from: 1)
        let age = try json.retentionAge("older_than_s")
        if let count, age == nil {
            self = .keep(count)
        } else if let age, count == nil {
            self = .olderThan(seconds: age)
        } else {
            throw JSON.invalid("keep", "give exactly one of keep and older_than_s")
        }
    }
}

extension VolumeUsage: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object { writer in
            writer.field("live_bytes", liveBytes)
            writer.field("history_bytes", historyBytes)
            writer.field("versions", versions)
            writer.field("set_aside", setAside)
            writer.field("undo_versions", undoVersions)
            writer.field("undo_dropped_at", undoDroppedAt?.rfc3339)
            writer.field("undo_dropped_at_ns", undoDroppedAt?.nanoseconds)
            retention.writeFields(to: &writer)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            retention: try Retention(json: json), versions: try json.unsigned("versions"), liveBytes: try json.unsigned("live_bytes"),
            historyBytes: try json.unsigned("history_bytes"))
        setAside = try json.unsigned("set_aside", default: 0)
        undoVersions = try json.unsigned("undo_versions", default: 0)
        undoDroppedAt = json["undo_dropped_at_ns"]?.int64.map { WallTime(nanoseconds: $0) }
    }
}

/// The reply to `POST /v1/filesystems/{id}/prune`.
package struct PruneReport: Sendable, Hashable, JSONEncodable {
    package var removed: PruneEstimate
    package var isDryRun: Bool

    package init(removed: PruneEstimate, isDryRun: Bool) {
        self.removed = removed
        self.isDryRun = isDryRun
    }

    package func write(to writer: inout JSONWriter) {
        writer.object { writer in
            writer.field("pruned_versions", removed.versions)
            writer.field("pruned_bytes", removed.bytes)
            writer.field("dry_run", isDryRun)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        let removed = PruneEstimate(versions: try json.unsigned("pruned_versions"), bytes: try json.unsigned("pruned_bytes"))
        self.init(removed: removed, isDryRun: try json.bool("dry_run"))
    }
}

extension JSON {
    fileprivate func versionCount(_ name: String, from least: UInt32) throws(FileFailure) -> UInt32? {
        guard let value = try optionalUnsigned(name) else { return nil }
        guard let count = UInt32(exactly: value), count >= least, count <= Retention.versionRange.upperBound else {
            throw JSON.invalid(name, "must be \(least) to \(Retention.versionRange.upperBound)")
        }
        return count
    }

    fileprivate func retentionAge(_ name: String) throws(FileFailure) -> UInt64? {
        guard let seconds = try optionalUnsigned(name) else { return nil }
        guard seconds <= Retention.maximumAgeSeconds else {
            throw JSON.invalid(name, "must be at most \(Retention.maximumAgeSeconds) seconds (100 years)")
        }
        return seconds
    }
}
