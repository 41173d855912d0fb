import FileAPI
import Namespace
import Primitives

/// Holds what clients of a volume saw against the volume's own log of commits, the witness: each
/// version names, in its message, the commit that made it. The model is a map from names to files (`VolumeModel`); what becomes of
/// commits that meet others is `PromisedMerge`.
///
/// - every version is a commit that somebody began, and none became two versions
/// - no acknowledged commit is missing or stands elsewhere; no refused one is there
/// - a commit that had ended before another began comes before it
/// - the snapshot of each version holds what the model holds; the last writer of a file wins
/// - what a commit undid without having seen it is listed in its receipt, and nothing that nobody else has touched; the version that
///   is told has what others had written
/// - reads and lists of a session show its version
/// - `reload latest` sees all that was acknowledged before it began (`ClientPool.sessionMoved`)
/// - a restore changes one file, to what the older version has
/// - who was told that nothing changed had changed nothing
///
/// Versions are told as replicas have them, and checked up to the first whose commit is under way. What they
/// settle is dropped. In the end the replicas must still have the versions that were believed.
struct VolumeChecker {
    struct Restore: Hashable {
        let file: Int
        let source: UInt64
    }

    struct Version: Hashable {
        let number: UInt64
        /// Of the commit; nil where it is none of the clients'.
        let commit: Int?
        /// Files of `d` with their values; `.max` for what nobody wrote.
        let files: [Int: UInt64]  // looked up only
        /// Of a rollback the version whose content it has.
        var rollback: UInt64?
        /// Of the version that a rebuild adds: the last one that has survived.
        var rebuiltFrom: UInt64?
        /// Whether its commit was merged by the rule of feature level 20.
        /// Set if it is the restore of one file.
        var restored: Restore?
    }

    let name: String
    private var faults: [(Violation.Kind, String)] = []
    private var faultCount = 0
    private(set) var model = VolumeModel()
    /// Versions that were told and not checked yet.
    private var waiting: ArraySlice<Version> = []
    /// Those that were told last, so many as a replica keeps at least.
    private(set) var recent: ArraySlice<Version> = []
    private(set) var told: UInt64 = 0
    private var latestBegan: (at: Int64, commit: Int)?
    /// By version, to which it went back; looked up only.
    private(set) var rollbacks: [UInt64: UInt64] = [:]
    /// Reads and lists of versions that the model had forgotten.
    var unseen: UInt64 = 0
    private(set) var deletionLog = DeletionLog()

    init(name: String) { self.name = name }

    /// The last version that was checked.
    var checked: UInt64 { model.last }
    /// The first version of which the model still knows what it held.
    var oldest: UInt64 { model.oldest }

    mutating func takeFaults() -> [(Violation.Kind, String)] {
        defer { faults = [] }
        return faults
    }

    mutating func fault(_ text: String, _ kind: Violation.Kind = .volume) {
        faultCount += 1
        if faultCount <= 20 { faults.append((kind, "\(name): \(text)")) }
    }

    // MARK: The witness

    mutating func witness(_ versions: [Version]) {
        guard let last = versions.last else { return }
        waiting += versions
        recent += versions
        if recent.count > 2 * Int(World.versionsKept) { recent = ArraySlice(recent.suffix(Int(World.versionsKept))) }
        told = last.number
    }

    /// None of them has been checked yet.
    mutating func forgetVersions(after last: UInt64) {
        waiting.removeAll { $0.number > last }
        recent.removeAll { $0.number > last }
        told = min(told, last)
    }

    /// What replicas keep in the end must be what was believed, and go on from there.
    mutating func compareEnd(_ kept: [Version]) {
        guard let last = kept.last else {
            if told > 0 { fault("v\(told) was there, and nothing is in the end", .durability) }
            return
        }
        if last.number < told { fault("v\(told) was there, and v\(last.number) is the last in the end", .durability) }
        var believed = recent
        for version in kept where version.number <= told {
            while let first = believed.first, first.number < version.number { believed.removeFirst() }
            guard let known = believed.first, known.number == version.number else { continue }
            guard (known.commit, known.files, known.rollback) != (version.commit, version.files, version.rollback) else { continue }
            fault("v\(version.number) was \(words(known)), and is \(words(version)) in the end")
        }
        let fresh = kept.filter { $0.number > told }
        if told > 0, let first = fresh.first, first.number != told + 1 {
            fault("versions before v\(first.number) were dropped before they were seen")
        }
        witness(fresh)
    }

    private func words(_ version: Version) -> String {
        let files = version.files.keys.sorted().map { "f\($0) \(WrittenValue.words(version.files[$0]))" }
        return (version.commit.map { "c\($0)" } ?? "nobody's") + " with " + files.joined(separator: ", ")
    }

    // MARK: Going on

    mutating func advance(_ history: inout VolumeHistory, isEnd: Bool) {
        while let version = waiting.first {
            let place = version.commit.flatMap { history.place(of: $0) }
            if !isEnd, let place, history.commits[place].isUnderWay { break }
            waiting.removeFirst()
            let before: VolumeFiles = model.now
            take(version, place, &history)
            let changes: [StagedChange]? = place.map { history.commits[$0].changes }
            deletionLog.note(version.number, from: before, to: model.now, by: changes)
        }
        waiting = ArraySlice(Array(waiting))
        settle(&history, isEnd)
        checkViews(&history, isEnd)
    }

