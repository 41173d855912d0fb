package import NIOCore

extension Channel {
    /// Makes a listener pause for a second when `accept` fails, as at the limit of open files. It would otherwise spin, or close for good.
    package func backOffAfterAcceptErrors() -> EventLoopFuture<Void> {
        eventLoop.submit {
            try self.pipeline.syncOperations.addHandler(AcceptBackoffHandler(shouldForwardIOErrorCaught: false), position: .first)
        }
    }
}
