extension Sequence where Element: Sendable {
    /// Like `map`, with up to `width` calls in flight. The first failure cancels the other calls and starts no more.
    ///
    /// Cancelling the caller cancels the calls, but `body` still runs for every element until one fails.
    @discardableResult
    package func concurrently<Value: Sendable, Failure: Error>(
        width: Int = 32, _ body: @escaping @Sendable (Element) async throws(Failure) -> Value
    ) async throws(Failure) -> [Value] {
        let outcome = await withTaskGroup(of: (Int, Result<Value, Failure>).self) { group -> Result<[Value], Failure> in
            var values: [Value?] = []
            var pending = makeIterator()
            var inFlight = 0
            while true {
                while inFlight < width, let element = pending.next() {
                    group.addTask { [index = values.count] in
                        do throws(Failure) { return (index, .success(try await body(element))) } catch { return (index, .failure(error)) }
                    }
                    values.append(nil)
                    inFlight += 1
                }
                switch await group.next() {
                case (let index, .success(let value))?:
                    values[index] = value
                    inFlight -= 1
                case (_, .failure(let error))?:
                    group.cancelAll()
                    return .failure(error)
                case nil: return .success(values.compactMap { $0 })
                }
            }
        }
        return try outcome.get()
    }
}
