import APISchema
import FileAPI
import HTTPAPI
import Primitives
import S3Protocol

/// What S3 knows of a file beyond its attributes. It is stored as JSON in an extended attribute.
///
/// A file's record is valid only while the file has the recorded size and modification time, so a write through a mount invalidates it.
/// A program can restore both, so the ETag and the checksum also depend on a fingerprint of the content.
/// The headers and tags outlast a change of the time alone (`Tree.object`).
struct ObjectRecord: Sendable {
    static let attribute = Array("user.atoll.s3".utf8)
    static let standardHeaders = [
        "content-type", "content-encoding", "content-disposition", "content-language", "cache-control", "expires",
    ]
    private static let metadataPrefix = "x-amz-meta-"

    /// Without quotes.
    var etag: String
    var size: UInt64
    var modified = WallTime.now()
    var headers: [String: String] = [:]
    var tags = TagSet()
    /// Nil if the object is one part.
    var parts: PartLayout?
    var algorithm: Checksum.Algorithm?
    /// In base64.
    var checksum: String?
    /// The checksum is that of the parts' checksums.
    var isComposite = false
    /// `Tree.fingerprint` of the content that the ETag and the checksum describe.
    var fingerprint: String?
    /// A digest of the extents that `fingerprint` does not cover; nil if there are none.
    var laterExtents: String?
    /// The id of the multipart upload that made the object.
    var upload: String?
    /// In the record of an unfinished multipart upload: the object's key.
    var key: String?

    /// The default is the MD5 of no bytes.
    init(etag: String = "d41d8cd98f00b204e9800998ecf8427e", size: UInt64 = 0) { (self.etag, self.size) = (etag, size) }

    /// The record of a file or directory with this value of the attribute.
    init(_ file: FileAttributes, stored: [UInt8]?, atAnyTime: Bool = false) {
        self.init()
        modified = file.modified
        if file.type == .file {
            // Clients do not compare an ETag with a dash to the MD5 of the content.
            let version = "\(file.inode.rawValue) \(file.changeID) \(file.changed.nanoseconds)"
            (etag, size) = (SHA256.hash(Array(version.utf8)).hex.prefix(32) + "-1", file.size)
        }
        guard let stored, let json = try? JSONParser.parse(stored), let tag = json["etag"]?.text, let time = json["mtime_ns"]?.int64,
            tag.allSatisfy({ $0.isHexDigit || $0 == "-" }),
            file.type == .directory || ((atAnyTime || time == modified.nanoseconds) && json["size"]?.uint64 == size)
        else { return }
        (etag, modified) = (tag, WallTime(nanoseconds: time))
        algorithm = json["algorithm"]?.text.flatMap { Checksum.Algorithm(rawValue: $0) }
        (checksum, isComposite) = (json["checksum"]?.text, (try? json.bool("composite")) ?? false)
        (upload, key, fingerprint) = (json["upload"]?.text, json["key"]?.text, json["fingerprint"]?.text)
        laterExtents = json["later_extents"]?.text
        tags = (try? TagSet(stored: json.strings("tags"))) ?? TagSet()
        parts = json["parts"]?.text.flatMap { PartLayout(stored: $0, total: file.size) }
        // Any writer of the file can set the attribute, so it must not choose arbitrary headers.
        for (name, value) in ((try? json.strings("headers")) ?? []).map({ S3Request.cut($0, at: ":") })
        where name.hasPrefix(Self.metadataPrefix) || Self.standardHeaders.contains(name) {
            headers[name] = value
        }
    }

    var encoded: [UInt8] {
        let text = JSONWriter.text { writer in
            writer.object {
                $0.field("etag", etag)
                $0.field("size", size)
                $0.field("mtime_ns", modified.nanoseconds)
                if !headers.isEmpty { $0.field("headers", strings: headers.map { "\($0):\($1)" }.sorted()) }
                if !tags.stored.isEmpty { $0.field("tags", strings: tags.stored) }
                if isComposite { $0.field("composite", true) }
                for case (let name, let value?) in [
                    ("algorithm", algorithm?.rawValue), ("checksum", checksum), ("upload", upload), ("key", key),
                    ("fingerprint", fingerprint), ("later_extents", laterExtents), ("parts", parts?.stored),
                ] {
                    $0.field(name, value)
                }
            }
        }
        return Array(text.utf8)
    }

    /// The headers of a request that are stored with its object.
    static func headers(of request: S3Request) throws -> [String: String] {
        var headers = request.amzHeaders.filter { $0.key.hasPrefix(metadataPrefix) }
        func bytes() -> Int { headers.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count } }
        guard bytes() - headers.count * metadataPrefix.count <= 2_048 else {
            throw S3Error(.metadataTooLarge, "User metadata may have at most 2 KiB.")
        }
        for name in standardHeaders { headers[name] = request.header(name) }
        let encodings = (headers["content-encoding"] ?? "").split(separator: ",").filter { $0.drop { $0 == " " } != "aws-chunked" }
        headers["content-encoding"] = encodings.isEmpty ? nil : encodings.joined(separator: ",")
        guard bytes() <= 8_192 else { throw S3Error(.requestHeaderSectionTooLarge, "An object's headers may have at most 8 KiB.") }
        return headers
    }

    var quotedTag: String { "\"\(etag)\"" }
    var checksumType: String? { algorithm.map { _ in isComposite ? "COMPOSITE" : "FULL_OBJECT" } }
    var tagElement: XML { XML("ETag", text: quotedTag) }
    var timeElement: XML { XML("LastModified", text: modified.xmlDate) }
    var checksumElement: XML? { algorithm.map { XML($0.element, text: checksum ?? "") } }

    /// A response with the ETag.
    func reply(withChecksum: Bool = true) -> Reply {
        var reply = Reply()
        reply["ETag"] = quotedTag
        if withChecksum, let algorithm { (reply[algorithm.header], reply["x-amz-checksum-type"]) = (checksum, checksumType) }
        return reply
    }
}
