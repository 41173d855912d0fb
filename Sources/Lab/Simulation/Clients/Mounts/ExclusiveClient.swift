import FileAPI
import Namespace
import NodeCore
import Primitives

/// An exclusive writer. It takes the volume over, commits new directories until it is fenced, and then takes the volume over again.
struct ExclusiveClient: MountClient {
    private enum Step { case claim, change, commit }

    private let name: String
    private var random: SeededGenerator
    private var step = Step.claim
    private var session: SessionID?
    /// 0 without a claim.
    private var claim: UInt64 = 0
    private var directories = 0
    /// The reads that a fenced client makes before it claims again, so that its successor can commit.
    private var pendingReads = 0
    private var sentAt = WallTime(nanoseconds: 0)
    private var isFinishing = false
    /// The claims that were granted, each with the time of the next request, by which the client knew of it.
    private var grantedClaims: [(claim: UInt64, knownAt: WallTime?)] = []
    private var acknowledgedCommits: [(claim: UInt64, began: WallTime, version: VersionID, message: String)] = []
    private(set) var isIdle = true
    private(set) var isDone = false

    init(name: String, random: SeededGenerator) {
        self.name = name
        self.random = random
    }

    private var message: String { "writer \(name) \(directories)" }

    mutating func beginAction(isLast: Bool) {
        isIdle = false
        isFinishing = isLast
    }

    mutating func nextRequest(at now: WallTime) -> FailoverClient.Request {
        sentAt = now
        if let last = grantedClaims.last, last.knownAt == nil { grantedClaims[grantedClaims.count - 1].knownAt = now }
        guard let session else {
            var options = SessionOptions(attributeCache: .zero)
            options.claim = claim
            return .open(options)
        }
        switch step {
        case .claim where pendingReads > 0: return .perform(session, .stat(path: FilePath("/")!, followLinks: false), nil)
        case .claim: return .perform(session, .resume(.changeWriter(.claim(nonce: random.next(), name: name, takeOver: true))), nil)
        case .change:
            directories += 1
            return .perform(session, .makeDirectory(path: FilePath("/\(name)-\(directories)")!, mode: 0o755, parents: false), nil)
        case .commit: return .perform(session, .commit(CommitOptions(message: message)), nil)
        }
    }

    mutating func receive(_ reply: Reply, _ data: Content, from node: NodeID) -> String? {
        switch reply {
        case .session(let id): session = id
        case .failed(let failure) where failure.code == .readOnly:
            (claim, isIdle) = (0, true)
            pendingReads = 4 + random.below(30)
            failOver()
        case .outcome(let outcome, _): return receive(outcome.value)
        default: return "unexpected reply: \(reply)".shortened
        }
        return nil
    }

    private mutating func receive(_ value: FileValue) -> String? {
        switch (step, value) {
        case (.claim, .attributes):
            pendingReads -= 1
            isIdle = true
        case (.claim, .session(let status)):
            guard let writer = status.writer, writer.name == name else { return "its claim succeeds, but it is not the writer" }
            claim = writer.claim
            grantedClaims.append((claim: claim, knownAt: nil))
            failOver()
        case (.change, _): (step, isIdle) = (.commit, true)
        case (.commit, .receipt(let receipt)):
            acknowledgedCommits.append((claim: claim, began: sentAt, version: receipt.version, message: message))
            (step, isIdle, isDone) = (.change, true, isFinishing)
        default: return "unexpected value: \(value)".shortened
        }
        return nil
    }

    /// The staged change is dropped, and the claim is kept.
    mutating func failOver() {
        session = nil
        step = claim == 0 ? .claim : .change
    }

    /// Each claim is granted once, every acknowledged commit is a version, and none began after a later claim was granted.
    static func problem(among writers: [ExclusiveClient], history: VersionHistory) -> String? {
        let granted = writers.flatMap { $0.grantedClaims }
        if let twice = granted.first(where: { grant in granted.count(where: { $0.claim == grant.claim }) > 1 }) {
            return "claim \(twice.claim) was granted twice"
        }
        let oldest = history.versions.first?.id ?? VersionID(0)
        for commit in writers.flatMap({ $0.acknowledgedCommits }) {
            if commit.version >= oldest, history[commit.version]?.info.message != commit.message {
                return "'\(commit.message)' was acknowledged as \(commit.version), which is missing or another commit"
            }
            for grant in granted where grant.claim > commit.claim {
                guard let knownAt = grant.knownAt, knownAt < commit.began else { continue }
                return "'\(commit.message)' was published under claim \(commit.claim) after claim \(grant.claim) had been granted"
            }
        }
        return nil
    }
}
