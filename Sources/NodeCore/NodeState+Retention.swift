import Filesystem
import Namespace
import Primitives
import Replication

// Changing a volume's retention, and pruning its versions (see `PrunePlan`).

extension NodeState {
    /// Seconds between checks for an abandoned prune, and how long its settings must persist to count as abandoned.
    private static var pruneTimeoutSeconds: Int64 { 5 }

    mutating func volumeConfigure(
        _ change: RetentionChange, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        // Replicas cannot decode settings that are out of range.
        guard change.isInRange else {
            throw .failure(FileFailure(.invalid, operation: operation.name, object: operation.object, cause: "a limit is out of range"))
        }
        try followLeader(session.group, &progress, into: &effects)
        let state = try latest(session, operation)
        if progress.begun[Step(.propose, 1)] == nil { try requireNoPrune(state, operation) }
        try applyRetentionStep(1, .configure(change.applied(to: state.settings)), at: civil, session, operation, &progress)
        return .done
    }

    mutating func volumePrune(
        _ rule: PruneRule, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        if progress.prune == nil {
            try followLeader(session.group, &progress, into: &effects)
            let state = try latest(session, operation)
            try requireNoPrune(state, operation)
            progress.prune = rule.plan(for: state, author: settings.region.name, time: civil)
        }
        guard let plan = progress.prune, !plan.dropped.isEmpty else { return .done }
        try applyRetentionStep(1, .configure(plan.settings), at: plan.time, session, operation, &progress)
        try applyRetentionStep(2, plan.commit, at: plan.time, session, operation, &progress)
        let state = try latest(session, operation)
        // Settings that have replaced the prune's in the meantime stay.
        if state.settings.isPruning || progress.begun[Step(.propose, 3)] != nil {
            try applyRetentionStep(3, .configure(state.settings.configured), at: civil, session, operation, &progress)
        }
        guard plan.isComplete(in: state) else {
            throw .failure(
                FileFailure(
                    .busy, operation: operation.name, object: operation.object,
                    cause: "the prune was interrupted, and some of the old versions remain", hint: "run it again"))
        }
        return .done
    }

    private func requireNoPrune(_ state: NamespaceState, _ operation: FileOperation) throws(Interrupt) {
        guard state.settings.isPruning else { return }
        throw .failure(
            FileFailure(
                .busy, operation: operation.name, object: operation.object, cause: "a prune of this volume is in progress",
                hint: "try again in a few seconds"))
    }

    /// Proposes `change` once, and waits until the local replica has applied it.
    private mutating func applyRetentionStep(
        _ number: Int, _ change: NamespaceOperation, at time: WallTime, _ session: SessionContext, _ operation: FileOperation,
        _ progress: inout RequestProgress
    ) throws(Interrupt) {
        let place = Step(.propose, number)
        if progress.begun[place] == nil, let failure = tooManyProposals(session.group, operation.name, operation.object) {
            throw .failure(failure)
        }
        let value = try step(place, &progress) { node, token in
            let stamp = node.makeStamp(session.group)
            node.stampsInUse[token] = (session.group, stamp)
            let command = NamespaceCommand(change, context: CommandContext(time: time))
            let envelope = FilesCommand(stamp: stamp, at: node.civil, body: .namespace(command)).xdrBytes
            node.call(session.group, .propose(envelope: envelope), token: token)
        }
        guard case .applied(let index, let bytes) = value, let result = try? FilesResult(xdr: bytes) else {
            throw .failure(unexpected(operation))
        }
        if case .failed(let failure) = result {
            renewIfForgotten(session.group, failure)
            throw .failure(failure.about(operation))
        }
        try waitApplied(session.group, index, Step(.applied, number), &progress)
    }

    // MARK: Abandoned prunes

    /// Runs every second. The leader restores the retention of a volume whose prune did not reach its last step.
    mutating func recoverAbandonedPrunes(into effects: inout [Effect]) {
        guard (now.nanoseconds / 1_000_000_000) % Self.pruneTimeoutSeconds == 0 else { return }
        for group in groups.keys(where: { $0.isLeader }) {
            guard let seen = namespaceSettings(of: group), seen.isPruning else { continue }
            begin(.background(.restoreRetention(group, seen)), deadline: now + .seconds(30), into: &effects)
        }
    }

    mutating func performRetentionRestore(_ group: GroupID, _ seen: NamespaceSettings, _ progress: inout RequestProgress)
        throws(Interrupt)
    {
        let pause = Duration.seconds(Self.pruneTimeoutSeconds)
        _ = try step(Step(.wait), &progress) { node, token in node.pauses.append((node.now + pause, token)) }
        let isLeader: Bool = groups.with(group, { $0.isLeader }) ?? false
        let isAbandoned = isLeader && namespaceSettings(of: group) == seen
        guard isAbandoned || progress.begun[Step(.propose)] != nil else { return }
        _ = try step(Step(.propose), &progress) { node, token in
            let command = NamespaceCommand(.configure(seen.configured), context: CommandContext(time: node.civil))
            let envelope = FilesCommand(stamp: nil, at: node.civil, body: .namespace(command)).xdrBytes
            node.call(group, .propose(envelope: envelope), fixed: node.settings.id, token: token)
        }
    }

    private func namespaceSettings(of group: GroupID) -> NamespaceSettings? {
        groups.with(group) { $0.machine.files?.namespace.settings } ?? nil
    }
}
