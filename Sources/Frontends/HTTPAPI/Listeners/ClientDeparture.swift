package import NIOCore

/// Cancels a change whose client has closed its connection. The node would otherwise go on until the request's timeout, and could apply
/// the change after the client's retry, or after another client's write.
package enum ClientDeparture {
    /// A client may close only its sending side, and still wait for the response.
    private static let grace = TimeAmount.seconds(1)

    package static func watch(_ pipeline: ChannelPipeline.SynchronousOperations) throws {
        try pipeline.addHandler(Watcher(), position: .first)
    }

    /// Runs `change`, and cancels its task if the client of `channel` leaves.
    package static func cancelling<Value>(on channel: any Channel, atOnce: Bool = false, _ change: @escaping () async throws -> Value)
        async throws -> Value
    {
        let work = Transfer(value: change)
        let task = Task.immediate { Transfer(value: try await work.value()) }
        let cancel = { @Sendable in _ = channel.eventLoop.scheduleTask(in: atOnce ? .zero : grace) { task.cancel() } }
        channel.eventLoop.execute {
            // A closed channel has no handlers.
            guard let watcher = try? channel.pipeline.syncOperations.handler(type: Watcher.self), !watcher.hasLeft else { return cancel() }
            watcher.cancel = cancel
        }
        return try await withTaskCancellationHandler(operation: { try await task.value }, onCancel: { task.cancel() }).value
    }

    /// The caller waits for the task, so only one of them uses the value at a time.
    private struct Transfer<Value>: @unchecked Sendable { let value: Value }

    private final class Watcher: ChannelInboundHandler {
        typealias InboundIn = NIOAny

        private(set) var hasLeft = false
        /// Of the connection's latest change.
        var cancel: (@Sendable () -> Void)?

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            if case .inputClosed? = event as? ChannelEvent { leave() }
            context.fireUserInboundEventTriggered(event)
        }

        func channelInactive(context: ChannelHandlerContext) {
            leave()
            context.fireChannelInactive()
        }

        private func leave() {
            hasLeft = true
            cancel.take()?()
        }
    }
}
