internal import Synchronization

/// The token of a client and its siblings. It can be replaced while they run.
final class BearerToken: Sendable {
    private let text: Mutex<String>

    init(_ text: String) { self.text = Mutex(text) }

    var value: String { text.withLock { $0 } }

    func replace(by new: String) { text.withLock { $0 = new } }
}

extension APIClient {
    package var token: String { bearer.value }

    /// Later requests of this client and its siblings send `new`.
    package func replaceToken(by new: String) { bearer.replace(by: new) }
}
