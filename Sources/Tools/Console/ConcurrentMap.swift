extension Array where Element: Sendable {
    /// Like `map`, with up to `width` calls in flight. The first failure cancels the others.
    @discardableResult
    package func concurrentMap<Result: Sendable>(width: Int = 8, _ body: @escaping @Sendable (Element) async throws -> Result) async throws
        -> [Result]
    {
        try await withThrowingTaskGroup(of: (Int, Result).self) { group in
            var results = [Result?](repeating: nil, count: count)
            for (index, element) in enumerated() {
                if index >= width, let (finished, result) = try await group.next() { results[finished] = result }
                try Task.checkCancellation()
                group.addTask { (index, try await body(element)) }
            }
            while let (finished, result) = try await group.next() { results[finished] = result }
            return results.compactMap { $0 }
        }
    }
}
