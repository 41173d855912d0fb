import FileAPI
import Primitives

extension FileFailure {
    init(_ code: Code, _ operation: FileOperation, _ cause: String, hint: String = "", reason: Reason? = nil) {
        self.init(code, operation: operation.name, object: operation.object, cause: cause, hint: hint, reason: reason)
    }

    /// The same failure, for the operation that the client requested. A recall keeps the name by which it is recognised.
    func about(_ operation: FileOperation) -> FileFailure {
        has(.recall) ? self : FileFailure(code, operation, cause, hint: hint, reason: reason)
    }

    static func unexpected(_ operation: FileOperation) -> FileFailure {
        FileFailure(.ioError, operation, "the server sent an unexpected reply")
    }

    static func sessionRefused(_ code: Code, _ filesystem: FilesystemID, _ cause: String, _ hint: String, reason: Reason? = nil)
        -> FileFailure
    {
        FileFailure(
            code, operation: FileFailure.Step.openSession.rawValue, object: filesystem.description, cause: cause, hint: hint, reason: reason
        )
    }
}

extension Interrupt {
    static func refusal(_ code: FileFailure.Code, _ operation: FileOperation, _ cause: String, hint: String = "") -> Interrupt {
        .failure(FileFailure(code, operation, cause, hint: hint))
    }

    static func unexpected(_ operation: FileOperation) -> Interrupt { .failure(.unexpected(operation)) }
    static func sessionEnded(_ operation: FileOperation) -> Interrupt { .refusal(.stale, operation, "the session has ended") }

    static func unpublished(_ operation: FileOperation) -> Interrupt {
        .refusal(.notSupported, operation, "a file that is being replaced is published at close")
    }
}
