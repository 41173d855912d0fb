import Catalog
import Consensus
import FileAPI
import Membership
import Primitives

// Scheduling and running surveys, and reporting their results.
extension Surveyor {
    private static var corruptionLabel: String { "corrupt" }

    /// Changes whenever some node has found a corrupt chunk. That node does not know which file systems reference the chunk, so it gossips
    /// the time in its label `corrupt`, and every leader surveys again. A query for unreachable files, as an import makes, waits for that
    /// survey.
    func corruptionMark(_ node: NodeServices) -> UInt64 {
        node.swim.members.reduce(0) { sum, member in
            sum &+ (member.facts.labels.first { $0.key == Self.corruptionLabel }.flatMap { UInt64($0.value) } ?? 0)
        }
    }

    /// It changes `gossipLabels`.
    mutating func noteCorruption(_ node: NodeServices) { corruptionFoundAt = node.now }

    /// For this node's gossip.
    var gossipLabels: [MemberLabel] {
        corruptionFoundAt.map { [MemberLabel(Self.corruptionLabel, String($0.nanoseconds.magnitude))] } ?? []
    }

    /// The pause between two surveys is at least this many times as long as the first took.
    private static var surveyPauseFactor: Int { 100 }

    private static var shortestSurveyPause: Duration { .seconds(10) }

    /// For a file system that has all its copies and does not change.
    private static var longestSurveyPause: Duration { .seconds(3_600) }

    /// The last result, unless nodes or the plan have changed since.
    func contentFindings(of group: GroupID, _ node: NodeServices) -> ContentFindings? {
        findings[group].flatMap { $0.outlook == surveyOutlook(of: group, node) ? $0 : nil }
    }

    /// The file systems led here that lack copies, the most severe first.
    func contentAtRisk(_ node: NodeServices) -> [ContentHealth] {
        let absent = node.swim.absentMembers
        var found = findings.compactMap { group, found -> ContentHealth? in
            guard found.health.state != .redundant || !found.health.gaps.isEmpty, node.groups.leads(group) else {
                return nil
            }
            guard node.withRecord(of: group, { $0.isActive }) != false else { return nil }
            // An outdated report of missing content stays until the next survey, unless a node has returned.
            let isValid = found.outlook.absent.allSatisfy(absent.contains)
            return isValid ? found.health : nil
        }
        // A single replica needs no survey to be known.
        for group in node.groups.keys(where: { $0.isLeader && $0.configuration.members == [node.settings.id] }) {
            guard !findings.contains(group), let record = node.catalog.filesystem(of: group) else { continue }
            var health = ContentHealth(filesystem: record.id, subject: node.subject(of: record))
            health.soleHolders = [node.nodeName(node.settings.id)]
            found.append(health)
        }
        let ordered = ContentHealth.State.allCases.reversed().flatMap { state in found.filter { $0.state == state } }
        return Array(ordered.prefix(Outage.limit))
    }

    private func surveyOutlook(of group: GroupID, _ node: NodeServices) -> ContentSurvey.Outlook {
        ContentSurvey.Outlook(layout: node.layout(of: group), absent: node.swim.absentMembers)
    }

    mutating func requestSurvey(of group: GroupID, _ node: inout NodeServices) {
        guard node.groups.contains(group) else { return }
        requested[group] = true
        continueSurveys(&node)
    }

    /// The chunks of the versions up to `version` that no node has, and which therefore must not keep later versions from being complete.
    /// With `isOverdue` it requests the survey that finds them.
    mutating func lostChunks(of group: GroupID, through version: VersionID, isOverdue: Bool, _ node: inout NodeServices) -> Set<ChunkID> {
        let request = node.groups.with(group) { $0.lag.surveyRequest } ?? nil
        let found = contentFindings(of: group, node).flatMap { found in
            request.map { found.began >= $0.time && version <= $0.version } == true ? found : nil
        }
        let isPending = requested.contains(group) || running.contains(group)
        if isOverdue, !isPending, found.map({ $0.repeatAt <= node.now }) ?? true,
            node.swim.absentMembers.isEmpty
        {
            let time = node.now
            _ = node.groups.update(group) { $0.lag.surveyRequest = (time, $0.version ?? version) }
            requested[group] = true
        }
        return found?.health.state == .lost ? found?.lacking ?? [] : []
    }

