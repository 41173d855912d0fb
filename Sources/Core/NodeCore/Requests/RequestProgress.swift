import FileAPI
import FileServer
import Primitives

/// The state that a request keeps between its runs (docs/internals/architecture.md#requests). A restarted request may read anything,
/// but begins no step twice.
struct RequestProgress {
    /// A cost that a request counts once, however often it is run.
    enum Charge: UInt8 { case readIndex = 1, majority = 2, parallelRegions = 4 }

    private var begun: [Step: WaitToken] = [:]
    private var ended: [Step: StepValue] = [:]
    private var charges: UInt8 = 0
    private var placementWaits = 0
    var cost = OperationCost()
    /// Nil unless the client requested a breakdown of the request's time.
    var account: TimeAccount?
    /// The bytes that are sent with the reply.
    var attachment: Payload?

    // Scratch state, by kind of request.
    var session = SessionScratch()
    var remote = RemoteFileScratch()
    var commit = CommitScratch()
    /// Set once the volume has refused a content patch of this commit.
    private(set) var commitsWholeContent = false
    var compound = CompoundScratch()
    var background = BackgroundScratch()
    var inlineCopy: InlineCopy?
    var clone: CloneWork?

    var hasSteps: Bool { !begun.isEmpty }
    func hasBegun(_ step: Step) -> Bool { begun[step] != nil }
    func hasEnded(_ step: Step) -> Bool { ended[step] != nil }
    func hasSucceeded(_ step: Step) -> Bool { if case .failed? = ended[step] { false } else { hasEnded(step) } }
    func result(of step: Step) -> StepValue? { ended[step] }

    /// The steps that have begun and not ended, in ascending order.
    var pendingSteps: [(key: Step, value: WaitToken)] { begun.filter { ended[$0.key] == nil }.sorted { $0.key < $1.key } }

    /// Visits the tokens of all steps. `body` must not depend on their order.
    func forEachToken(_ body: (WaitToken) -> Void) {
        // In any order: callers only remove each token from a look-up table.
        for (_, token) in begun { body(token) }
    }

    mutating func begin(_ step: Step, token: WaitToken) { begun[step] = token }
    mutating func end(_ step: Step, with value: StepValue) { ended[step] = value }

    /// For a request with so many steps that their results would fill the memory. It must not come back to those that it forgets.
    mutating func forgetEndedSteps(where isOver: (Step) -> Bool) {
        // In any order: each step is only removed.
        for step in ended.keys where isOver(step) { (begun[step], ended[step]) = (nil, nil) }
    }

    /// Forgets a commit that was refused, so that its steps can begin again. The outcome of an earlier commit is kept.
    mutating func restartCommitWithWholeContent() {
        for step in ended.sorted(by: { $0.key < $1.key }) { begun[step.key] = nil }
        ended = [:]
        var fresh = CommitScratch()
        if commit.isBackground { fresh.beginInBackground() }
        fresh.noteEarlierSettled(commit.earlier)
        fresh.hasJobs = commit.hasJobs
        commit = fresh
        commitsWholeContent = true
    }

    /// Returns true the first time that it is called for `charge`.
    mutating func chargeOnce(_ charge: Charge) -> Bool {
        defer { charges |= charge.rawValue }
        return charges & charge.rawValue == 0
    }

    /// A new step for each wait: a placement wakes its waiters whenever it advances, and they may have to wait again.
    mutating func nextPlacementStep() -> Step {
        placementWaits += 1
        return Step(.place, placementWaits)
    }

    /// The reply to an operation that has ended with `value`.
    func outcome(_ value: FileValue) -> FileOutcome {
        var outcome = FileOutcome(value: value, cost: cost, waits: account?.parts ?? [])
        outcome.directories = remote.directories
        return outcome
    }
}
