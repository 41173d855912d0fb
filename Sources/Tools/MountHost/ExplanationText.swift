import Console
package import FUSEMount
import FileAPI
import Foundation

/// Prints the output of `atoll explain`.
package enum ExplanationText {
    package static func show(_ explanation: PathExplanation, of path: String) {
        let home = explanation.home.map { "; its primary region is \($0)" } ?? ""
        Terminal.line(Terminal.escaped("\(path) of \(explanation.source), seen from \(explanation.region)\(home)"))
        guard !explanation.requests.isEmpty else {
            return Terminal.line(
                "no recent requests recorded: it was not accessed here, the kernel served it from its cache, or busier files displaced it"
            )
        }
        for request in explanation.requests { show(request, explanation) }
    }

    private static func show(_ request: PathExplanation.Request, _ explanation: PathExplanation) {
        let time = Date(timeIntervalSince1970: request.began).formatted(.iso8601.time(includingFractionalSeconds: true))
        let bytes = request.bytes > 0 ? " " + Show.bytes(request.bytes) : ""
        let end = request.error == 0 ? "" : ", failed: " + String(cString: strerror(request.error))
        Terminal.line(
            Terminal.escaped(
                "\(time)  \(Show.figure(request.milliseconds)) ms  \(request.request)\(bytes) by \(request.processName) (\(request.process))\(end)"
            ))
        var before = 0.0
        for step in request.steps {
            Terminal.line(
                Terminal.escaped("    \(Show.figure(step.endedAfter - before)) ms  \(step.operation) at \(step.node)\(Self.waits(step))"))
            for line in Self.parts(step, took: step.endedAfter - before) { Terminal.line(Terminal.escaped("    " + line)) }
            before = step.endedAfter
        }
        if request.operations > request.steps.count {
            let isLock = ["setlk", "flock"].contains(request.request)
            let why = isLock ? "; another client held the lock" : ""
            Terminal.line("    and \(request.operations - request.steps.count) more\(why)")
        }
        if let chunks = request.chunksFound {
            Terminal.line("    \(chunks) \(chunks == 1 ? "chunk" : "chunks") from this machine's disk")
        }
        if request.operations == 0, request.repeats == 0, request.chunksFound == nil { Terminal.line("    served by the mount itself") }
        if request.repeats > 0 {
            let why = request.refusals.isEmpty ? "" : ": " + request.refusals.joined(separator: "; ")
            Terminal.line(Terminal.escaped("    retried \(request.repeats) \(request.repeats == 1 ? "time" : "times")\(why)"))
        }
    }

    /// Where the time of a step went, by the longest; nothing where its node does not tell. What is below 0.05 ms is left out.
    private static func parts(_ step: PathExplanation.Step, took: Double) -> [String] {
        guard let waits = step.waits else { return [] }
        let rest = took - waits.reduce(0) { $0 + $1.milliseconds }
        let all = waits.map { ($0.milliseconds, $0.words) } + [(rest, "between the mount and its node")]
        return all.filter { $0.0 >= 0.05 }.map { String(format: "%8.1f ms  ", $0.0) + $0.1 }
    }

    /// A commit is decided by a majority of the voters; any other wait for afar is for the region that has what is asked.
    private static func waits(_ step: PathExplanation.Step) -> String {
        if let refusal = step.refusal { return ": " + refusal }
        var parts: [String] = []
        if step.roundTrips > 0 {
            let what = step.operation == "commit" ? " for a quorum of voters and for data replication" : ""
            parts.append("\(step.roundTrips) \(step.roundTrips == 1 ? "wait" : "waits") for another region\(what)")
        }
        if step.wideAreaBytes > 0 { parts.append("\(Show.bytes(step.wideAreaBytes)) between regions") }
        if step.chunksFromRegion > 0 { parts.append("\(step.chunksFromRegion) chunks from other nodes in the region") }
        if step.chunksFromAfar > 0 { parts.append("\(step.chunksFromAfar) chunks from other regions") }
        return parts.isEmpty ? "" : ": " + parts.joined(separator: ", ")
    }
}

extension PathExplanation.Wait {
    /// What was waited for, for people.
    var words: String {
        func counted(_ one: String, _ many: String) -> String { "\(count) \(count == 1 ? one : many)" }
        return switch TimePart.Cause(rawValue: cause) {
        case .link: "link to \(region), \(counted("round trip", "round trips"))"
        case .leader: "finding the file system's leader"
        case .answer: "reply from \(region); the node there reports no breakdown"
        case .log: "log disk in \(region)"
        case .quorum: "replica quorum, leader in \(region)"
        case .store: "chunk disk in \(region)"
        case .copies: "replication of new data, last copy in \(region)"
        case .chunks: "\(counted("chunk", "chunks")) from \(region)"
        case .lock: "lock held by another client"
        case .delegation: "NFS client holding a delegation"
        case .replica: "replica in \(region) to catch up"
        case .turn: "earlier operations on the same file"
        case nil: "\(cause) in \(region)"
        }
    }
}
