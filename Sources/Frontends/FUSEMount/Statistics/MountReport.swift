import FileAPI
import Foundation
import Primitives
import Synchronization

/// What a mount tells of itself, as attributes of its files that no list names (as Ceph's `ceph.dir.…`): whoever may read a file
/// may ask, from any namespace that sees the mount, and the mount answers by itself, however far away its home region is.
/// Their names begin with `system.`: before it asks for others the kernel looks at permissions (`xattr_permission`), which it may have to ask
/// the home region for. JSON; at most 64 KiB, which is the kernel's bound for an attribute.
package enum MountReport: String, CaseIterable, Sendable {
    /// `MountStatistics`
    case statistics = "system.atoll.statistics"
    /// `MountCost`
    case cost = "system.atoll.cost"
    /// `MountProfile`
    case profile = "system.atoll.profile"
    /// `PathExplanation`, of the file that is asked
    case explanation = "system.atoll.explanation"

    /// The kernel looks a file up before it asks for its attributes, and waits where its home region is away. The mounted root it knows:
    /// that one answers for all, and for `explanation` with the path from there behind the name, `system.atoll.explanation/a/b`.
    static func asked(_ attribute: [UInt8]) -> (report: MountReport, names: [[UInt8]])? {
        let parts = attribute.split(separator: UInt8(ascii: "/"))
        guard let first = parts.first, let report = MountReport(rawValue: String(decoding: first, as: UTF8.self)) else { return nil }
        return parts.count == 1 || report == .explanation ? (report, parts.dropFirst().map { Array($0) }) : nil
    }
}

/// Since the mount was made.
package struct MountStatistics: Codable, Sendable {
    package var source: String
    package var region: String
    /// Seconds that it has been there.
    package var age: Double
    package var underWay: Int
    package var openFiles: Int
    /// By the name of the request.
    package var requests: [String: RequestTotals]
    /// Nil where nothing is kept on the disk.
    package var chunks: ChunkStatistics?
    /// Nil unless the mount was made with `--passthrough`.
    package var passthrough: PassthroughStatistics?
    /// Lock files that were removed or renamed, which releases them.
    package var lockFiles: UInt64
    /// Opens with `O_APPEND`.
    package var appends: UInt64

    package var all: RequestTotals { requests.values.reduce(into: RequestTotals()) { $0 += $1 } }
    package func of(_ name: RequestName) -> RequestTotals { requests[name.rawValue] ?? RequestTotals() }
}

/// Cross-region costs since mounting. It is small enough to be read after every system call.
package struct MountCost: Codable, Sendable {
    /// Without those of readahead, write-behind and releases, which overlap with the program.
    package var roundTrips: UInt64 = 0
    /// Operations that a node refused, such as lookups of missing names. Nodes report no cost for them.
    package var refusals: UInt64 = 0
    package var wideAreaBytes: UInt64 = 0
    /// Requests that are not counted yet.
    package var inFlight = 0
}

/// What became of the chunks of files that were read through a directory of this machine.
package struct ChunkStatistics: Codable, Sendable {
    package var directory: String
    /// Bytes that it may have.
    package var limit: UInt64
    /// Chunks that were there, each time that one was read.
    package var found: UInt64
    package var foundBytes: UInt64
    /// Chunks that the node was asked for.
    package var fetched: UInt64
    package var fetchedBytes: UInt64
    /// Those of them that could not be written, or not in time.
    package var notKept: UInt64
    /// Files that were not what their names say, and were removed.
    package var damaged: UInt64
}

/// The whole files of the disk cache. The kernel does not report its reads of them.
package struct PassthroughStatistics: Codable, Sendable {
    package var active: Bool
    /// Why it is not active.
    package var obstacle: String?
    /// Opens that got a cached file, and the cached files that are open now.
    package var opens: UInt64 = 0
    package var openFiles = 0
    /// Files that this mount has added to the cache, and those that the cache refused.
    package var cached: UInt64 = 0
    package var notCached: UInt64 = 0
    /// Their bytes that came from the node, and from the cache itself.
    package var fetchedBytes: UInt64 = 0
    package var reusedBytes: UInt64 = 0
    /// Cached files that another program had changed, and that were removed.
    package var damaged: UInt64 = 0
}

package struct MountProfile: Codable, Sendable {
    package struct Row: Codable, Sendable {
        package var process: Int32
        package var name: String
        package var request: String
        package var requests: UInt64
        package var microseconds: UInt64
        package var bytes: UInt64
        package var roundTrips: UInt64
    }
    package var source: String
    package var rows: [Row]
}

