import Catalog
import FileAPI
import Namespace
import NodeCore
import Primitives

/// Runs scenarios. Each run has four phases: the cluster comes up; load and faults; the faults end
/// and clients finish; what was promised is verified in every region. The checkers speak last.
package enum Simulation {
    /// `onProgress` is asked every simulated second and may end the run by returning false; `sink` gets
    /// the event log; `storage` makes the disks of worlds whose scenario asks for the storage's own code. The result is a
    /// function of scenario, seed and mutant.
    package static func run(
        _ scenario: Scenario, seed: UInt64, mutant: Mutant? = nil, storage: WorldStorageMaker? = nil, keepsTimeline: Bool = false,
        sink: ((String) -> Void)? = nil, onProgress: (RunProgress) -> Bool = { _ in true }
    ) -> RunResult {
        if scenario.gossipOnly {
            return GossipRun.run(scenario, seed: seed, keepsTimeline: keepsTimeline, sink: sink, onProgress: onProgress)
        }
        var run = ClusterRun(scenario, seed: seed, mutant: mutant, storage: storage, keepsTimeline: keepsTimeline, sink: sink)
        return withoutActuallyEscaping(onProgress) { onProgress in
            run.onProgress = onProgress
            defer { run.onProgress = { _ in true } }
            return run.run()
        }
    }
}

/// A run of whole nodes.
struct ClusterRun {
    let scenario: Scenario
    let seed: UInt64
    var sim: Simulator
    var onProgress: (RunProgress) -> Bool = { _ in true }
    private var phase = "start"
    private var wasStopped = false
    private var lastProgress: Int64 = 0
    private var recovery: Duration?

    init(
        _ scenario: Scenario, seed: UInt64, mutant: Mutant?, storage: WorldStorageMaker?, keepsTimeline: Bool = false,
        sink: ((String) -> Void)?
    ) {
        self.scenario = scenario
        self.seed = seed
        sim = Simulator(World(scenario.options, seed: seed, mutant: mutant, storage: storage, sink: sink))
        sim.world.callsExpireOnTime = scenario.options.driftPPM <= 1_000 && !scenario.faults.contains { $0.fault.defeatsExpiry }
        sim.world.residency = scenario.regions.map {
            let scope = RegionScope(stored: $0.stored, onDemand: $0.onDemand)
            return Residency(place: $0.filesystem, replicasPerRegion: $0.replicasPerRegion, firstScope: scope, scopes: [scope])
        }
        // What is expected of gaps is read from it.
        if keepsTimeline || !scenario.expectations.gaps.isEmpty { sim.world.timeline = RunTimeline(scenario.options) }
        if scenario.expectations.gaps.contains(where: \.isOfWrites) { sim.world.writeTimeline = RunTimeline(scenario.options) }
    }

    mutating func run() -> RunResult {
        if begin() {
            load()
            heal()
            completeMove()
            surveyContent()
            verify()
        }
        if wasStopped {
            sim.historyChecker.checkSoFar(sim.clientPool, sim.nfsClients, &sim.world)
        } else {
            sim.clientPool.abandonLeftOut(&sim.world)
            sim.checkAtEnd()
            checkExpectations()
        }
        for group in [sim.world.statistics.operations, sim.world.statistics.commits, UInt64(sim.world.violations.count)] {
            sim.world.trace.fold(group)
        }
        for host in sim.world.hosts { if let storage = host.disk.storage { sim.world.trace.fold(storage.calls) } }
        sim.world.closeTimeline()
        var result = RunResult(
            scenario: scenario.name, seed: seed, traceHash: sim.world.trace.hash, simulated: .nanoseconds(sim.world.now),
            violations: sim.world.violations, statistics: sim.world.statistics, recovery: recovery,
            stop: wasStopped ? RunStop(at: .nanoseconds(sim.world.now), phase: phase) : nil, timeline: sim.world.timeline)
        for host in sim.world.hosts where host.isUp { sim.effectHash?.add(replicasOf: host.state) }
        (result.measures, result.effectHash) = (sim.world.measures, sim.effectHash?.value)
        return result
    }

