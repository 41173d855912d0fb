import Primitives

extension FileFailure {
    /// A commit has stored its changes in the volume without publishing them.
    package static func setAside(_ conflict: ConflictSummary) -> FileFailure {
        FileFailure(
            .conflict, operation: "commit", object: conflict.path.description,
            cause: "the changes are kept in \(conflict.losingVersion) as conflict \(conflict.index) (\(conflict.reason))",
            hint: "read, apply or discard them with `atoll volume conflicts`")
    }
}
