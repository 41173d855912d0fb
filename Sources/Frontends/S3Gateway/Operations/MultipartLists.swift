import FileAPI
import FileService
import S3Protocol

/// ListParts and ListMultipartUploads.
struct MultipartLists: Sendable {
    private static let ownership = [XML("Initiator", Buckets.owner), XML("Owner", Buckets.owner), XML("StorageClass", text: "STANDARD")]

    private struct Entry: Sendable {
        let key: [UInt8]
        /// Empty for a common prefix.
        var id = ""
        let element: XML
    }

    let call: S3Call
    private var request: S3Request { call.request }

    func parts() async throws -> Reply {
        let upload = try Upload(request)
        let (limit, marker) = (try request.pageSize("max-parts"), try request.number("part-number-marker", default: 0))
        return try await call.reading { tree in
            let created = try await upload.record(in: tree)
            let numbers = try await tree.entries(of: upload.path) { Int(String(decoding: $0.name, as: UTF8.self)) }.filter { $0 > marker }
            let page = Array(numbers.sorted().prefix(limit))
            let parts = try await page.concurrently { number -> XML? in
                guard let part = try await tree.object(at: upload.path(ofPart: number))?.record else { return nil }
                return XML(
                    "Part",
                    [
                        XML("PartNumber", text: number), part.timeElement, part.tagElement, XML("Size", text: part.size),
                        part.checksumElement,
                    ])
            }
            let fields = [
                XML("Bucket", text: request.bucket), XML("Key", text: request.key), XML("UploadId", text: upload.id),
                XML("PartNumberMarker", text: marker), XML("NextPartNumberMarker", text: page.last ?? marker), XML("MaxParts", text: limit),
                XML("IsTruncated", text: limit > 0 && numbers.count > limit),
                created.algorithm.map { XML("ChecksumAlgorithm", text: $0.rawValue.uppercased()) },
            ]
            return Reply(XML("ListPartsResult", fields + Self.ownership + parts))
        }
    }

    func uploads() async throws -> Reply {
        let (filter, limit) = (try KeyFilter(request), try request.pageSize("max-uploads"))
        let (keyMarker, idMarker) = (Array((request.query("key-marker") ?? "").utf8), request.query("upload-id-marker") ?? "")
        let found = try await call.reading { tree in
            try await tree.entries(of: .s3Staging).concurrently { try await entry($0, filter, tree) }
        }
        var seen: Set<XML> = []
        let entries = found.compactMap { $0 }
            .filter { $0.key == keyMarker ? !idMarker.isEmpty && $0.id > idMarker : keyMarker.lexicographicallyPrecedes($0.key) }
            .filter { seen.insert($0.element).inserted }
            .sorted { $0.key == $1.key ? $0.id < $1.id : $0.key.lexicographicallyPrecedes($1.key) }
        let page = entries.prefix(limit)
        var fields = filter.elements
        fields += [
            XML("Bucket", text: request.bucket), filter.element("KeyMarker", keyMarker), XML("UploadIdMarker", text: idMarker),
            filter.element("NextKeyMarker", page.last?.key ?? []), XML("NextUploadIdMarker", text: page.last?.id ?? ""),
            XML("MaxUploads", text: limit), XML("IsTruncated", text: limit > 0 && entries.count > limit),
        ]
        for name in ["Upload", "CommonPrefixes"] { fields += page.map(\.element).filter { $0.name == name } }
        return Reply(XML("ListMultipartUploadsResult", fields))
    }

    private func entry(_ directory: FileEntry, _ filter: KeyFilter, _ tree: Tree) async throws -> Entry? {
        let record = ObjectRecord(directory.attributes, stored: try await tree.storedRecord(of: directory.attributes))
        guard let key = record.key.map({ Array($0.utf8) }), key.starts(with: filter.prefix) else { return nil }
        if let common = filter.commonPrefix(of: key) {
            return Entry(key: common, element: XML("CommonPrefixes", [filter.element("Prefix", common)]))
        }
        let id = String(decoding: directory.name, as: UTF8.self)
        let fields = [filter.element("Key", key), XML("UploadId", text: id), XML("Initiated", text: record.modified.xmlDate)]
        return Entry(key: key, id: id, element: XML("Upload", fields + Self.ownership))
    }
}
