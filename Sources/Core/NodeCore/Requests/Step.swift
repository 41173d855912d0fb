import FileAPI
import FileServer
import Primitives

/// Identifies a point at which a request waits. A step begins once, however often its request is run again.
struct Step: Hashable, Comparable {
    /// The kind of event that the step waits for.
    enum Place: UInt8 {
        case lookup, call, write, readIndex, propose, store, place, read, fetch, applied, window, wait, buffer, compute

        var words: String {
            switch self {
            case .lookup, .call, .write: "the leader of the primary region"
            case .readIndex: "a majority to confirm the leader"
            case .propose: "a majority of the replicas"
            case .store: "this node's disk"
            case .place: "data replication"
            case .read, .buffer: "this node's chunks"
            case .fetch: "chunks from other nodes"
            case .applied: "replicas to apply the log"
            case .window: "earlier writes of the same file"
            case .wait: "the next attempt"
            case .compute: "this node to process a large change"
            }
        }
    }

    /// The part of a request's program that a step belongs to. Each scope has its own indices.
    enum Scope: UInt8 {
        case main
        /// Lookups of an operation's second path, of a symbolic link's target, and of a name before it is moved or removed.
        case secondPath, linkTarget, existingName
        /// Attempts to get a read index while a group has no leader.
        case leaderSearch
        /// Timeouts: for a new session to catch up, for a recalled delegation, and for a server's poll for recalls.
        case catchUp, recall, recallPoll
        /// Ending the expired clients that hold a lock.
        case expiredHolders
        /// An earlier commit whose outcome is unknown.
        case earlierCommit
        /// One step for each part of an upload, each region of a volume, or each group of this node.
        case uploadPart, region, group
        /// One step for each store of a volume's file that the request waits for.
        case openFile
        /// One step for each node that is asked about chunks.
        case holder
        /// Fetching through a relay, after a fetch has failed.
        case detour
        /// Reading ranges from neighbours, before whole chunks are fetched.
        case ranges
        /// Reading cold leaves, for each request of a compound.
        case leaves
    }

    private(set) var place: Place
    private let scope: Scope
    private let index: UInt32
    private let attempt: UInt32
    /// How often the step was refused because of a delegation.
    private var recalls: UInt32 = 0

    init(_ place: Place, _ index: Int = 0, in scope: Scope = .main, attempt: Int = 0) {
        self.place = place
        self.scope = scope
        self.index = UInt32(truncatingIfNeeded: index)
        self.attempt = UInt32(truncatingIfNeeded: attempt)
    }

    // The compounds that an operation on an open file may send besides its main one, `Step(.call)`.
    static var openLinkTarget: Step { Step(.call, 1) }
    static var commitFile: Step { Step(.call, 2) }
    static var closeFile: Step { Step(.call, 3) }
    static var dropStage: Step { Step(.call, 4) }

    /// The next try of a step that was refused because of a delegation.
    var afterRecall: Step {
        var step = self
        step.recalls += 1
        return step
    }

    /// The pause that precedes this step.
    var pause: Step {
        var step = self
        step.place = .wait
        return step
    }

    private var kind: UInt32 { UInt32(place.rawValue) << 9 | UInt32(scope.rawValue) << 1 }

    /// Hashes a single word: every run of a request looks up each of its steps.
    func hash(into hasher: inout Hasher) {
        hasher.combine(UInt64(kind) << 48 ^ UInt64(recalls) << 36 ^ UInt64(attempt) << 24 ^ UInt64(index))
    }

    static func < (a: Step, b: Step) -> Bool { (a.kind, a.index, a.attempt, a.recalls) < (b.kind, b.index, b.attempt, b.recalls) }
}

/// What the end of a step brought.
enum StepValue {
    case done
    case results([FileResult], Payload?)
    case applied(index: UInt64, result: [UInt8])
    case index(UInt64)
    case stored(StoredContent)
    case bytes(Payload)
    case missing([ChunkID])
    /// As `missing`, while the node's object store is failing.
    case unreachable([ChunkID], reason: String)
    case computed(any Sendable)
    case failed(FileFailure)

    /// Whether a change came out of the log. One that failed in a compound may not have been in it.
    var wasApplied: Bool {
        switch self {
        case .applied: return true
        case .results(let results, _):
            // That there is no such attribute is said by the log too, or of a question behind the change.
            if case .failed(let failure)? = results.last { return failure.code == .noData }
            return true
        default: return false
        }
    }
}

/// Thrown to leave a request until something that it waits for has happened.
enum Interrupt: Error {
    case waiting
    case failure(FileFailure)
}
