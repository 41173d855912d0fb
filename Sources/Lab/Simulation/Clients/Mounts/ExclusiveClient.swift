import FileAPI
import Namespace
import NodeCore
import Primitives

/// An exclusive writer. It takes the volume over, syncs and commits new directories until it is fenced, and then starts again.
struct ExclusiveClient: MountClient {
    private enum Step { case claim, replay(Int), change, sync, commit }

    /// `knownAt` is the time of the next request, by which the client knew of it. `version` is the newest at that time.
    private typealias Grant = (claim: UInt64, knownAt: WallTime?, version: VersionID, takeover: Takeover?)

    private let name: String
    private var random: SeededGenerator
    private var step = Step.claim
    private var session: SessionID?
    /// 0 without a claim.
    private var claim: UInt64 = 0
    /// Counts the sessions.
    private var generation: UInt64 = 0
    private var directories = 0
    /// One change in this many is committed. A commit waits in a region that is cut off, so only a rare one lets syncs outlast the lease.
    private var commitOdds = 3
    /// The directories that are synced and not committed. A successor session makes them again, as a mount replays its journal.
    private var journal: [String] = []
    /// The reads that a fenced client makes before it claims again, so that its successor can commit.
    private var pendingReads = 0
    private var sentAt = WallTime(nanoseconds: 0)
    private var isFinishing = false
    private var grantedClaims: [Grant] = []
    private var acknowledgedSyncs: [(claim: UInt64, began: WallTime, directory: String)] = []
    private var acknowledgedCommits: [(claim: UInt64, began: WallTime, version: VersionID, message: String)] = []
    private(set) var isIdle = true
    private(set) var isDone = false

    init(name: String, random: SeededGenerator) {
        self.name = name
        self.random = random
    }

    private var message: String { "writer \(name) \(directories)" }
    private var directory: String { "\(name)-\(directories)" }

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
        case .replay(let index):
            return .perform(session, .makeDirectory(path: FilePath("/\(journal[index])")!, mode: 0o755, parents: true), nil)
        case .change:
            directories += 1
            return .perform(session, .makeDirectory(path: FilePath("/\(directory)")!, mode: 0o755, parents: false), nil)
        case .sync: return .perform(session, .resume(.confirmWriter(generation: generation)), nil)
        case .commit: return .perform(session, .commit(CommitOptions(message: message)), nil)
        }
    }

    mutating func receive(_ reply: Reply, _ data: Content, from node: NodeID) -> String? {
        switch reply {
        case .session(let id): (session, generation) = (id, generation + 1)
        // The takeover goes on. Or the cluster has no leases yet, and the sync promises nothing.
        case .failed(let failure) where failure.code == .busy && claim == 0: break
        case .failed(let failure) where failure.code == .notSupported && claim != 0: step = .commit
        case .failed(let failure) where failure.code == .readOnly:
            (claim, journal, isIdle) = (0, [], true)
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
            (claim, commitOdds) = (writer.claim, random.below(2) == 0 ? 3 : 200)
            grantedClaims.append((claim: claim, knownAt: nil, version: status.latest, takeover: writer.takeover))
            failOver()
        case (.replay(let index), _): step = index + 1 < journal.count ? .replay(index + 1) : .change
        case (.change, _): (step, isIdle) = (isFinishing || random.below(commitOdds) == 0 ? .commit : .sync, true)
        case (.sync, .done):
            acknowledgedSyncs.append((claim: claim, began: sentAt, directory: directory))
            journal.append(directory)
            (step, isIdle) = (.change, true)
        case (.commit, .receipt(let receipt)):
            if receipt.changes > 0 { acknowledgedCommits.append((claim: claim, began: sentAt, version: receipt.version, message: message)) }
            journal = []
            (step, isIdle, isDone) = (.change, true, isFinishing)
        default: return "unexpected value: \(value)".shortened
        }
        return nil
    }

    /// A change that is not synced is dropped, and the claim is kept.
    mutating func failOver() {
        session = nil
        step = claim == 0 ? .claim : journal.isEmpty ? .change : .replay(0)
    }

    /// Each claim is granted once, every acknowledged commit is a version, and none began after a later claim was granted.
    /// Nor did any acknowledged sync. A takeover that reports no gap has every sync of the claim before it.
    static func problem(among writers: [ExclusiveClient], history: VersionHistory) -> String? {
        let granted = writers.flatMap { $0.grantedClaims }
        if let twice = granted.first(where: { grant in granted.count(where: { $0.claim == grant.claim }) > 1 }) {
            return "claim \(twice.claim) was granted twice"
        }
        let oldest = history.versions.first?.id ?? VersionID(0)
        for commit in writers.flatMap({ $0.acknowledgedCommits }) {
            // A commit can complete one that its node began for a takeover.
            let message = history[commit.version]?.info.message
            if commit.version >= oldest, message != commit.message, message != ExclusiveWriter.handoverMessage {
                return "'\(commit.message)' was acknowledged as \(commit.version), which is missing or another commit"
            }
            for grant in granted where grant.claim > commit.claim && grant.version < commit.version {
                guard let knownAt = grant.knownAt, knownAt < commit.began else { continue }
                return "'\(commit.message)' was published under claim \(commit.claim) after claim \(grant.claim) had been granted"
            }
        }
        for sync in writers.flatMap({ $0.acknowledgedSyncs }) {
            for grant in granted where grant.claim > sync.claim {
                if let knownAt = grant.knownAt, knownAt < sync.began {
                    return
                        "\(sync.directory) was synced under claim \(sync.claim) after claim \(grant.claim) had been granted"
                }
                guard grant.claim == sync.claim + 1, let takeover = grant.takeover, takeover.gap == nil else { continue }
                // Directories are never removed, so a later version stands in for one that is pruned.
                let tree = (history[grant.version] ?? history.latest).tree
                if (try? tree.lookup(.root, Array(sync.directory.utf8))) == nil {
                    return "\(sync.directory) was synced under claim \(sync.claim), but is missing after a takeover that reported no gap"
                }
            }
        }
        return nil
    }
}
