package import Primitives

extension ChangeBatch {
    /// The most that the `encodedSize` of a batch's changes, or of the paths of `readFiles`, may add up to. Such a request fits in
    /// every encoding of the API.
    package static let encodedLimit = 512 << 10

    /// Why the whole batch is refused before any change is applied; nil if it is valid.
    package var refusal: FileFailure? {
        guard changes.count <= Self.changeLimit else {
            return Self.failure(.tooLarge, "it has over \(Self.changeLimit) changes", hint: "split it into smaller batches")
        }
        guard length <= Self.contentLimit else {
            return Self.failure(.tooLarge, "its content exceeds \(Self.contentLimit) bytes", hint: "split it into smaller batches")
        }
        for change in changes { if let failure = change.action.refusal { return failure } }
        return nil
    }

    /// Nil if a payload of `bytes` is exactly the content that the changes declare.
    package func refusal(ofPayload bytes: Int) -> FileFailure? {
        guard bytes != length else { return nil }
        return Self.failure(
            .invalid, "its changes declare \(length) bytes of content, but \(bytes) were sent", hint: "send each file's content, in order")
    }

    fileprivate static func failure(_ code: FileFailure.Code, _ cause: String, hint: String) -> FileFailure {
        FileFailure(code, operation: "batch", object: "request", cause: cause, hint: hint)
    }
}

extension ChangeBatch.Change {
    /// An upper bound of its size in XDR, without its content.
    package var encodedSize: Int {
        let variable =
            switch action {
            case .make(_, let object, _, _): if case .symlink(let target) = object.form { target.count } else { 0 }
            case .operation(.symlink(let target, _)): target.count
            case .operation(.setXattr(_, let name, let value, _)): name.count + value.count
            case .fill, .put, .operation: 0
            }
        return action.paths.reduce(80 + variable) { $0 + $1.encodedSize }
    }
}

extension FilePath {
    /// An upper bound of its size in XDR, with its base.
    package var encodedSize: Int { components.reduce(16) { $0 + $1.count + 1 } }
}

extension ChangeBatch.Action {
    /// The paths that it names. The file of a `fill` is a path without components.
    package var paths: [FilePath] {
        switch self {
        case .make(let path, _, _, _), .put(let path, _, _, _, _): [path]
        case .fill(let inode, _): [FilePath(base: inode, components: [])]
        case .operation(let operation): operation.paths
        }
    }

    /// The same action with the bases of its paths mapped. The number that `make` chooses stays.
    package func rebased(_ number: (InodeID) -> InodeID) -> Self {
        func path(_ path: FilePath) -> FilePath { FilePath(base: number(path.base), components: path.components) }
        switch self {
        case .make(let at, let object, let inode, let staysOpen): return .make(path(at), object, inode: inode, staysOpen: staysOpen)
        case .fill(let inode, let length): return .fill(number(inode), length: length)
        case .put(let at, let length, let mode, let modified, let refuseExisting):
            return .put(path(at), length: length, mode: mode, modified: modified, refuseExisting: refuseExisting)
        case .operation(let operation): return .operation(operation.rebased(number))
        }
    }

    fileprivate var refusal: FileFailure? {
        func invalid(_ cause: String, _ hint: String) -> FileFailure { ChangeBatch.failure(.invalid, cause, hint: hint) }
        func refusal(ofMode mode: UInt32) -> FileFailure? {
            mode <= 0o7777 ? nil : invalid("permissions \(mode) are out of range", "use at most 4095 (octal 7777)")
        }
        let limit = if case .fill = self { ChangeBatch.mountFileLimit } else { ChangeBatch.fileLimit }
        guard length <= limit else {
            return ChangeBatch.failure(.tooLarge, "a file exceeds \(limit) bytes", hint: "write that file by itself")
        }
        switch self {
        case .make(let path, let object, let inode, _):
            guard InodeID.chosenNumbers.contains(inode.rawValue) else {
                return invalid("inode number \(inode.rawValue) is reserved", "choose 2^63 plus a number from 2^40 to 2^53 - 1")
            }
            return FileOperation.make(path: path, object).tooLongName
        case .fill: return nil
        case .put(let path, _, let mode, _, let refuseExisting):
            return refusal(ofMode: mode)
                ?? FileOperation.open(path: path, mode: .replace(mode: mode, refuseExisting: refuseExisting)).tooLongName
        case .operation(let operation):
            switch operation {
            case .makeDirectory(_, let mode, _): return refusal(ofMode: mode) ?? operation.tooLongName
            case .setAttributes(_, let changes): return refusal(ofMode: changes.mode ?? 0) ?? operation.tooLongName
            default:
                guard !operation.fitsInBatch else { return operation.tooLongName }
                return invalid("\(operation.name) is not allowed in a batch", "send it as a request of its own")
            }
        }
    }
}
