import FileAPI
import S3Protocol

/// A key that is a path. A key that ends in a slash names a directory.
struct ObjectKey: Sendable {
    static let lengthLimit = 1_024

    let path: FilePath
    let isDirectory: Bool
    /// The last component of the path.
    var name: [UInt8] { path.name ?? [] }

    init(_ key: String) throws {
        var names = key.utf8.split(separator: .slash, omittingEmptySubsequences: false).map { Array($0) }
        isDirectory = key.utf8.last == .slash
        if isDirectory { names.removeLast() }
        guard key.utf8.count <= Self.lengthLimit, names.allSatisfy({ $0.count <= 255 }) else {
            throw S3Error(.keyTooLongError, "A key may have 1,024 bytes, and 255 between two slashes.")
        }
        guard !names.contains(where: { "..".utf8.starts(with: $0) || $0.contains(0) }) else {
            throw S3Error(.invalidArgument, "The key is not a valid path: it has an empty, '.' or '..' component, or a NUL.")
        }
        guard names.first != FilePath.s3Staging.name else { throw S3Error(.invalidArgument, "The prefix .atoll-s3/ is reserved.") }
        path = FilePath(components: names)
    }
}
