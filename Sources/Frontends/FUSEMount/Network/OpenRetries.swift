import FileAPI
import Primitives

/// Opens that were answered with ESTALE because the name now belongs to another file.
///
/// The kernel then looks the name up and opens it once more, and only once (`do_filp_open` in fs/namei.c). Across regions that takes
/// long enough for the name to change again. So the mount opens the new file before it answers ESTALE, and serves the same thread's
/// lookup and second open from that handle.
///
/// FUSE does not mark a retry, and a file that was prepared for one must never serve a later call. So every ESTALE leaves a `Retry`, and
/// files are prepared only for a thread that has none: its open is certainly a first attempt.
struct OpenRetries {
    /// A file that is open for a retry that has not come yet.
    struct Prepared {
        let place: Place
        let handle: HandleID
        let attributes: FileAttributes
        let asked: UInt64
        let writes: Bool
    }

    struct Retry {
        /// The kernel's number of the file that the first attempt tried to open; nil if the kernel may not retry.
        var stale: UInt64?
        /// One for each name by which the kernel may have come.
        var prepared: [Prepared] = []
        /// The names by which the failed open may have come. The retry's path ends at the first of them that the thread looks up.
        var names: Set<Place> = []
        /// The ESTALE that causes it has been sent.
        var isSent = false
        /// The thread's last lookup since.
        var lookedUp: Place?
        /// The thread has not looked up a file or a missing name since.
        var isWalking = true
        /// The name whose lookup caused it, until that is repeated.
        var refused: Place?
        let since = ContinuousClock.now

        /// The name at which the retry's path has ended, unless the thread has looked up another since.
        var name: Place? { lookedUp.flatMap { names.contains($0) ? $0 : nil } }

        /// The kernel retries at once, but may look up each directory of the path across regions first.
        var isExpired: Bool { .now - since > .seconds(5) }
    }

    private static let capacity = 4_096
    /// By thread.
    private var retries: [Int32: Retry] = [:]

    /// Returns the files that are of no more use.
    mutating func add(_ retry: Retry, for thread: Int32) -> [Prepared] {
        guard retries.count < Self.capacity || retries[thread] != nil else { return retry.prepared }
        return retries.updateValue(retry, forKey: thread)?.prepared ?? []
    }

    /// Returns the thread's retry, if it has one.
    mutating func didLookUp(_ place: Place, by thread: Int32) -> Retry? {
        guard var retry = retries[thread], !retry.isExpired else { return nil }
        if retry.names.contains(place) { retry.names = [place] } else if retry.name != nil { retry.names = [] }
        retry.lookedUp = place
        retries[thread] = retry
        return retry
    }

    /// Returns the files that are of no more use.
    mutating func didFail(_ thread: Int32) -> [Prepared] {
        guard retries[thread]?.isSent == false else { return add(Retry(isSent: true), for: thread) }
        retries[thread]?.isSent = true
        return []
    }

    /// Returns the files that are of no more use, or nil if the thread may be retrying already.
    mutating func beginRetry(of place: Place, by thread: Int32) -> [Prepared]? {
        if let retry = retries[thread], !retry.isExpired, retry.isWalking || retry.refused == place {
            retries[thread]?.refused = nil
            return nil
        }
        guard retries.count < Self.capacity else { return nil }
        return add(Retry(names: [place], refused: place), for: thread)
    }

    mutating func didFind(_ thread: Int32) { if !retries.isEmpty { retries[thread]?.isWalking = false } }

    /// The thread's call may have ended, or may go on to create the file.
    mutating func didMiss(_ thread: Int32) -> [Prepared] {
        guard let prepared = retries[thread]?.prepared else { return [] }
        (retries[thread]!.stale, retries[thread]!.prepared, retries[thread]!.names) = (nil, [], [])
        (retries[thread]!.isWalking, retries[thread]!.refused) = (false, nil)
        return prepared
    }

    mutating func take(_ thread: Int32) -> Retry? { retries.removeValue(forKey: thread) }

    /// Returns the files of retries that never came.
    mutating func removeExpired() -> [Prepared] {
        let expired = retries.filter { $0.value.isExpired }
        for thread in expired.keys { retries[thread] = nil }
        return expired.values.flatMap(\.prepared)
    }
}
