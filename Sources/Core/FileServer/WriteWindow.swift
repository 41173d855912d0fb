/// How many large writes of one open file may be in flight, for a client that gathers writes itself (`SessionOptions.asksOnce`).
///
/// The window doubles with each round trip while the replies are prompt, and shrinks once writes wait in a queue. A slow link thus
/// never holds more than a few seconds of them, after which they would be sent again.
package struct WriteWindow: Sendable {
    /// The leader puts this many writes back in order before it cuts them into chunks (`Stage` in NodeRuntime).
    package static let widest = 16
    /// After a commit the leader starts its chunks at the lowest of this many writes.
    package static let afterCommit = 4
    /// A leader that answers sooner is near, and is kept busy by the narrowest window.
    private static let near = Duration.milliseconds(10)
    private static let (prompt, late) = (Duration.seconds(1), Duration.seconds(2))

    package private(set) var size = NFSWindows.writesInFlight
    private var fastest = Duration.seconds(3_600)

    package init() {}

    package mutating func didWrite(in time: Duration) {
        fastest = min(fastest, time)
        if time > Self.late || fastest < Self.near {
            size = max(NFSWindows.writesInFlight, size / 2)
        } else if time <= min(Self.prompt, fastest * 3) {
            size = min(Self.widest, size + 1)
        }
    }
}
