import APISchema
import Catalog
package import FileAPI
import FileServer
import Namespace
import NodeAPI
import NodeCore
package import Primitives
import Storage

extension LiveNode: VolumeUsageService {
    package func usage(of volume: FilesystemID) async -> VolumeUsage? {
        guard let state = await loop.read({ $0.namespace(of: volume) }) else { return nil }
        return await historyMeter.usage(of: volume, state)
    }

    package func estimate(_ rule: PruneRule, of volume: FilesystemID, at time: WallTime) async -> PruneEstimate? {
        guard let state = await loop.read({ $0.namespace(of: volume) }) else { return nil }
        return await historyMeter.estimate(rule, of: volume, state, at: time)
    }

    package func readCache(of group: GroupID) -> (bytes: UInt64, capacity: UInt64) {
        data.store.options.readCache.map { ($0.bytes(of: group), $0.capacity) } ?? (0, 0)
    }

    package func substitutes(for volume: FilesystemID) async -> [NodeID] { await loop.read { $0.substitutes(for: volume) } }

    package func filesystem(ofSession session: SessionID) async -> FilesystemID? {
        await loop.read { $0.catalogRecord(ofSession: session)?.id }
    }

    package func quota(of filesystem: FilesystemID) async -> Quota? {
        await loop.read { state in state.namespace(of: filesystem).map { Quota($0.settings) } }
    }

    package func writers(of filesystem: FilesystemID) async -> [InodeID] { await loop.read { $0.writers(of: filesystem) } }

    package func space(of filesystem: FilesystemID) async -> FilesystemSpace? {
        let (state, applied) = await loop.read { ($0.namespace(of: filesystem), $0.applied(of: filesystem)) }
        guard let state else { return nil }
        return await spaceMeter.space(of: filesystem, state, applied: applied)
    }

    func addingSizes(to groups: [GroupReport]) async -> [GroupReport] {
        await loop.read { state in
            var sized = groups
            for index in sized.indices {
                guard let id = sized[index].filesystem, let statistics = state.namespace(of: id)?.statistics else { continue }
                (sized[index].bytes, sized[index].files) = (statistics.allocated, statistics.files)
            }
            return sized
        }
    }

    /// Adds the command that frees or grants space to a full-disk or quota error.
    func addingRemedy(to failure: FileFailure, session: SessionID) async -> FileFailure {
        failure.code == .quotaExceeded
            ? await namingQuota(in: failure, session: session) : await namingHistory(in: failure, session: session)
    }

    /// The namespace's own message is part of the replicated state, so it is reworded here.
    private func namingQuota(in failure: FileFailure, session: SessionID) async -> FileFailure {
        guard let (limit, isOfFiles) = failure.exceededQuota, let record = await loop.read({ $0.catalogRecord(ofSession: session) }) else {
            return failure
        }
        let amount = isOfFiles ? "\(max(limit, 1) - 1) files and directories" : "\(limit) bytes"
        let environment = record.environment == EnvironmentName.main ? "" : " -e \(record.environment)"
        let command = "atoll \(record.kind.word) configure\(environment) \(record.label) --quota-\(isOfFiles ? "files N" : "bytes SIZE")"
        return FileFailure(
            .quotaExceeded, operation: failure.operation, object: failure.object, cause: "the quota of \(amount) would be exceeded",
            hint: "delete files, or raise the quota with `\(command)`")
    }

    /// Adds version history to a full-disk error if history is the cause. Only the session's own volume is named: the caller's token
    /// may not allow it to see others.
    private func namingHistory(in failure: FileFailure, session: SessionID) async -> FileFailure {
        guard failure.has(.diskFull) else { return failure }
        let survey = await historySurvey()
        guard survey.isSignificant else { return failure }
        let own: FilesystemRecord? = await loop.read { $0.catalogRecord(ofSession: session) }
        var holder = "volumes hold \(survey.historyBytes >> 20) MiB"
        var command = "`atoll volume prune NAME --keep N` (`atoll doctor` names the volumes)"
        if let own, own.id == survey.largest {
            let environment = own.environment == EnvironmentName.main ? "" : " -e \(own.environment.name)"
            holder = "this volume hold \(survey.largestBytes >> 20) MiB"
            command = "`atoll volume prune\(environment) \(own.label) --keep N`"
        }
        return FileFailure(
            .noSpace, operation: failure.operation, object: failure.object, cause: "\(failure.cause), and old versions of \(holder)",
            hint: "to free the space of this history, run \(command), then `atoll gc`", reason: .diskFull)
    }

    private func historySurvey() async -> HistoryMeter.Survey {
        if let recent = await historyMeter.recentSurvey(at: clock.now) { return recent }
        let replicas = await loop.read { $0.localNamespaces }
        return await historyMeter.survey(replicas, at: clock.now)
    }
}
