import FileAPI

/// The error that every call of this library throws.
public struct AtollError: Error, Hashable, Sendable, CustomStringConvertible {
    /// A stable name for the cause of an error. The values are the error codes of the HTTP API, and `cancelled`.
    ///
    /// Later versions may add codes. Those without a constant here are available through `rawValue`.
    public struct Code: RawRepresentable, Hashable, Sendable {
        /// The code as the HTTP API spells it, such as `not_found`.
        public let rawValue: String

        /// Creates a code from its spelling in the HTTP API.
        public init(rawValue: String) { self.rawValue = rawValue }

        init(_ code: FileFailure.Code) { rawValue = code.word }

        /// The file, directory or file system does not exist.
        public static let notFound = Code(.notFound)
        /// The name is taken.
        public static let alreadyExists = Code(.exists)
        /// The token is missing or invalid, or its scope does not cover the call.
        public static let permissionDenied = Code(.permissionDenied)
        /// The session is read-only.
        public static let readOnly = Code(.readOnly)
        /// An argument or an environment variable is invalid.
        public static let invalid = Code(.invalid)
        /// The call needs a file, but the path names a directory.
        public static let isDirectory = Code(.isDirectory)
        /// The call needs a directory, but the path names something else.
        public static let notDirectory = Code(.notDirectory)
        /// The directory is not empty.
        public static let notEmpty = Code(.notEmpty)
        /// A commit would overwrite another session's change, or a reload would drop staged changes.
        public static let conflict = Code(.conflict)
        /// The call waited too long for other calls of the same session, and did nothing.
        public static let busy = Code(.busy)
        /// The file system was deleted, or the file was replaced, truncated or removed while it was being read.
        public static let stale = Code(.stale)
        /// The session is closed.
        public static let badHandle = Code(.badHandle)
        /// A disk is full.
        public static let noSpace = Code(.noSpace)
        /// The file system's quota is exhausted.
        public static let quotaExceeded = Code(.quotaExceeded)
        /// No node could serve the call.
        public static let unavailable = Code(.unavailable)
        /// The timeout passed. A change may have taken effect.
        public static let timedOut = Code(.timedOut)
        /// No reachable node has an intact copy of the data.
        public static let corrupt = Code(.corrupt)
        /// Reading or writing failed, or staged changes were lost with their node.
        public static let ioError = Code(.ioError)
        /// The task was cancelled. A change may still take effect.
        public static let cancelled = Code(rawValue: "cancelled")
    }

    /// The cause, for programs.
    public let code: Code
    /// What failed and why, for people. The wording may change between versions.
    public let description: String

    /// `action` names the caller's request, such as `read /a`. The failed step may have named a handle or a temporary file instead.
    init(_ error: any Error, action: String) {
        switch error {
        case let failure as FileFailure:
            code = Code(failure.code)
            description = "cannot \(action): \(failure.cause)" + (failure.hint.isEmpty ? "" : "; \(failure.hint)")
        case is CancellationError: (code, description) = (.cancelled, "cannot \(action): cancelled")
        default: (code, description) = (.ioError, "cannot \(action): \(error)")
        }
    }

    /// Runs `body` and converts what it throws.
    static func during<Value>(_ action: String, _ body: () async throws -> Value) async throws(AtollError) -> Value {
        do {
            try Task.checkCancellation()
            return try await body()
        } catch {
            throw AtollError(Task.isCancelled ? CancellationError() : error, action: action)
        }
    }
}

extension FileFailure {
    /// A failure that arises in the library itself. `AtollError` adds the operation and its object.
    init(_ code: Code, _ cause: String) { self.init(code, operation: "", object: "", cause: cause) }
}
