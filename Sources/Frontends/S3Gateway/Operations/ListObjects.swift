import Primitives
import S3Protocol

/// ListObjects and ListObjectsV2.
struct ListObjects: Sendable {
    private let call: S3Call
    private let directories: SortedDirectories
    private let filter: KeyFilter
    private let isVersion2: Bool

    init(_ call: S3Call, _ directories: SortedDirectories) throws {
        (self.call, self.directories) = (call, directories)
        filter = try KeyFilter(call.request)
        isVersion2 = call.request.query("list-type") == "2"
    }

    func run() async throws -> Reply {
        let (request, limit, marker) = (call.request, try call.request.pageSize("max-keys"), try marker())
        let (entries, next): ([XML], [UInt8]?) = try await call.reading { tree in
            let items = try await KeyWalk(tree: tree, directories: directories, filter: filter, marker: marker, limit: limit + 1).run()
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
        } else {
            fields += [filter.element("Marker", marker), next.map { filter.element("NextMarker", $0) }]
        }
        for name in ["Contents", "CommonPrefixes"] { fields += entries.filter { $0.name == name } }
        return Reply(XML("ListBucketResult", fields))
    }

    private func marker() throws -> [UInt8] {
        guard isVersion2, let token = call.request.query("continuation-token"), !token.isEmpty else {
            return Array((call.request.query(isVersion2 ? "start-after" : "marker") ?? "").utf8)
        }
        guard let key = Hex.decode(token) else { throw S3Error(.invalidArgument, "The continuation token is not valid.") }
        return key
    }

    /// Nil if the file is gone, or is a link that leads to no file.
    private func entry(_ item: KeyWalk.Item, _ tree: Tree) async throws -> XML? {
        guard let path = item.path else { return XML("CommonPrefixes", [filter.element("Prefix", item.key)]) }
        guard let record = try await tree.object(at: path, isDirectory: item.key.last == .slash, isListing: true)?.record else {
            return nil
        }
        let owner = !isVersion2 || call.request.query("fetch-owner") == "true" ? XML("Owner", Buckets.owner) : nil
        return XML(
            "Contents",
            [
                filter.element("Key", item.key), record.timeElement, record.tagElement, XML("Size", text: record.size), owner,
                XML("StorageClass", text: "STANDARD"),
            ])
    }
}