    /// Runs a phase; true where its condition came to hold.
    private mutating func run(_ name: String, for span: Duration, until isDone: (inout Simulator) -> Bool = { _ in false }) -> Bool {
        guard !wasStopped else { return false }
        phase = name
        sim.world.timeline?.mark(phase: name, at: sim.world.now)
        sim.world.trace.line(sim.world.now, "phase \(name)")
        let end = sim.world.now + span.inNanoseconds
        var stopped = false
        var last = lastProgress
        let (onProgress, usedCount) = (onProgress, scenario.filesystems.count)
        let isMet = sim.run(until: end) { sim in
            if sim.world.now - last >= 1_000_000_000 {
                last = sim.world.now
                sim.historyChecker.checkHistories(sim.clientPool, sim.nfsClients, &sim.world)
                // A plan counts while its successor is being reached, even if nothing was acknowledged under it.
                for place in sim.world.filesystems.indices.prefix(usedCount) { sim.world.notePlan(of: place) }
                let progress = RunProgress(
                    phase: name, simulated: .nanoseconds(sim.world.now), events: sim.world.statistics.events,
                    checks: sim.world.statistics.checks.checked)
                if !onProgress(progress) { stopped = true }
            }
            if sim.raftChecker.mustStopAtDivergence(sim.world) { stopped = true }
            return stopped || isDone(&sim)
        }
        lastProgress = last
        if stopped { wasStopped = true }
        return isMet && !stopped
    }

    /// A run that was stopped early cannot be expected to make progress.
    private mutating func violateLiveness(_ text: String) { if !wasStopped { sim.world.violate(.liveness, text) } }

    // MARK: Phases

    /// The machines start, the catalog gets its leader, the file systems are made.
    private mutating func begin() -> Bool {
        let founders = sim.world.hosts.indices.filter { !scenario.options.late.contains($0) }
        for node in founders { sim.world.after(Int64(sim.world.chance.below(50)) * 1_000_000, .fault(.restart(node))) }
        for filesystem in scenario.filesystems {
            sim.world.filesystems.append(FilesystemInWorld(name: filesystem.name, kind: filesystem.kind, home: filesystem.home))
        }
        for number in 0..<scenario.idleVolumes {
            let home = scenario.options.machines[number % scenario.options.machines.count].region
            sim.world.filesystems.append(FilesystemInWorld(name: "idle-\(number)", kind: .volume, home: home))
        }
        let isUp = run("start", for: .seconds(60)) { sim in
            founders.allSatisfy { sim.world.hosts[$0].isUp && sim.world.hosts[$0].state.catalog.nodes.count == founders.count }
        }
        guard isUp else {
            violateLiveness("the cluster did not come up within a minute")
            return false
        }
        for place in sim.world.filesystems.indices { sim.world.create(place, at: founders[place % founders.count]) }
        let isMade = run("create", for: .seconds(60 + Int64(scenario.idleVolumes) / 10)) { sim in
            sim.world.filesystems.allSatisfy { $0.id != nil } && sim.world.isSettled
        }
        sim.world.statistics.checks.count(.liveness, UInt64(founders.count + sim.world.filesystems.count))
        if !isMade { violateLiveness("the file systems were not made within a minute") }
        return isMade
    }

    private mutating func load() {
        (sim.world.statistics.faults, sim.world.statistics.restarts) = (0, 0)
        for plan in scenario.clients { sim.clientPool.addClients(plan, &sim.world) }
        for plan in scenario.mounts { sim.mountPool.addMounts(plan, &sim.world) }
        if !scenario.nfsClients.isEmpty {
            sim.nfsClients.addNFSClients(scenario.nfsClients, &sim.world)
            sim.startNFSServers()
        }
        if let place = scenario.cutoverSource { sim.rehearsal = CutoverRehearsal.begin(of: place, &sim.world) }
        for fault in scenario.faults { sim.world.after(fault.at.inNanoseconds, .fault(fault.fault)) }
        if scenario.hasOperator {
            let lastLoss = scenario.faults.filter { $0.fault.lostDisk != nil }.map(\.at).max()
            sim.world.operations = Operations(lastLoss: sim.world.now + (lastLoss?.inNanoseconds ?? 0), losesDisks: lastLoss != nil)
            sim.world.after(0, .operate)
        }
        // A new file system's leadership first moves to its home region.
        if scenario.expectations.isSteady { _ = run("load", for: .seconds(10)) }
        let before = sim.world.hosts.map { scenario.expectations.isSteady ? $0.state.timeline : [] }
        _ = run("load", for: scenario.duration)
        guard scenario.expectations.isSteady else { return }
        let changes = zip(sim.world.hosts, before).flatMap { host, known in host.state.timeline.filter { !known.contains($0) } }
        if let first = changes.first { sim.world.violate(.expectation, "under load alone: \(first.message)") }
    }

