import Dispatch
import Logging
import Primitives
import Storage

/// The chunk store's upkeep, at bounded rates on a thread of its own: re-reading what is stored, so
/// that decay is found before the chunk is needed (it is set apart then, and fetched anew from
/// another copy), rewriting packs that are mostly holes, keeping what open stages have stored, and measuring the disk.
final class Maintenance: Sendable {
    /// Seconds between two steps.
    private static let period = 5
    /// Steps before scrubbing begins: a node that starts has better things to do.
    private static let calm = 12
    /// Bytes of live chunks that one step of compaction moves at most.
    private static let compactionBytes = 32 << 20
    /// Steps between two looks at the disk, which all other nodes may be told of.
    private static let measuring = 6

    private nonisolated(unsafe) let timers: [any DispatchSourceTimer]

    /// `decayed` is called after chunks were found that are to be fetched anew; `touchStages` once in each `touchSpan`, `measured` every 30 s.
    /// `scrubPause` lies between two rounds of scrubbing: a small store would be read again every few seconds.
    init(
        store: ChunkStore, snapshots: SnapshotExchange, scrubBytesPerSecond: UInt64, scrubPause: Duration, touchSpan: Duration,
        logger: Logger,
        touchStages: @escaping @Sendable () -> Void,
        decayed: @escaping @Sendable () -> Void, measured: @escaping @Sendable (DiskSpace) -> Void
    ) {
        let queue = DispatchQueue(label: "atoll.maintenance", qos: .background)
        let budget = Int(clamping: scrubBytesPerSecond) * Self.period
        let steps = DispatchSource.makeTimerSource(queue: queue)
        nonisolated(unsafe) var count = 0
        nonisolated(unsafe) var calmUntil = Self.calm
        let pages = PageScrubber(pause: scrubPause, logger: logger)
        steps.schedule(deadline: .now() + .seconds(Self.period), repeating: .seconds(Self.period), leeway: .seconds(1))
        steps.setEventHandler {
            count += 1
            // Each task runs even if another fails.
            Self.attempt("measure the disk", logger) { () throws(StorageError) in
                if count % Self.measuring == 0 { measured(try store.contentSpace()) }
            }
            Self.attempt("compact", logger) { () throws(StorageError) in
                let reclaimed = try store.compact(budget: Self.compactionBytes)
                if reclaimed.freedBytes > 0 { logger.info("disk space reclaimed", metadata: ["bytes": "\(reclaimed.freedBytes)"]) }
            }
            snapshots.maintain()
            if count > Self.calm { snapshots.perform { pages.step($0, budget: budget) } }
            guard count > calmUntil else { return }
            Self.attempt("scrub", logger) { () throws(StorageError) in
                let step = try store.scrub(budget: budget)
                if step.isRoundComplete { calmUntil = count + Int(scrubPause.components.seconds) / Self.period }
                if !step.corrupt.isEmpty { decayed() }
            }
        }
        let touches = DispatchSource.makeTimerSource(queue: queue)
        let span = DispatchTimeInterval.milliseconds(Int(clamping: touchSpan.inNanoseconds / 1_000_000))
        touches.schedule(deadline: .now() + span, repeating: span)
        touches.setEventHandler(handler: touchStages)
        timers = [steps, touches]
        for timer in timers { timer.activate() }
    }

    private static func attempt(_ purpose: String, _ logger: Logger, _ body: () throws(StorageError) -> Void) {
        do throws(StorageError) { try body() } catch {
            logger.warning("chunk store maintenance failed", metadata: ["purpose": "\(purpose)", "error": "\(error)"])
        }
    }

    func stop() { for timer in timers { timer.cancel() } }
}
