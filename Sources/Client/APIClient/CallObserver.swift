internal import FileAPI

/// A call that waits for an answer.
package struct PendingCall: Sendable {
    /// Of the URL, with its query.
    package let path: String
    /// How long the node may take, or for one step of it where bytes flow.
    package let bound: Duration
    /// How long its answer is waited for; longer than `bound` by the way there and back.
    package let longest: Duration
    /// How long it is repeated after a refusal.
    package let repeatsFor: Duration
    /// Bytes go to the node meanwhile: silence says nothing.
    package let isUpload: Bool
}

/// Hears which calls wait for an answer, so that whoever waits can be told why. Called often: it must
/// return at once.
package protocol CallObserver: Sendable {
    /// Returns a number for `end`.
    func began(_ call: PendingCall) -> UInt64
    /// It was refused for now and is sent again after a pause; `cause` is why.
    func willRepeat(_ number: UInt64, cause: String)
    func ended(_ number: UInt64)
}

/// A call as the client's observer and its watch know it, if it has them.
struct ObservedCall {
    var observer: (any CallObserver)?
    var number: UInt64 = 0
    var watch: NodeWatch?
    var tick: UInt64 = 0

    func willRepeat(after failure: FileFailure) { observer?.willRepeat(number, cause: failure.cause) }

    func end() {
        observer?.ended(number)
        watch?.endCall(tick)
    }
}

extension APIClient {
    func observe(_ call: Call) -> ObservedCall {
        let tick = watch?.beginCall() ?? 0
        guard let observer else { return ObservedCall(watch: watch, tick: tick) }
        let bound = bound(of: call)
        let left = options.end.map { max(.zero, $0 - .now) }
        let pending = PendingCall(
            path: call.path, bound: bound, longest: left ?? bound + .seconds(5),
            repeatsFor: min(options.retryFor, left ?? options.retryFor),
            isUpload: call.deadline != nil)
        return ObservedCall(observer: observer, number: observer.began(pending), watch: watch, tick: tick)
    }
}
