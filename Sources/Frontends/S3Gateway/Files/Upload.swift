import FileAPI
import HTTPAPI
import Primitives
import S3Protocol

/// An unfinished multipart upload: a directory below `FilePath.s3Staging` with one file per part. It is replicated like any other,
/// so every node can continue it.
struct Upload: Sendable {
    static let partNumbers = 1...10_000
    static let missing = S3Error(.noSuchUpload, "The upload does not exist. It may have been completed or aborted, or have expired.")

    let id: String
    let key: String

    /// Ids sort by their time of creation.
    static func newID() -> String {
        Hex.encode(withUnsafeBytes(of: (WallTime.now().nanoseconds.bigEndian, UInt64.random(in: .min ... .max))) { Array($0) })
    }

    static func isID(_ text: String) -> Bool { Hex.decode(text)?.count == 16 }

    init(new key: String) { (id, self.key) = (Self.newID(), key) }

    init(_ request: S3Request) throws {
        guard let id = request.query("uploadId"), Self.isID(id) else { throw Self.missing }
        (self.id, key) = (id, request.key)
    }

    var path: FilePath { FilePath.s3Staging.appending(Array(id.utf8)) }
    func path(ofPart number: Int) -> FilePath { path.appending(Array("\(number)".utf8)) }

    /// The headers and the checksum algorithm that the upload was created with.
    @discardableResult func record(in tree: Tree) async throws -> ObjectRecord {
        guard let record = try await tree.object(at: path, isDirectory: true)?.record, record.key?.utf8.elementsEqual(key.utf8) == true
        else { throw Self.missing }
        return record
    }
}