    private mutating func take(_ version: Version, _ place: Int?, _ history: inout VolumeHistory) {
        if version.rebuiltFrom == model.last {
            compare(version)
        } else if version.number > model.last + 1, version.number > 1 {
            // Versions before the first that is kept: the model begins there.
            if model.last == 0 { model.begin(with: version) } else { fault("v\(model.last) is followed by v\(version.number)") }
        }
        guard let place else {
            if let number = version.commit { stranger(version.number, number, history.begun) }
            // Its files are the old ones.
            if let target = version.rollback { rolledBack(version, to: target) }
            if let restore = version.restored, model.knows(restore.source) {
                model.restore(restore.file, from: restore.source, as: version.number)
                compare(version)
            }
            return model.adopt(version)
        }
        let commit = history.commits[place]
        history.update(commit: commit.number) { $0.version = version.number }
        if let other = commit.version { fault("commit c\(commit.number) became v\(other) and v\(version.number)") }
        if let ended = commit.ended, let latest = latestBegan, ended < latest.at {
            fault("c\(latest.commit) began after c\(commit.number) had ended, and comes before it, which is v\(version.number)")
        }
        if commit.began > latestBegan?.at ?? .min { latestBegan = (commit.began, commit.number) }
        guard commit.seen != nil || model.knows(commit.base) else {
            if commit.base > model.last {
                fault("c\(commit.number) is v\(version.number), and began with v\(commit.base)")
            } else {
                unseen += 1
            }
            return model.adopt(version)
        }
        let base = commit.seen ?? model.files(at: commit.base)
        let (session, head) = (model.staged(commit.changes, on: base), model.now)
        var merge = PromisedMerge(base: base, session: session, head: head) { model.newIdentity() }
        if history.dropped.contains(commit.base) {
            for name in merge.leaveOutRestored(absentFrom: version.files) {
                guard case .published(_, let conflicts, _) = commit.outcome, conflicts.isEmpty else { continue }
                fault("c\(commit.number) could not bring f\(name) back, and did not say so")
            }
        }
        checkConflicts(commit, merge, base)
        model.set(merge.files, version.number)
        model.noteMoves(commit.changes, version.number)
        compare(version)
        // One mistake is told once.
        model.adopt(version)
    }

    private mutating func rolledBack(_ version: Version, to target: UInt64) {
        rollbacks[version.number] = target
        guard model.knows(target) else { return unseen += 1 }
        let wanted = model.files(at: target)
        model.goBack(to: target, as: version.number)
        for file in Set(wanted.names).union(version.files.keys).sorted() where wanted[file]?.value != version.files[file] {
            fault(
                "v\(version.number) goes back to v\(target), which has \(words(wanted[file]?.value)) as f\(file), and has \(words(version.files[file]))"
            )
        }
    }

    private mutating func stranger(_ version: UInt64, _ commit: Int, _ begun: Int) {
        fault(
            (0..<begun).contains(commit)
                ? "v\(version) names commit c\(commit), which had become another version, or was refused, before"
                : "v\(version) names commit c\(commit), which nobody began")
    }

    /// What others had done since its base and it undid is told, and nothing else; who was not to overwrite undid nothing.
    private mutating func checkConflicts(_ commit: CommitRecord, _ merge: PromisedMerge, _ base: VolumeFiles) {
        let (losses, head) = (merge.losses, model.now)
        func tell(_ loss: MergeLoss) -> String {
            let name = loss.names[0]
            return switch loss.kind {
            case .content: "overwrote f\(name), which had become \(WrittenValue.words(head[name]?.value)) after v\(commit.base)"
            case .missing: "changed f\(name), which was removed or renamed after v\(commit.base)"
            }
        }
        if commit.ifUnchanged, let loss = losses.first { fault("c\(commit.number) was to change nothing of others, and \(tell(loss))") }
        guard case .published(_, let conflicts, _) = commit.outcome else { return }
        for loss in losses {
            let told = conflicts.filter { conflict in loss.names.contains { Client.path($0) == conflict.path } }
            if told.isEmpty { fault("c\(commit.number) \(tell(loss)), and did not say so") }
            guard loss.kind == .content, !told.isEmpty else { continue }
            let content = head[loss.names[0]]?.value
            let isKept = told.contains { conflict in
                conflict.losing > 0 && loss.names.contains { model.value(of: $0, at: conflict.losing) == content }
            }
            if !isKept { fault("c\(commit.number) \(tell(loss)), and tells of no version that has it") }
        }
        let names = Set(base.names).union(head.names).union(merge.files.names).union(commit.writes.map(\.file)).sorted()
        // A commit that replaces every file that it saw gets a conflict if files that others have added remain.
        let isMixed =
            merge.session.names.allSatisfy { merge.session[$0]?.identity != base[$0]?.identity }
            && merge.files.names.count > merge.session.names.count
        for path in conflicts.map(\.path) where !isMixed || path != Client.path(0).parent {
            let isRight = names.contains { name in
                Client.path(name) == path && merge.mayTell(name) { model.isTouched($0, after: commit.base) }
            }
            if !isRight { fault("c\(commit.number) tells of a conflict about \(path.description), which not both have changed") }
        }
    }

    private mutating func compare(_ version: Version) {
        let files = Set(model.now.names).union(version.files.keys).sorted()
        for file in files where model.now[file]?.value != version.files[file] {
            let text =
                "v\(version.number) has \(words(version.files[file])) as f\(file), and the commits before it make it \(words(model.now[file]?.value))"
            fault(text, version.files[file] == .max ? .content : .volume)
        }
    }

    func words(_ value: UInt64?) -> String { WrittenValue.words(value) }

    // MARK: Forgetting

    func files(at version: UInt64) -> VolumeFiles { model.files(at: version) }

    mutating func forget(below version: UInt64) { model.forget(below: version) }
}
