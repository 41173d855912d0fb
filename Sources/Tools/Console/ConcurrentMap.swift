import FileService

extension Array where Element: Sendable {
    /// `concurrently` for a command that can be interrupted: no call starts after the task is cancelled.
    @discardableResult
    package func concurrentMap<Result: Sendable>(width: Int = 8, _ body: @escaping @Sendable (Element) async throws -> Result) async throws
        -> [Result]
    {
        try await concurrently(width: width) { element in
            try Task.checkCancellation()
            return try await body(element)
        }
    }
}