    private mutating func heal() {
        guard !wasStopped else { return }
        var began = sim.world.now
        if let minority = scenario.minority { sim.leaveOut(minority) }
        sim.apply(.healAll)
        if scenario.hasOperator {
            finishOperations()
            began = sim.world.now
        }
        if let isReachable = scenario.cutoverSource.map({ isPresent($0) }) { sim.rehearsal?.end(isReachable: isReachable, &sim.world) }
        let limit = scenario.expectations.recoveryMax
        let areDone = run("heal", for: limit) { sim in
            sim.clientPool.clients.allSatisfy { sim.world.isDone($0) } && sim.nfsClients.clients.allSatisfy { sim.world.isDone($0) }
                && sim.mountPool.mounts.allSatisfy(\.client.isDone) && sim.rehearsal?.isDone != false
        }
        sim.world.statistics.checks.count(.liveness, UInt64(sim.clientPool.clients.count + sim.nfsClients.clients.count))
        let after = "\(limit) after the faults"
        if sim.rehearsal?.isDone == false { violateLiveness("a cutover is not reverted \(after)") }
        if !areDone, sim.world.violations.isEmpty, let index = sim.mountPool.mounts.firstIndex(where: { !$0.client.isDone }) {
            violateLiveness("mount \(index) is not done \(after)")
        }
        if !areDone, let client = sim.nfsClients.clients.first(where: { !sim.world.isDone($0) }) {
            let call = client.request.map { "\($0.call)" } ?? "nothing"
            violateLiveness("\(client.name) at n\(client.node + 1) is not done \(after): it waits for \(call)")
        }
        if !areDone, let client = sim.clientPool.clients.first(where: { !sim.world.isDone($0) }) {
            violateLiveness("client \(client.index) at n\(client.node + 1) is not done \(after): \(client.lastFailure)")
        }
        if converge(within: limit - .nanoseconds(sim.world.now - began)) { recovery = .nanoseconds(sim.world.now - began) }
    }

    private mutating func finishOperations() {
        sim.world.operations?.waitsFor = "its next look"
        let isDone = run("operate", for: .seconds(600)) { $0.world.operations?.waitsFor == nil }
        sim.world.statistics.checks.count(.liveness)
        if !isDone {
            violateLiveness("ten minutes after the faults, the operator waits for \(sim.world.operations?.waitsFor ?? "nothing")")
        }
    }

    /// Every leader must know which content is unreachable.
    private mutating func surveyContent() {
        guard !wasStopped else { return }
        sim.world.scrub()
        var scrubbed = Set(sim.world.hosts.filter(\.isUp).map(\.index))
        for place in scenario.filesystems.indices where isPresent(place) {
            var (since, version) = (sim.world.now, sim.world.newestReplica(of: place)?.namespace.version)
            var found = sim.world.survey(place, since: since)
            for _ in 0..<120 where found == nil && !wasStopped {
                _ = run("survey", for: .milliseconds(500))
                // A node that was restarting has missed the scrub, and still counts its corrupt chunks as copies.
                let running = Set(sim.world.hosts.filter(\.isUp).map(\.index))
                if !running.isSubset(of: scrubbed) {
                    sim.world.scrub()
                    (scrubbed, since) = (scrubbed.union(running), sim.world.now)
                }
                // A commit whose client has given up may still be applied. A survey that began before it cannot count its chunks.
                let newest = sim.world.newestReplica(of: place)?.namespace.version
                if newest != version { (since, version) = (sim.world.now, newest) }
                found = sim.world.survey(place, since: since)
            }
            guard !wasStopped else { return }
            if let found {
                sim.world.check(found, of: place)
            } else {
                violateLiveness("\(sim.world.filesystems[place].name) is not surveyed")
            }
        }
    }

    private func isPresent(_ place: Int) -> Bool { !isAway(scenario.filesystems[place]) && !sim.world.filesystems[place].isGone }

    private mutating func converge(within limit: Duration) -> Bool {
        let doAgree = run("converge", for: limit) { sim in sim.world.disagreement() == nil && sim.world.missingMembers() == nil }
        if !wasStopped { sim.world.statistics.checks.count(.convergence, sim.world.comparedAtEnd) }
        if !doAgree, !wasStopped {
            sim.world.violate(.convergence, sim.world.disagreement() ?? sim.world.missingMembers() ?? "not converged")
        }
        return doAgree
    }

    /// Waits until a volume with regions is in its last ones only.
    private mutating func completeMove() {
        guard sim.world.residency != nil else { return }
        sim.world.scrub()
        for _ in 0..<300 where !wasStopped {
            guard sim.world.unfinishedMove() != nil else { break }
            _ = run("move", for: .seconds(2))
        }
        if !wasStopped, let problem = sim.world.unfinishedMove() { violateLiveness("ten minutes after the faults, \(problem)") }
        if let scope = sim.world.residentRecord?.policy.scope { sim.world.residency?.scopes = [scope] }
    }

