import ArgumentParser
import FUSEMount
import MountHost

/// `atoll mount stats`: a line a second of what programs ask of a mount, and what that costs.
struct MountStats: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mount stats", abstract: "Show a mount's request rates, latencies and waits.",
        discussion: """
            Prints one line per interval until Ctrl-C. With --total, prints one line per request type since mounting, including the \
            number of requests sent to a node. Requests that the kernel serves from its cache are not counted.

            "far" counts waits for another region. "hits" are reads that fetched no remote chunk. With --cache-size, "from disk" is the \
            share of chunk reads served by the local disk cache.
            """)

    @Option(help: ArgumentHelp("Reporting interval (default 1).", valueName: "seconds"))
    var every = 1.0
    @Option(help: ArgumentHelp("Exit after this many lines.", valueName: "lines"))
    var count: Int?
    @Flag(help: "Print totals since mounting, by request type.")
    var total = false
    @Flag(help: "With --total: print JSON.")
    var json = false
    @Argument(help: ArgumentHelp("Mount point, or a file in the mount.", valueName: "mountpoint"))
    var mountPoint: String

    func validate() throws {
        guard (0.1...3_600).contains(every) else { throw ValidationError("--every takes 0.1 to 3600 seconds") }
        guard (count ?? 1) >= 1 else { throw ValidationError("--count takes 1 or more") }
        guard total || !json else { throw ValidationError("--json requires --total") }
    }

    func run() async throws {
        var before = try look()
        if total { return json ? try MountTold.showJSON(before) : MountStatisticsText.showTotal(before) }
        var shown = 0
        var at = ContinuousClock.now
        while shown < count ?? .max {
            try await Task.sleep(for: .seconds(every))
            let (after, now) = (try look(), ContinuousClock.now)
            MountStatisticsText.showInterval(before, after, seconds: (now - at) / .seconds(1), withTitles: shown % 20 == 0)
            (before, at) = (after, now)
            shown += 1
        }
    }

    private func look() throws -> MountStatistics {
        try MountTold.read(.statistics, mountPoint, "mount stats", as: MountStatistics.self)
    }
}
