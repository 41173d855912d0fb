import FileAPI
import Namespace
package import Primitives

/// What a log command does with a hold.
package enum HoldAction: Hashable, Sendable {
    case renew
    case release
    /// Renews it, drops its chunks of the generations below `floor`, and adds these.
    case content(generation: UInt64, [ChunkReference], floor: UInt64)
    /// Decides the commits with these numbers. The result is that of the one that was applied; otherwise none ever will be.
    case settle(ClosedRange<UInt64>)
    /// Applies a commit, unless its number is decided already.
    indirect case commit(number: UInt64, FilesCommand.Body)
}

extension FilesMachine {
    mutating func perform(_ action: HoldAction, _ request: HoldRequest, at time: WallTime, adopting: inout [ChunkReference])
        throws(UndecodableEntry) -> FilesResult
    {
        defer { namespace.hold(holds.versions, pruningAt: time) }
        if action == .release {
            holds.release(request, at: time)
            return .done
        }
        if request.writer?.silentAfter != nil, request.order < holds[request.id]?.order ?? 0 {
            return .failed(FileFailure(.busy, operation: "commit", object: "\(filesystem)", cause: "its client has moved to another node"))
        }
        // A version that was dropped before its hold arrived is replaced by the newest, on which the session takes its next checkpoint.
        let versions = request.versions.map { namespace.history.contains($0) ? $0 : namespace.version }
        guard holds.renew(request, versions: versions, commits: action != .renew, at: time), let hold = holds[request.id] else {
            return .failed(
                FileFailure(
                    .overloaded, operation: "commit", object: "\(filesystem)", cause: "too many sessions hold versions of it",
                    hint: "unmount some, and try again"))
        }
        switch action {
        case .renew, .release: return .done
        case .content(let generation, let chunks, let floor):
            if holds.keep(HeldContent.Page(generation: generation, chunks: chunks), floor: floor, for: request.id) { return .done }
            return .failed(
                FileFailure(
                    .overloaded, operation: "sync", object: "\(filesystem)", cause: "it cannot hold more uncommitted content",
                    hint: "commit its other mounts, and try again"))
        case .settle(let numbers):
            holds.fence(request.id, at: numbers.upperBound)
            return outcome(of: numbers, in: hold)
        case .commit(let number, let body):
            guard number > hold.fence else { return outcome(of: number...number, in: hold) }
            namespace.hold(holds.versions, pruningAt: nil)
            namespace.unseenRecoveries = holds.recoveries(unseenBy: request.id)
            defer { namespace.unseenRecoveries = [] }
            let result = try perform(FilesCommand(stamp: nil, at: time, body: body), adopting: &adopting)
            var version: VersionID?
            if case .committed(let commit) = result { version = commit.version }
            holds.record(request.id, number: number, version: version, result: result.xdrBytes)
            if let record = version.flatMap({ namespace.history[$0] }), record.isSetAside || record.info.flags.contains(.recovered) {
                holds.recordRecovery(request, number: number, as: record, at: time)
            }
            return result
        }
    }

    /// All that garbage collection must keep.
    var chunksInUse: ChunkScan { ChunkScan(namespace, and: holds.content.lists) }

    private func outcome(of numbers: ClosedRange<UInt64>, in hold: HoldTable.Hold) -> FilesResult {
        if let outcome = hold.outcome, numbers.contains(outcome.number), let result = try? FilesResult(xdr: outcome.result) {
            return result
        }
        return .failed(
            FileFailure(.busy, operation: "commit", object: "\(filesystem)", cause: "the attempt was cancelled", hint: "commit again"))
    }
}

extension FilesCommand.Body {
    /// The commit inside a hold command; any other body itself.
    var unwrapped: FilesCommand.Body { if case .hold(_, .commit(_, let body)) = self { body } else { self } }
}
