internal import FileAPI
internal import Primitives

/// The fields `snapshot_version` and `own_versions` of a session's status.
extension SnapshotOrigin {
    func writeFields(to writer: inout JSONWriter) {
        writer.field("snapshot_version", version.rawValue)
        writer.key("own_versions")
        writer.array { for own in ownVersions { $0.value(own.rawValue) } }
    }

    init?(fieldsOf json: JSON) throws(FileFailure) {
        guard let version = try json.optionalUnsigned("snapshot_version") else { return nil }
        let list = json["own_versions"] == nil ? [] : try json.array("own_versions")
        let own = list.compactMap(\.uint64).map(VersionID.init)
        guard own.count == list.count, own.count <= Self.limit, zip([VersionID(version)] + own, own).allSatisfy({ $0 < $1 }) else {
            throw JSON.invalid("own_versions", "must be at most \(Self.limit) ascending versions after snapshot_version")
        }
        self.init(version: VersionID(version), ownVersions: own)
    }
}
