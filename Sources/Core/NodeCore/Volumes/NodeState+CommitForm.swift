import Catalog
import FileAPI
import Namespace
import Primitives

extension NodeState {
    /// Commits in the newest form that the cluster can apply. If the volume refuses a content patch, the commit starts again,
    /// once, with whole content.
    mutating func commitInNewestForm(
        _ options: CommitOptions, _ session: SessionContext, _ operation: FileOperation, _ progress: inout RequestProgress,
        into effects: inout [Effect]
    ) throws(Interrupt) -> FileValue {
        var form: VolumeChanges.Form = supports(.incrementalCommits) ? .incremental : .original
        if options.ifUnchanged, supports(.conditionalRemovals) { form = .conditional }
        if supports(.mergedLinks) { form = options.ifUnchanged ? .conditionalKeepingLinks : .keepingLinks }
        if supports(.separateMerges), settings.mutant != .attributesMergedWithContent {
            form = options.ifUnchanged ? .conditionalSeparating : .separating
        }
        let sendsPatches = form.isIncremental && !progress.commitsWholeContent
        _ = updateVolume(session.id) {
            $0.commitForm = form
            $0.sendsPatches = sendsPatches
        }
        do throws(Interrupt) {
            return try volumeCommit(options, session, operation, &progress, into: &effects)
        } catch {
            guard sendsPatches, case .failure(let failure) = error, failure.code == .noData else { throw error }
        }
        progress.restartCommitWithWholeContent()
        return try commitInNewestForm(options, session, operation, &progress, into: &effects)
    }
}
