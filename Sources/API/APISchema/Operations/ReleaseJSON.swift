package import FileAPI
package import Primitives

extension TagMove: JSONEncodable {
    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("name", name)
            $0.field("from", from?.rawValue)
            $0.field("to", to?.rawValue)
            $0.field("time", time.rfc3339)
            $0.field("time_ns", time.nanoseconds)
            $0.field("token", author.token)
            $0.field("client", author.client)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            name: try json.string("name"), from: try json.optionalUnsigned("from").map(VersionID.init),
            to: try json.optionalUnsigned("to").map(VersionID.init), time: try json.time("time_ns"),
            author: TagAuthor(token: try json.string("token"), client: try json.string("client")))
    }
}

/// The reply to a move or a rollback of a tag.
package struct TagPosition: Hashable, Sendable, JSONEncodable {
    package let name: String
    package let version: VersionID
    /// Where a rollback would lead. Nil for a new tag, and below feature level 15.
    package let previous: VersionID?

    package init(name: String, version: VersionID, previous: VersionID?) {
        (self.name, self.version, self.previous) = (name, version, previous)
    }

    package func write(to writer: inout JSONWriter) { writer.object { writeFields(to: &$0) } }

    package func writeFields(to writer: inout JSONWriter) {
        writer.field("name", name)
        writer.field("version", version.rawValue)
        writer.field("previous_version", previous?.rawValue)
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            name: try json.string("name"), version: VersionID(try json.unsigned("version")),
            previous: try json.optionalUnsigned("previous_version").map(VersionID.init))
    }
}

/// A mount that follows a volume, as it last reported itself.
package struct FollowerReport: Hashable, Sendable, JSONEncodable {
    /// Stays the same across failovers.
    package let id: String
    package let name: String
    package let region: RegionID
    /// Nil if it follows every version.
    package let tag: String?
    package let version: VersionID
    /// Counts the follower's reports, so that the newest is known when several nodes have one.
    package let sequence: UInt64
    package var ageMilliseconds: UInt64 = 0
    /// The revision of the tag's move that it has followed last.
    package var revision: UInt64?
    /// It has not followed the tag's last move, so it may yet leave `version`. Only the reply to a wait sets it.
    package var isMoving = false
    /// It has been unmounted. Only nodes exchange such reports.
    package var hasEnded = false

    package init(id: String, name: String, region: RegionID, tag: String?, version: VersionID, sequence: UInt64) {
        (self.id, self.name, self.region, self.tag, self.version, self.sequence) = (id, name, region, tag, version, sequence)
    }

    package func rests(on version: VersionID) -> Bool { self.version == version && !isMoving }

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("id", id)
            $0.field("name", name)
            $0.field("region", region.name)
            $0.field("tag", tag)
            $0.field("version", version.rawValue)
            $0.field("sequence", sequence)
            $0.field("age_ms", ageMilliseconds)
            $0.field("revision", revision)
            $0.field("moving", isMoving)
            if hasEnded { $0.field("ended", true) }
        }
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            id: try json.string("id"), name: try json.string("name"), region: RegionID(try json.string("region")), tag: json["tag"]?.text,
            version: VersionID(try json.unsigned("version")), sequence: try json.unsigned("sequence"))
        (ageMilliseconds, hasEnded) = (try json.unsigned("age_ms", default: 0), try json.bool("ended"))
        (revision, isMoving) = (try json.optionalUnsigned("revision"), try json.bool("moving"))
    }
}

/// The reply of `GET /v1/filesystems/{id}/followers`.
package struct FollowerList: Hashable, Sendable, JSONEncodable {
    package var followers: [FollowerReport]
    /// The regions that may have further followers, because not all their nodes could be asked.
    package var unknownRegions: [String]

    package init(followers: [FollowerReport], unknownRegions: [String]) {
        (self.followers, self.unknownRegions) = (followers, unknownRegions)
    }

    /// Whether every listed follower shows `version`, and none can be missing.
    package func isComplete(on version: VersionID) -> Bool { unknownRegions.isEmpty && followers.allSatisfy { $0.rests(on: version) } }

    package func write(to writer: inout JSONWriter) { writer.object { writeFields(to: &$0) } }

    package func writeFields(to writer: inout JSONWriter) {
        writer.field("followers", followers)
        writer.field("unknown_regions", strings: unknownRegions)
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(
            followers: try json.rows("followers") { row throws(FileFailure) in try FollowerReport(json: row) },
            unknownRegions: try json.strings("unknown_regions"))
    }
}
