import Foundation
import Primitives
import Synchronization

/// A small file that one thread replaces repeatedly. A replacement takes several steps, so that commits find it open and unsynced.
///
/// A version must hold one complete generation, with two exceptions. An explicit commit includes open files, so it may publish a
/// prefix of a generation that is written in place. And the name may be missing after an `unlink`.
final class ReplacedFile: Sendable {
    enum Method: String, CaseIterable, Sendable {
        /// Write a temporary file, close it and rename it.
        case rename
        /// Open with `O_TRUNC`, write and close.
        case truncate
        /// Unlink, create, write and close.
        case unlink
    }

    struct Generation: Sendable {
        var content: PatternExtent
        /// `CommitCounter.value` at the start of the replacement, and at its end.
        var began: Int
        var ended: Int?
    }

    /// A replacement in progress.
    struct Draft {
        var descriptor: Int32
        var content: PatternExtent
        var written = 0
    }

    struct Permitted: Sendable {
        var complete: [PatternExtent] = []
        var partial: [PatternExtent] = []
        var mayBeMissing = false

        /// Describes the fault in a file's content, which is nil for a missing file. Returns nil if the content is permitted.
        func fault(in data: [UInt8]?, _ table: PatternTable) -> String? {
            guard let data else { return mayBeMissing ? nil : "the file is missing" }
            func isPrefix(of content: PatternExtent) -> Bool {
                data.count <= content.end && memcmp(data, table.address(of: content, at: 0), data.count) == 0
            }
            if complete.contains(where: { $0.end == data.count && isPrefix(of: $0) }) || partial.contains(where: isPrefix) { return nil }
            if data.isEmpty { return "the file is empty, but every replacement has content" }
            guard let whole = complete.first(where: isPrefix) else {
                return "its \(data.count) bytes match neither the last closed replacement nor a later one"
            }
            return "it is a half-written replacement with \(data.count) of \(whole.end) bytes"
        }
    }

    private struct State {
        /// The latest generation that is closed and has its name.
        var finished: HistoryLink<Generation>
        var newest: HistoryLink<Generation>
    }

    static let sizeMax = 100_000

    let name: String
    let path: String
    let method: Method
    private let commits: CommitCounter
    private let state: Mutex<State>

    /// The file does not exist until the first replacement.
    init(name: String, in directory: String, method: Method, commits: CommitCounter) {
        self.name = name
        path = directory + "/" + name
        self.method = method
        self.commits = commits
        let none = HistoryLink(Generation(content: PatternExtent(start: 0, end: 0, shift: 0), began: 0, ended: 0))
        state = Mutex(State(finished: none, newest: none))
    }

    /// The oldest generation that a later read or version may show.
    var floor: HistoryLink<Generation> { state.withLock { $0.finished } }

    func begin(_ random: inout SeededGenerator) throws -> Draft {
        let content = PatternTable.extent(0..<8 + random.below(random.below(8) == 0 ? Self.sizeMax - 8 : 4_000), &random)
        let isFirst = state.withLock { state in
            let link = HistoryLink(Generation(content: content, began: commits.value))
            state.newest.next = link
            state.newest = link
            return state.finished.value.content.end == 0
        }
        if method == .unlink, !isFirst { try MountViolation.require(unlink(path), "unlink", name) }
        let flags = O_WRONLY | O_CREAT | O_CLOEXEC | (method == .truncate ? O_TRUNC : O_EXCL)
        let descriptor = try MountViolation.require(open(method == .rename ? path + ".new" : path, flags, 0o644), "create", name)
        return Draft(descriptor: descriptor, content: content)
    }

    /// Writes up to `count` more bytes.
    func write(_ draft: inout Draft, count: Int, _ table: PatternTable) throws {
        let end = min(draft.content.end, draft.written + count)
        try table.write(draft.content, draft.written..<end, to: draft.descriptor, name: name)
        draft.written = end
    }

    /// Writes the rest, and closes the file even if that fails.
    func finish(_ draft: Draft, _ table: PatternTable) throws {
        let written = Result { try table.write(draft.content, draft.written..<draft.content.end, to: draft.descriptor, name: name) }
        try MountViolation.require(close(draft.descriptor), "close", name)
        try written.get()
        if method == .rename { try MountViolation.require(rename(path + ".new", path), "rename", name) }
        state.withLock { state in
            state.newest.value.ended = commits.value
            state.finished = state.newest
        }
    }

    /// Returns the states between `floor` and now.
    func permitted(since floor: HistoryLink<Generation>) -> Permitted {
        state.withLock { _ in
            var permitted = Permitted(complete: [floor.value.content])
            var link = floor
            while let next = link.next {
                let generation = next.value
                permitted.complete.append(generation.content)
                if method == .unlink { permitted.mayBeMissing = true }
                if method != .rename, CommitCounter.hadCommit(from: generation.began, to: generation.ended ?? commits.value) {
                    permitted.partial.append(generation.content)
                }
                link = next
            }
            return permitted
        }
    }
}

/// Counts the calls and the returns of explicit commits, which run one at a time. The value is odd while one is in flight.
final class CommitCounter: Sendable {
    private let count = Atomic(0)

    var value: Int { count.load(ordering: .sequentiallyConsistent) }

    func advance() { count.add(1, ordering: .sequentiallyConsistent) }

    /// Whether a commit was in flight at any time between two readings of `value`.
    static func hadCommit(from first: Int, to second: Int) -> Bool { first != second || first % 2 == 1 }
}