/// The last requests on a file, and what they waited for.
package struct PathExplanation: Codable, Sendable {
    /// See `TimePart`.
    package struct Wait: Codable, Sendable {
        /// The word of its cause, which another version may have more of.
        package var cause: String
        package var region: String
        package var count: UInt32
        package var milliseconds: Double

        init(_ part: TimePart) {
            cause = part.cause.rawValue
            region = part.region.name
            count = part.count
            milliseconds = Double(part.microseconds) / 1_000
        }
    }
    package struct Step: Codable, Sendable {
        /// The operation that the node was asked.
        package var operation: String
        package var node: String
        /// Why it was refused, where it was.
        package var refusal: String?
        /// Since the request began (ms).
        package var endedAfter: Double
        package var roundTrips: UInt32
        package var wideAreaBytes: UInt64
        package var chunksFromRegion: UInt32
        package var chunksFromAfar: UInt32
        /// Where its time went, the longest first; nil where the node tells nothing.
        package var waits: [Wait]?
    }
    package struct Request: Codable, Sendable {
        package var request: String
        /// Seconds since 1970.
        package var began: Double
        package var milliseconds: Double
        package var process: Int32
        package var processName: String
        package var bytes: UInt64
        package var error: Int32
        /// Operations that nodes answered; the first of them are `steps`.
        package var operations: Int
        package var steps: [Step]
        /// Why something had to be asked again.
        package var repeats: Int
        package var refusals: [String]
        /// That were on this machine's disk.
        package var chunksFound: Int?
    }
    package var source: String
    package var region: String
    /// Where the file system lives, in words: a primary region, or the regions of a volume.
    package var home: String?
    package var requests: [Request]
}

extension FUSESession {
    private static let explained = 16
    private static let explainedSteps = 8
    /// The kernel's bound for an attribute (XATTR_SIZE_MAX).
    private static let attributeLimit = 65_536

    /// `process` asks: what it did to get here is left out. Nil where the file itself must be asked, which `names` lead to by a link.
    func report(_ report: MountReport, of number: UInt64, _ names: [[UInt8]] = [], for process: Int32) -> [UInt8]? {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var data: Data?
        switch report {
        case .statistics: data = try? encoder.encode(statistics())
        case .cost:
            let inFlight = tasks.count
            var cost = log.cost
            cost.inFlight = inFlight
            data = try? encoder.encode(cost)
        case .profile: data = try? encoder.encode(profile())
        case .explanation:
            let found: (number: UInt64?, place: Place?)? =
                if names.isEmpty { (number, files.inodes[number]?.place) } else { files.inodes.with { $0.find(names, from: number) } }
            guard let found else { return nil }
            var told = explanation(found.number, found.place, process)
            data = try? encoder.encode(told)
            while let size = data?.count, size > Self.attributeLimit, told.requests.popLast() != nil { data = try? encoder.encode(told) }
        }
        return Array(data ?? Data())
    }

    private func statistics() -> MountStatistics {
        MountStatistics(
            source: options.source, region: options.region, age: Date().timeIntervalSince(log.began), underWay: tasks.count,
            openFiles: files.openCount, requests: Dictionary(uniqueKeysWithValues: log.totals.map { ($0.key.rawValue, $0.value) }),
            chunks: files.reader.disk.chunks?.statistics, passthrough: files.passthroughStatistics, lockFiles: log.lockFiles,
            appends: log.appends)
    }

    private func profile() -> MountProfile {
        let rows = log.callers.map { key, count in
            MountProfile.Row(
                process: key.process, name: count.name, request: key.request.rawValue, requests: count.totals.requests,
                microseconds: count.totals.microseconds, bytes: count.totals.bytes, roundTrips: count.totals.roundTrips)
        }
        return MountProfile(source: options.source, rows: rows.sorted { ($0.microseconds, $0.process) > ($1.microseconds, $1.process) })
    }

    private func explanation(_ number: UInt64?, _ place: Place?, _ process: Int32) -> PathExplanation {
        let found = log.last(Self.explained) { entry in
            guard entry.process != process || process == 0 else { return false }
            guard let name = entry.subject.name else { return entry.subject.number == number }
            return place.map { $0.parent == entry.subject.number && $0.name == name } ?? false
        }
        return PathExplanation(
            source: options.source, region: options.region, home: options.home, requests: found.map(Self.explained))
    }

    private static func explained(_ entry: RequestLog.Entry) -> PathExplanation.Request {
        let trace = entry.trace
        return PathExplanation.Request(
            request: entry.subject.request.rawValue, began: entry.began.timeIntervalSince1970, milliseconds: entry.took.inMilliseconds,
            process: entry.process, processName: entry.processName, bytes: trace.bytes, error: entry.error, operations: trace.operations,
            steps: trace.steps.prefix(explainedSteps).map { step in
                let waits = step.waits.sorted { $0.microseconds > $1.microseconds }.map { PathExplanation.Wait($0) }
                return PathExplanation.Step(
                    operation: step.name, node: step.node, refusal: step.refusal.map { String($0.prefix(200)) },
                    endedAfter: step.endedAfter.inMilliseconds,
                    roundTrips: step.cost.wideAreaRoundTrips, wideAreaBytes: step.cost.wideAreaBytes,
                    chunksFromRegion: step.cost.chunksFromRegion, chunksFromAfar: step.cost.chunksFromAfar,
                    waits: waits.isEmpty ? nil : waits)
            }, repeats: trace.repeats, refusals: trace.refusals.prefix(4).map { String($0.prefix(200)) },
            chunksFound: trace.chunksFound > 0 ? trace.chunksFound : nil)
    }
}
