internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import Primitives

/// The time limits in a request's headers. No change may begin after them: the client has given up, and may have made others.
struct RequestTime: Sendable {
    /// Longer limits are treated as this one.
    private static let longest = Duration.seconds(365 * 86_400)

    /// How long the node may take, or for an upload each of its steps.
    private(set) var within = APILimits.timeout
    private(set) var deadline: ContinuousClock.Instant
    private(set) var uploadDeadline: ContinuousClock.Instant?
    let pauses: PauseGuard
    private var isLate = false

    init(of request: Request, arrivedAt start: ContinuousClock.Instant) throws(FileFailure) {
        if let text = request.headers[.atollTimeout] {
            guard let milliseconds = Int64(text), (1...APILimits.timeoutMillisecondsMaximum).contains(milliseconds) else {
                throw JSON.invalid(APIHeader.timeout, "must be 1 to \(APILimits.timeoutMillisecondsMaximum) milliseconds")
            }
            within = .milliseconds(milliseconds)
        }
        pauses = PauseGuard(limit: within)
        let waited = PipelinedChanges.wait(of: request)
        within -= waited
        deadline = start + within
        if let text = request.headers[.atollUploadTimeout] {
            guard let milliseconds = Int64(text), milliseconds > 0 else {
                throw JSON.invalid(APIHeader.uploadTimeout, "must be a positive number of milliseconds")
            }
            uploadDeadline = start - waited + min(.milliseconds(milliseconds), Self.longest)
        }
        if let left = try Self.timeLeft(until: .atollArriveBy, of: request) { isLate = left <= .zero }
        guard let left = try Self.timeLeft(until: .atollExpiry, of: request) else { return }
        within = min(within, left)
        deadline = min(deadline, .now + left)
        uploadDeadline = min(uploadDeadline ?? start + Self.longest, .now + left)
    }

    private static func timeLeft(until header: HTTPField.Name, of request: Request) throws(FileFailure) -> Duration? {
        guard let text = request.headers[header] else { return nil }
        guard let time = Int64(text), time >= 0 else { throw JSON.invalid(header.canonicalName, "must be nanoseconds since 1970") }
        return Duration.nanoseconds(time) - .nanoseconds(WallTime.now().nanoseconds)
    }

    /// The response if the request arrived too late. It has this node's time, because the sender's clock may be behind.
    func refusal(of operation: String) -> Response? {
        guard isLate || within <= .zero else { return nil }
        var response = Response.failure(
            FileFailure(
                .timedOut, operation: operation, object: "request", cause: "it reached the node after its timeout",
                hint: "nothing was changed; try again, and check that the nodes' clocks agree"))
        response.headers[.atollClock] = String(WallTime.now().nanoseconds)
        return response
    }

    /// The same timeout, counted from now.
    var restarted: RequestTime {
        var time = self
        time.deadline = .now + within
        return time
    }

    func limited(to limit: Duration?) -> RequestTime {
        var time = self
        time.within = min(within, limit ?? within)
        return time
    }
}
