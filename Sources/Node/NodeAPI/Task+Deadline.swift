extension Task {
    /// Waits for the task, and cancels it after `limit`. A second later it returns in any case, because a request may wait for the node
    /// in a way that cancellation does not end.
    package func finish(within limit: Duration) async {
        let (ends, end) = AsyncStream.makeStream(of: Void.self)
        Task<Void, Never> {
            _ = await result
            end.finish()
        }
        let deadline = Task<Void, any Error> {
            try await Task<Never, Never>.sleep(for: limit)
            cancel()
            try await Task<Never, Never>.sleep(for: .seconds(1))
            end.finish()
        }
        // In a task of its own, so that the caller's cancellation does not shorten the wait.
        await Task<Void, Never> { for await _ in ends {} }.value
        deadline.cancel()
    }
}