    /// A client in every region reads everything, and changes something; another one reads a volume as it was at an older version.
    private mutating func verify() {
        guard !wasStopped else { return }
        let first = sim.clientPool.clients.count
        // Mounts check their own files, and the histories know nothing of them.
        let present = scenario.filesystems.indices.filter { place in
            isPresent(place) && !scenario.mounts.contains { $0.filesystem == place }
        }
        sim.world.resumeHistories()
        for place in present + sim.world.filesystems.indices.filter({ sim.world.filesystems[$0].isWhole }) {
            let used = sim.world.filesystems[place].origin ?? place
            let files = scenario.clients.filter { $0.filesystem == used }.map(\.files).max() ?? 0
            // A region whose only machine has lost its disk is gone.
            let regions = scenario.options.machines.map(\.region).filter { region in
                sim.world.hosts.contains { $0.region == region && $0.isUp && !$0.isLeftOut }
                    && (sim.world.residency?.place != place || sim.world.residency?.allows(region) == true)
            }
            let locks = scenario.clients.contains { $0.filesystem == place && $0.lockPercent > 0 }
            for region in regions { sim.clientPool.addVerifier(place, files, region, locks: locks, &sim.world) }
            guard files > 0 else { continue }
            for (region, version) in zip(regions, sim.world.olderVersions(of: place, regions.count)) {
                sim.clientPool.addVerifier(place, files, region, at: version, &sim.world)
            }
            for (region, version) in zip(regions, sim.clientPool.keptSnapshots(of: place, &sim.world)) {
                sim.clientPool.addVerifier(place, files, region, at: version, &sim.world)
            }
        }
        let limit = scenario.expectations.recoveryMax
        let areDone = run("verify", for: limit) { sim in sim.clientPool.clients[first...].allSatisfy(\.isDone) }
        sim.world.statistics.checks.count(.liveness, UInt64(sim.clientPool.clients.count - first))
        if !areDone, let client = sim.clientPool.clients[first...].first(where: { !$0.isDone }) {
            let name = sim.world.filesystems[client.plan.filesystem].name + (client.pinned.map { " v\($0)" } ?? "")
            let job = client.job.map { "\($0.kind)" } ?? "open"
            violateLiveness("after healing \(name) cannot be used at n\(client.node + 1): \(job): \(client.lastFailure)")
        }
        if !wasStopped { _ = converge(within: limit) }
    }

    /// All of it is where nothing is healed.
    private func isAway(_ filesystem: Scenario.Filesystem) -> Bool {
        guard let minority = scenario.minority else { return false }
        return DiskLosses(scenario).isAway(filesystem, minority.machines)
    }

    private mutating func checkGaps(_ gaps: [Scenario.Expectations.Gap]) {
        for gap in gaps {
            let (timeline, work) = gap.isOfWrites ? (sim.world.writeTimeline, "nfs write") : (sim.world.timeline, gap.work.rawValue)
            for region in gap.regions {
                guard let series = timeline?.series.first(where: { $0.kind == gap.work && $0.region == region }) else {
                    sim.world.violate(.expectation, "nobody in \(region) tried any \(work) (gaps)")
                    continue
                }
                let longest = Duration.nanoseconds(series.longestGapSoFar)
                guard longest > gap.longest else { continue }
                sim.world.violate(.expectation, "for \(longest) no \(work) succeeded in \(region); expected at most \(gap.longest) (gaps)")
            }
        }
    }

    private mutating func checkExpectations() {
        let expected = scenario.expectations
        sim.world.statistics.checks.count(.expectation, UInt64(expected.count))
        let found = sim.world.statistics
        func expect(_ holds: Bool, _ text: String) { if !holds { sim.world.violate(.expectation, text) } }
        expect(
            found.checks.undecided <= expected.undecidedMax,
            "undecided: \(found.checks.undecidedWords); expected at most \(expected.undecidedMax) (undecided_max)")
        checkGaps(expected.gaps)
        expect(found.operations >= expected.operationsMin, "\(found.operations) operations; expected at least \(expected.operationsMin)")
        expect(found.commits >= expected.commitsMin, "\(found.commits) commits; expected at least \(expected.commitsMin)")
        for (count, percent, place) in [
            (found.commitsAtLeader, expected.commitsAtLeaderPercent, "the leader's region"),
            (found.commitsAmongVoters, expected.commitsAmongVotersPercent, "regions that vote"),
        ] { expect(count * 100 >= found.commits * percent, "\(count) of \(found.commits) commits in \(place); expected \(percent) %") }
    }
}
