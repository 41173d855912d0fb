import Catalog
import Consensus
package import FileAPI
import Membership
import Namespace
package import Primitives

// When the content of a file system is surveyed, and what becomes of the result. Leaders survey by themselves, other replicas on request.

extension NodeState {
    /// The pause between two surveys is at least this many times as long as the first took.
    private static var surveyPauseFactor: Int { 100 }
    private static var shortestSurveyPause: Duration { .seconds(10) }
    /// For a file system that has all its copies and does not change.
    private static var longestSurveyPause: Duration { .seconds(3_600) }

    /// The last result, unless nodes or the plan have changed since.
    package func contentFindings(of group: GroupID) -> ContentFindings? {
        rebalancer.surveys.findings[group].flatMap { $0.outlook == surveyOutlook(of: group) ? $0 : nil }
    }

    /// The file systems led here that lack copies, the most severe first.
    package var contentAtRisk: [ContentHealth] {
        let absent = swim.absentMembers
        var found = rebalancer.surveys.findings.compactMap { group, found -> ContentHealth? in
            guard found.health.state != .redundant || !found.health.gaps.isEmpty, groups.with(group, { $0.isLeader }) == true else {
                return nil
            }
            guard withRecord(of: group, { $0.isActive }) != false else { return nil }
            // An outdated report of missing content stays until the next survey, unless a node has returned.
            let isValid = found.outlook.absent.allSatisfy(absent.contains)
            return isValid ? found.health : nil
        }
        // A single replica needs no survey to be known.
        for group in groups.keys(where: { $0.isLeader && $0.configuration.members == [settings.id] }) {
            guard !rebalancer.surveys.findings.contains(group), let record = catalog.filesystem(of: group) else { continue }
            var health = ContentHealth(filesystem: record.id, subject: subject(of: record))
            health.soleHolders = [nodeName(settings.id)]
            found.append(health)
        }
        let ordered = ContentHealth.State.allCases.reversed().flatMap { state in found.filter { $0.state == state } }
        return Array(ordered.prefix(Outage.limit))
    }

    private func surveyOutlook(of group: GroupID) -> ContentSurvey.Outlook {
        ContentSurvey.Outlook(layout: layout(of: group), absent: swim.absentMembers)
    }

    mutating func requestSurvey(of group: GroupID, into effects: inout [Effect]) {
        guard supports(.contentSurveys), groups.contains(group) else { return }
        rebalancer.surveys.requested[group] = true
        continueSurveys(into: &effects)
    }

    /// The chunks of the versions up to `version` that no node has, and which therefore must not keep later versions from being complete.
    /// With `isOverdue` it requests the survey that finds them.
    mutating func lostChunks(of group: GroupID, through version: VersionID, isOverdue: Bool) -> Set<ChunkID> {
        let request = groups.with(group) { $0.lag.surveyRequest } ?? nil
        let found = contentFindings(of: group).flatMap { found in
            request.map { found.began >= $0.time && version <= $0.version } == true ? found : nil
        }
        let isPending = rebalancer.surveys.requested.contains(group) || rebalancer.surveys.running.contains(group)
        if isOverdue, !isPending, found.map({ $0.repeatAt <= now }) ?? true, supports(.contentSurveys), swim.absentMembers.isEmpty {
            let time = now
            _ = groups.update(group) { $0.lag.surveyRequest = (time, $0.version ?? version) }
            rebalancer.surveys.requested[group] = true
        }
        return found?.health.state == .lost ? found?.lacking ?? [] : []
    }

    /// Runs every second.
    mutating func scheduleSurveys(into effects: inout [Effect]) {
        guard now.nanoseconds / 1_000_000_000 % 5 == 0, supports(.contentSurveys) else { return }
        let mark = corruptionMark
        rebalancer.surveys.due = groups.keys(where: { $0.isLeader && $0.filesystem != nil }).filter { group in
            guard let last = contentFindings(of: group) else { return true }
            guard last.repeatAt <= now else { return false }
            let isComplete = last.health.state == .redundant && last.health.gaps.isEmpty && last.corruptionMark == mark
            return !isComplete || last.began + Self.longestSurveyPause <= now || groups.with(group) { $0.applied } != last.applied
        }
        continueSurveys(into: &effects)
    }

