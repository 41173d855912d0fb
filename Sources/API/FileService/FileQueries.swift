package import FileAPI
import Primitives

extension FileSession {
    /// Performs an operation and extracts its result. Fails if `extract` returns nil.
    package func query<Value>(_ operation: FileOperation, _ extract: (FileValue) -> Value?) async throws(FileFailure) -> Value {
        guard let value = extract(try await perform(operation).value) else { throw .unexpectedReply(to: operation) }
        return value
    }

    package func stat(_ path: FilePath, followLinks: Bool) async throws(FileFailure) -> FileAttributes {
        try await query(.stat(path: path, followLinks: followLinks)) { if case .attributes(let found) = $0 { found } else { nil } }
    }

    /// Like `stat`, but nil if the name does not exist.
    package func find(_ path: FilePath, followLinks: Bool) async throws(FileFailure) -> FileAttributes? {
        do throws(FileFailure) { return try await stat(path, followLinks: followLinks) } catch {
            guard error.code == .notFound else { throw error }
            return nil
        }
    }

    /// One page of a directory. `next` is the cookie of the following page, if there is one.
    package func page(of path: FilePath, cookie: UInt64, limit: UInt32) async throws(FileFailure) -> (entries: [FileEntry], next: UInt64?) {
        try await query(.list(path: path, cookie: cookie, limit: limit)) {
            if case .entries(let all, let next) = $0 { (all, next) } else { nil }
        }
    }

    /// All entries of a directory. `beforePage` may throw to stop the listing.
    package func list(_ path: FilePath, beforePage: () throws -> Void = {}) async throws -> [FileEntry] {
        var all: [FileEntry] = []
        var next: UInt64? = 0
        while let cookie = next {
            try beforePage()
            let found = try await page(of: path, cookie: cookie, limit: 1_000)
            all += found.entries
            next = found.next
        }
        return all
    }

    package func readLink(_ path: FilePath) async throws(FileFailure) -> [UInt8] {
        try await query(.readLink(path: path)) { if case .link(let target) = $0 { target } else { nil } }
    }

    package func xattrNames(of path: FilePath) async throws(FileFailure) -> [[UInt8]] {
        try await query(.listXattrs(path: path)) { if case .names(let names) = $0 { names } else { nil } }
    }

    package func xattr(_ name: [UInt8], of path: FilePath) async throws(FileFailure) -> [UInt8] {
        try await query(.getXattr(path: path, name: name)) { if case .bytes(let value) = $0 { value } else { nil } }
    }

    package func sessionStatus() async throws(FileFailure) -> SessionStatus {
        try await query(.sessionStatus) { if case .session(let status) = $0 { status } else { nil } }
    }
}

extension FileFailure {
    /// The node answered with a value that does not belong to the operation.
    package static func unexpectedReply(to operation: FileOperation) -> FileFailure {
        FileFailure(.ioError, operation: operation.name, object: "session", cause: "unexpected reply from the node")
    }
}
