import Comparison
import FileAPI
import NodeCore
import Primitives
import SettingsFiles
import TestSupport
import Testing
import Workloads

@testable import Simulation

/// Hosts that stop with staged changes, are replaced from another region, and commit later, while nodes crash, pause and are cut off.
@Suite struct ReturningHostTests {
    @Test(arguments: 1...UInt64(Tier.count("ATOLL_HOST_SEEDS", quick: 3, long: 100))) func oldWorkNeverReplacesNewerWork(seed: UInt64)
        throws
    {
        var hosts = try ReturningHosts(seed: seed, mutant: nil)
        #expect(try hosts.violations() == [])
    }

    @Test(arguments: [
        (NodeMutant.recoveryUnchecked, ReturningHosts.Course.recovered), (.formerWriterAdmitted, .fenced),
        (.attributesMergedWithContent, .tidied),
    ])
    func theCheckerCatches(mutant: NodeMutant, course: ReturningHosts.Course) throws {
        var hosts = try ReturningHosts(seed: 1, mutant: mutant)
        #expect(try hosts.violations().contains(course))
    }
}

struct ReturningHosts {
    enum Course: CaseIterable {
        /// The first host has died, and its changes are committed as a recovery.
        case recovered
        /// The same, but its successor has written in another directory.
        case bypassed
        /// The first host was the exclusive writer, and has been taken over.
        case fenced
        /// The first host has only changed the mode of the file that its successor has replaced.
        case tidied
    }

    private struct Host {
        let region: RegionID
        let session: SessionID
    }

    private var run: WorkloadRun
    private var random: SeededGenerator
    private let regions: [RegionID]
    private let volume: FilesystemID

    init(seed: UInt64, mutant: NodeMutant?) throws {
        let map = try SettingsLibrary.map("toy")
        regions = map.regions.prefix(3).map(\.id)
        let world = WorldOptions(map: map, machines: regions.map { WorldOptions.Machines(region: $0, count: 1) })
        (run, random) = (WorkloadRun(WorkloadRun.Options(world: world, seed: seed, costs: .none)), SeededGenerator(seed: seed))
        run.sim.world.nodeMutant = mutant
        try run.start()
        volume = try run.create("hosts", .volume, home: regions[0])
    }

    mutating func violations() throws -> [Course] {
        var found: [Course] = []
        for course in Course.allCases where try !holds(course) { found.append(course) }
        return found
    }

    private mutating func holds(_ course: Course) throws -> Bool {
        let place = random.below(3)
        let (home, away) = (regions[place], regions[(place + 1) % 3])
        let (data, log, other) = ("\(course)/data", "\(course)/log", "\(course)-other/data")
        let first = try host(in: home, claim: course == .fenced ? try changeWriter(nil, in: home) : 0)
        for path in [data, log, other] { try put([1], as: path, by: first) }
        try commit(first, recovered: false)
        if course == .tidied {
            try ask(first, .setAttributes(path: FilePath(data)!, changes: AttributeChanges(mode: 0o600)))
        } else {
            try put([2], as: log, by: first)
        }

        // The first host's node keeps its session, so it is only paused or cut off. The third node may crash.
        let (others, third) = ([(place + 1) % 3, (place + 2) % 3], (place + 2) % 3)
        let faults: [[Fault]] = [
            [.cut(from: [place], to: others), .cut(from: others, to: [place])], [.pause(place, nanoseconds: 8_000_000_000)],
            [.crash(third, isSudden: true)], [.stallDisk(third, nanoseconds: 5_000_000_000)],
        ]
        for fault in faults[random.below(faults.count)] { run.sim.world.after(0, .fault(fault)) }
        run.pass(.milliseconds(random.below(3_000)))
        let claim = course == .fenced ? try changeWriter(nil, in: away) : 0
        let second = try host(in: away, claim: claim)
        if course == .tidied { try ask(second, .remove(path: FilePath(data)!, recursive: false)) }
        try put([3], as: course == .bypassed ? other : data, by: second)
        try commit(second, recovered: false)
        run.sim.world.after(Int64(random.below(5_000)) * 1_000_000, .fault(.healAll))
        try commit(first, recovered: course == .recovered || course == .bypassed)
        run.pass(.seconds(15))
        if claim != 0 { try changeWriter(claim, in: away) }

        let reader = try host(in: regions[third], claim: 0)
        let current = try [data, log, other].map { try content(of: $0, by: reader) }
        guard case .conflicts(let conflicts) = try ask(reader, .conflicts(limit: 100)).0 else { return false }
        let setAside = conflicts.filter { $0.isSetAside && $0.path == FilePath("\(course)") }
        switch course {
        case .bypassed: return current == [[1], [2], [3]] && setAside.isEmpty
        case .tidied: return current == [[3], [1], [1]]
        case .recovered, .fenced:
            guard current == [[3], [1], [1]], setAside.count == 1 else { return false }
            let session = try run.openSession(volume, in: away, SessionOptions(readOnly: true, version: setAside[0].losingVersion))
            return try [data, log].map { try content(of: $0, by: Host(region: away, session: session)) } == [[1], [2]]
        }
    }

    @discardableResult
    private mutating func ask(_ host: Host, _ operation: FileOperation, _ content: [UInt8]? = nil) throws -> (FileValue, [UInt8]) {
        try run.perform(operation, session: host.session, in: host.region, content: content)
    }

    private mutating func host(in region: RegionID, claim: UInt64) throws -> Host {
        var options = SessionOptions()
        (options.keepsSnapshot, options.claim) = (true, claim)
        let host = Host(region: region, session: try run.openSession(volume, in: region, options))
        try ask(host, .reload(.latest, discard: false))
        return host
    }

    /// Takes the volume over and returns the claim, or releases one.
    @discardableResult
    private mutating func changeWriter(_ released: UInt64?, in region: RegionID) throws -> UInt64 {
        let change: WriterChange = released.map { .release(claim: $0) } ?? .claim(nonce: random.next(), name: "host", takeOver: true)
        guard case .session(let status) = try ask(try host(in: region, claim: 0), .resume(.changeWriter(change))).0 else { return 0 }
        return status.writer?.claim ?? 0
    }

    private mutating func commit(_ host: Host, recovered: Bool) throws {
        var options = CommitOptions()
        (options.setsAside, options.isRecovered) = (true, recovered)
        try ask(host, .commit(options))
    }

    private mutating func put(_ bytes: [UInt8], as name: String, by host: Host) throws {
        let path = FilePath(name)!
        try ask(host, .makeDirectory(path: path.parent, mode: 0o755, parents: true))
        let open = FileOperation.open(path: path, mode: .create(mode: 0o644, exclusive: false, truncate: true))
        guard case .opened(let handle, _) = try ask(host, open).0 else { return }
        try ask(host, .write(handle: handle, offset: 0), bytes)
        try ask(host, .close(handle: handle, abandon: false))
    }

    private mutating func content(of name: String, by host: Host) throws -> [UInt8] {
        guard case .opened(let handle, _) = try ask(host, .open(path: FilePath(name)!, mode: .read)).0 else { return [] }
        return try ask(host, .read(handle: handle, offset: 0, length: 100)).1
    }
}