    /// Gives each survey one turn, and begins new ones.
    mutating func continueSurveys(into effects: inout [Effect]) {
        for group in rebalancer.surveys.running.keys(where: { !$0.isAsking }) { advanceSurvey(of: group, into: &effects) }
        var begun = 0
        while begun < 64, let group = rebalancer.surveys.takeNext() {
            begun += 1
            beginSurvey(of: group, suspects: nil)
            advanceSurvey(of: group, into: &effects)
        }
        if begun == 64 || rebalancer.surveys.running.contains(where: { !$0.value.isAsking }) { upkeep.armTimer(now: now, into: &effects) }
    }

    private mutating func beginSurvey(of group: GroupID, suspects: Set<ChunkID>?) {
        // A replica that has applied nothing would find nothing missing.
        guard let (state, applied) = groups.with(group, { hosted in hosted.machine.files.map { ($0.namespace, hosted.applied) } }) ?? nil,
            applied > 0
        else { return }
        let (number, outlook) = (rebalancer.surveys.makeNumber(), surveyOutlook(of: group))
        var survey = ContentSurvey(number: number, state, applied: applied, outlook, suspects: suspects, now: now)
        survey.corruptionMark = corruptionMark
        rebalancer.surveys.running[group] = survey
    }

    private mutating func advanceSurvey(of group: GroupID, into effects: inout [Effect]) {
        guard var survey = rebalancer.surveys.running.remove(group) else { return }
        guard survey.outlook == surveyOutlook(of: group) else { return beginSurvey(of: group, suspects: nil) }
        let chunks = survey.nextPortion()
        if chunks.isEmpty, survey.isScanned {
            if survey.needsSecondPass { return beginSurvey(of: group, suspects: survey.lacking) }
            if let files = survey.countFiles() { return endSurvey(survey, of: group, files: files, into: &effects) }
        }
        rebalancer.surveys.running[group] = survey
        guard !chunks.isEmpty else { return }
        begin(.background(.survey(group, number: survey.number, chunks)), deadline: now + .seconds(60), into: &effects)
    }

    /// Without a tally the survey begins again.
    mutating func endSurveyPortion(of group: GroupID, number: UInt64, _ tally: ContentSurvey.Tally?, into effects: inout [Effect]) {
        guard rebalancer.surveys.running.with(group, { $0.number }) == number else { return }
        if let tally { _ = rebalancer.surveys.running.update(group) { $0.add(tally) } } else { beginSurvey(of: group, suspects: nil) }
        upkeep.armTimer(now: now, into: &effects)
    }

    private mutating func endSurvey(_ survey: ContentSurvey, of group: GroupID, files: Int, into effects: inout [Effect]) {
        guard let record = catalog.filesystem(of: group) else { return }
        func names(_ nodes: Set<NodeID>) -> [String] { nodes.sorted().map { nodeName($0) } }
        var health = ContentHealth(filesystem: record.id, subject: subject(of: record))
        (health.unreachableChunks, health.unreachableFiles) = (UInt64(survey.lacking.count) + survey.unlisted, UInt64(files))
        // Names and small files are in the replicas.
        let onlyReplica = groups.with(group) { $0.configuration.members } == [settings.id] ? [settings.id] : []
        (health.silentNodes, health.soleHolders) = (names(survey.totals.silent), names(survey.totals.soleHolders.union(onlyReplica)))
        health.gaps = survey.totals.gaps.map { ContentHealth.Gap(region: $0.key, bytes: $0.value) }
        let earlier = rebalancer.surveys.findings[group]?.health
        if health.state == .lost, earlier?.state != .lost || health.unreachableChunks > earlier?.unreachableChunks ?? 0 {
            effects.append(.publish(.contentLost(record.id, name: record.label, chunks: Int(health.unreachableChunks), files: files)))
        }
        let pause = min(max((now - survey.began) * Self.surveyPauseFactor, Self.shortestSurveyPause), Self.longestSurveyPause)
        rebalancer.surveys.findings[group] = ContentFindings(
            health: health, lacking: survey.lacking, began: survey.began, corruptionMark: survey.corruptionMark, outlook: survey.outlook,
            applied: survey.applied, repeatAt: now + pause)
    }
}
