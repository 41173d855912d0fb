package import FileAPI

/// The owner of a `SessionEndpoint`: a mount, or a file system that an application has opened.
package protocol SessionDelegate: Sendable {
    /// Names the kind of owner in commit messages and errors, such as `mount`.
    var role: String { get }
    /// Replaces the role and the process in commit messages, and is added to all of them.
    var clientName: String? { get }

    /// Another node has taken the session over. Called before any operation is sent there.
    func moved(to link: SessionEndpoint.Link)
    /// The session that is about to take over lacks staged changes. Called before `moved`.
    func willLoseChanges(_ cause: String)
    /// One line for a log. It may contain control characters.
    func log(_ message: String)

    /// The next three report each attempt, on the task that performs the operation.
    func completed(_ operation: FileOperation, _ outcome: FileOutcome, node: String)
    func refused(_ operation: FileOperation, _ failure: FileFailure, node: String)
    func willRetry(after failure: FileFailure)
}

extension SessionDelegate {
    package var clientName: String? { nil }
    package func moved(to link: SessionEndpoint.Link) {}
    package func willLoseChanges(_ cause: String) {}
    package func log(_ message: String) {}
    package func completed(_ operation: FileOperation, _ outcome: FileOutcome, node: String) {}
    package func refused(_ operation: FileOperation, _ failure: FileFailure, node: String) {}
    package func willRetry(after failure: FileFailure) {}
}
