import FileService
import Primitives
import S3Protocol

/// ListObjects, ListObjectsV2 and ListObjectVersions. As in a bucket without versioning, each key has the one version `null`.
struct ListObjects: Sendable {
    private let call: S3Call
    private let directories: SortedDirectories
    private let filter: KeyFilter
    private let isVersion2: Bool
    private let listsVersions: Bool

    init(_ call: S3Call, _ directories: SortedDirectories) throws {
        (self.call, self.directories) = (call, directories)
        filter = try KeyFilter(call.request)
        listsVersions = call.request.query("versions") != nil
        isVersion2 = !listsVersions && call.request.query("list-type") == "2"
    }

    func run() async throws -> Reply {
        let (request, limit, marker) = (call.request, try call.request.pageSize("max-keys"), try marker())
        let (entries, next): ([XML], [UInt8]?) = try await call.reading { tree in
            var walk = KeyWalk(tree: tree, directories: directories, filter: filter, marker: marker, limit: limit + 1)
            let items = try await walk.run()
            let page = Array(items.prefix(limit))
            let entries = try await page.concurrently(width: 128) { try await entry($0, tree) }
            return (entries.compactMap { $0 }, items.count > limit ? page.last?.key : nil)
        }
        var fields = [XML("Name", text: request.bucket)] + filter.elements
        fields += [XML("MaxKeys", text: limit), XML("IsTruncated", text: next != nil)]
        if isVersion2 {
            fields.append(XML("KeyCount", text: entries.count))
            fields.append(request.query("continuation-token").map { XML("ContinuationToken", text: $0) })
            fields.append(next.map { XML("NextContinuationToken", text: Hex.encode($0)) })
            fields.append(request.query("start-after").map { filter.element("StartAfter", $0.utf8) })
        } else if listsVersions {
            fields += [filter.element("KeyMarker", marker), XML("VersionIdMarker", text: request.query("version-id-marker") ?? "")]
            if let next { fields += [filter.element("NextKeyMarker", next), XML("NextVersionIdMarker", text: "null")] }
        } else {
            fields += [filter.element("Marker", marker), next.map { filter.element("NextMarker", $0) }]
        }
        for name in ["Contents", "Version", "CommonPrefixes"] { fields += entries.filter { $0.name == name } }
        return Reply(XML(listsVersions ? "ListVersionsResult" : "ListBucketResult", fields))
    }

    private func marker() throws -> [UInt8] {
        guard ["", "null"].contains(call.request.query("version-id-marker") ?? "") else {
            throw S3Error(.invalidArgument, "The only version id is null.")
        }
        guard isVersion2, let token = call.request.query("continuation-token"), !token.isEmpty else {
            return Array((call.request.query(isVersion2 ? "start-after" : listsVersions ? "key-marker" : "marker") ?? "").utf8)
        }
        guard let key = Hex.decode(token) else { throw S3Error(.invalidArgument, "The continuation token is not valid.") }
        return key
    }

    /// Nil if the file is gone.
    private func entry(_ item: KeyWalk.Item, _ tree: Tree) async throws -> XML? {
        guard let path = item.path else { return XML("CommonPrefixes", [filter.element("Prefix", item.key)]) }
        guard let record = try await tree.object(at: path, isDirectory: item.key.last == .slash, isListing: true)?.record else {
            return nil
        }
        let owner = !isVersion2 || call.request.query("fetch-owner") == "true" ? XML("Owner", Buckets.owner) : nil
        return XML(
            listsVersions ? "Version" : "Contents",
            [
                filter.element("Key", item.key), record.timeElement, record.tagElement, XML("Size", text: record.size), owner,
                XML("StorageClass", text: "STANDARD"), listsVersions ? XML("VersionId", text: "null") : nil,
                listsVersions ? XML("IsLatest", text: true) : nil,
            ])
    }
}