    /// Runs every second.
    mutating func scheduleSurveys(_ node: inout NodeServices) {
        guard node.now.nanoseconds / 1_000_000_000 % 5 == 0 else { return }
        let mark = corruptionMark(node)
        due = node.groups.keys(where: { $0.isLeader && $0.filesystem != nil }).filter { group in
            guard let last = contentFindings(of: group, node) else { return true }
            guard last.repeatAt <= node.now else { return false }
            let isComplete = last.health.state == .redundant && last.health.gaps.isEmpty && last.corruptionMark == mark
            return !isComplete || last.began + Self.longestSurveyPause <= node.now || node.groups.with(group) { $0.applied } != last.applied
        }
        continueSurveys(&node)
    }

    /// Gives each survey one turn, and begins new ones.
    mutating func continueSurveys(_ node: inout NodeServices) {
        for group in running.keys(where: { !$0.isAsking }) { advanceSurvey(of: group, &node) }
        var begun = 0
        while begun < 64, let group = takeNext() {
            begun += 1
            beginSurvey(of: group, suspects: nil, node)
            advanceSurvey(of: group, &node)
        }
        if begun == 64 || running.contains(where: { !$0.value.isAsking }) { node.armMaintenanceTimer() }
    }

    private mutating func beginSurvey(of group: GroupID, suspects: Set<ChunkID>?, _ node: NodeServices) {
        // A replica that has applied nothing would find nothing missing.
        guard
            let (state, applied) = node.groups.with(group, { hosted in hosted.machine.files.map { ($0.namespace, hosted.applied) } })
                ?? nil,
            applied > 0
        else { return }
        let (number, outlook) = (makeNumber(), surveyOutlook(of: group, node))
        var survey = ContentSurvey(number: number, state, applied: applied, outlook, suspects: suspects, now: node.now)
        survey.corruptionMark = corruptionMark(node)
        running[group] = survey
    }

    private mutating func advanceSurvey(of group: GroupID, _ node: inout NodeServices) {
        guard var survey = running.remove(group) else { return }
        guard survey.outlook == surveyOutlook(of: group, node) else { return beginSurvey(of: group, suspects: nil, node) }
        let chunks = survey.nextPortion()
        if chunks.isEmpty, survey.isScanned {
            if survey.needsSecondPass { return beginSurvey(of: group, suspects: survey.lacking, node) }
            if let files = survey.countFiles() { return endSurvey(survey, of: group, files: files, &node) }
        }
        running[group] = survey
        guard !chunks.isEmpty else { return }
        if node.startTask(.survey(group, number: survey.number, chunks), within: .seconds(60)) != nil {
            endSurveyPortion(of: group, number: survey.number, nil, &node)
        }
    }

    /// Without a tally the survey begins again.
    mutating func endSurveyPortion(of group: GroupID, number: UInt64, _ tally: ContentSurvey.Tally?, _ node: inout NodeServices) {
        guard running.with(group, { $0.number }) == number else { return }
        if let tally { _ = running.update(group) { $0.add(tally) } } else { beginSurvey(of: group, suspects: nil, node) }
        node.armMaintenanceTimer()
    }

    private mutating func endSurvey(_ survey: ContentSurvey, of group: GroupID, files: Int, _ node: inout NodeServices) {
        guard let record = node.catalog.filesystem(of: group) else { return }
        func names(_ nodes: Set<NodeID>) -> [String] { nodes.sorted().map { node.nodeName($0) } }
        var health = ContentHealth(filesystem: record.id, subject: node.subject(of: record))
        (health.unreachableChunks, health.unreachableFiles) = (UInt64(survey.lacking.count) + survey.unlisted, UInt64(files))
        // Names and small files are in the replicas.
        let onlyReplica = node.groups.with(group) { $0.configuration.members } == [node.settings.id] ? [node.settings.id] : []
        (health.silentNodes, health.soleHolders) = (names(survey.totals.silent), names(survey.totals.soleHolders.union(onlyReplica)))
        health.gaps = survey.totals.gaps.map { ContentHealth.Gap(region: $0.key, bytes: $0.value) }
        let earlier = findings[group]?.health
        if health.state == .lost, earlier?.state != .lost || health.unreachableChunks > earlier?.unreachableChunks ?? 0 {
            node.emit(.publish(.contentLost(record.id, name: record.label, chunks: Int(health.unreachableChunks), files: files)))
        }
        let pause = min(max((node.now - survey.began) * Self.surveyPauseFactor, Self.shortestSurveyPause), Self.longestSurveyPause)
        findings[group] = ContentFindings(
            health: health, lacking: survey.lacking, began: survey.began, corruptionMark: survey.corruptionMark, outlook: survey.outlook,
            applied: survey.applied, repeatAt: node.now + pause)
    }
}
