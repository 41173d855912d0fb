import Comparison
import Foundation
import Primitives
import SettingsFiles
import Simulation
import StorageSimulation
import TestSupport
import Testing
import Workloads

@Suite struct ScenarioTests {
    static let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appendingPathComponent("simulations/scenarios")

    static var files: [String] {
        ((try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []).filter { $0.hasSuffix(".yaml") }.sorted()
    }

    private static func read(_ text: String) throws -> Scenario? {
        let root = try SettingsFile.parse(text, name: "s.yaml")
        let header = try ScenarioHeader(settings: root)
        return header.isSwarm ? nil : try Scenario(settings: root, map: try SettingsLibrary.map(header.map))
    }

    @Test(arguments: files)
    func everyFileIsSound(name: String) throws {
        let text = try String(contentsOf: Self.folder.appendingPathComponent(name), encoding: .utf8)
        let scenario = try Self.read(text)
        if let scenario { #expect("\(scenario.name).yaml" == name) }
    }

    @Test func onlyTheRegionsThatRunNeedLinks() throws {
        let map = try RegionMapSource(Array("a,b,10\na,c,20\nb,c,30\nc,d,40".utf8), path: "t.csv").map()
        func scenario(_ nodes: String) throws -> Scenario {
            let text = "{schema: 1, name: s, title: S, nodes: \(nodes), gossip_only: true, duration_s: 1}"
            return try Scenario(settings: SettingsFile.parse(text, name: "s.yaml"), map: map)
        }
        #expect(try scenario("{c: 1, d: 1}").options.map == map.restricted(to: ["c", "d"]))
        let error = #expect(throws: SettingsError.self) { try scenario("{a: 1, d: 1}") }
        #expect(error?.reason.contains("no round-trip time between a and d") == true)
        let drawn = (1...40).map { Scenario.swarm(map, seed: $0).options.map }
        #expect(drawn.allSatisfy { !$0.hasGaps } && drawn.contains { $0.regions.count == 3 })
    }

    /// Those that a debug build runs in seconds. The quick tier takes one for each kind of fault.
    @Test(
        arguments: Tier.cases(
            [
                "steady-3", "home-region-lost", "bit-rot", "clock-jumps", "full-disks", "wire-mismatch", "replica-moves", "collection",
                "gossip-15", "large-trees", "steady-5", "steady-12", "roaming-writer", "log-rot", "rolling-upgrade", "poisoned-upgrade",
                "power-failures", "core-goes-on", "join-and-leave", "rolling-partitions", "slow-disk", "slow-node", "flapping-link",
                "home-region-cut-off", "shared-names", "vouching", "surplus-copies", "leaderless-listing", "slow-survivors",
                "gossip-lan-15",
                "gossip-starved-15", "gossip-100", "clone-corruption",
            ], quick: 10))
    func theyHold(name: String) throws {
        let text = try String(contentsOf: Self.folder.appendingPathComponent("\(name).yaml"), encoding: .utf8)
        let scenario = try #require(try Self.read(text))
        let result = Simulation.run(scenario, seed: 1, storage: NodeStorage.maker())
        #expect(result.violations.isEmpty, "atoll simulate \(name) --seed 1: \(result.violations.map(\.description))")
    }

    /// These seeds, and the first, found that a small file written in place lost what others wrote elsewhere in it.
    @Test(arguments: 2...4 as ClosedRange<UInt64>) func whatSharedNamesFoundIsMended(seed: UInt64) throws {
        let scenario = try Scenario(settings: SettingsLibrary.scenario("shared-names"), map: SettingsLibrary.map("aws"))
        #expect(Simulation.run(scenario, seed: seed).violations == [], "atoll simulate shared-names --seed \(seed)")
    }

    /// Another takes too long for that: the first seconds of its load, and all that is checked then but what it expects of the whole.
    @Test(.enabled(if: Tier.isLong, "runs in make test-long"), arguments: [("committers-200", 2)])
    func theyHoldForAWhile(name: String, seconds: Int) throws {
        let text = try String(contentsOf: Self.folder.appendingPathComponent("\(name).yaml"), encoding: .utf8)
        let scenario = try #require(try Self.read(text)).shortened(to: seconds)
        let result = Simulation.run(scenario, seed: 1, storage: NodeStorage.maker())
        #expect(result.violations.isEmpty, "\(name), \(seconds) s of load, seed 1: \(result.violations.map(\.description))")
        #expect(result.statistics.operations > 50 && result.statistics.commits > 0, "\(result.statistics)")
    }

    /// A map is looked for beside the scenario that names it; where there is none, the error says who asks for it.
    @Test func aMapLiesBesideItsScenario() throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-map-\(UInt64.random(in: 0 ... .max))")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let regions = Self.folder.deletingLastPathComponent().appendingPathComponent("regions")
        try FileManager.default.copyItem(at: regions.appendingPathComponent("toy.yaml"), to: folder.appendingPathComponent("own.yaml"))
        let file = folder.appendingPathComponent("s.yaml").path
        func map(_ name: String) throws -> RegionMap {
            let header = try ScenarioHeader(settings: SettingsFile.parse("schema: 1\nswarm: true\nmap: \(name)\n", name: file))
            return try SettingsLibrary.map(at: try #require(header.mapPlace))
        }
        #expect(try map("own.yaml").name == "toy" && map("./own.yaml").name == "toy" && map("toy").name == "toy")
        for (name, reason) in [("mars", "unknown map 'mars'; "), ("maps/mars.yaml", "file maps/mars.yaml not found; ")] {
            let error = try #require(throws: SettingsError.self) { try map(name) }
            #expect(error.description.hasPrefix("\(file):3: map: \(reason)"), "\(error)")
        }
    }

    /// Who does something every five minutes is not taken for somebody who can not end what he does.
    @Test(arguments: 1...3) func whoRestsIsNotWaitedFor(seed: Int) throws {
        let text = Self.sound.replacingOccurrences(of: "{filesystem: data}", with: "{filesystem: data, think_ms: 300000}")
            .replacingOccurrences(of: "duration_s: 10", with: "duration_s: 30")
        let result = Simulation.run(try #require(try Self.read(text)), seed: UInt64(seed))
        #expect(result.violations.isEmpty, "\(result.violations.map(\.description))")
        #expect(result.recovery ?? .seconds(1_000) < .seconds(30))
    }

    /// Each is made and compared in the end, and costs next to nothing in between.
    @Test func idleVolumesAreThereAndQuiet() throws {
        func run(volumes: Int, seconds: Int) throws -> WorldStatistics {
            var scenario = try #require(try Self.read(Self.sound + "\nidle_volumes: \(volumes)"))
            (scenario.clients, scenario.faults, scenario.duration) = ([], [], .seconds(seconds))
            let result = Simulation.run(scenario, seed: 1)
            #expect(result.violations == [])
            return result.statistics
        }
        let (none, some) = (try run(volumes: 0, seconds: 120), try run(volumes: 20, seconds: 120))
        #expect(some.checks.checked(.convergence) >= none.checks.checked(.convergence) + 20 * 3)
        let usual = try run(volumes: 0, seconds: 240).events - none.events
        let later = try run(volumes: 20, seconds: 240).events - some.events
        #expect(later < usual * 3 / 2, "events in two more minutes")
    }

    /// All is mended when the scenario ends, processes that stand still too.
    @Test func noPauseOutlastsTheScenario() throws {
        let text = Self.sound.replacingOccurrences(of: "{at_s: 1, crash: north/1}", with: "{at_s: 4, for_s: 600, pause: north/1}")
        let scenario = try #require(try Self.read(text))
        #expect(scenario.faults.map(\.fault) == [.pause(0, nanoseconds: 6_000_000_000)])
        let result = Simulation.run(scenario, seed: 1)
        #expect(result.violations.isEmpty, "\(result.violations.map(\.description))")
    }

    static let sound = """
        schema: 1
        name: small
        title: Small
        map: toy
        nodes: {north: 2, south: 1}
        filesystems:
          - {name: data, kind: volume, home: north}
        clients:
          - {filesystem: data}
        duration_s: 10
        faults:
          - {at_s: 1, crash: north/1}
        """

    @Test(arguments: [
        ("schema: 1", "schema: 2", "s.yaml:1: schema: unsupported version"),
        ("north: 2", "nroth: 2", "s.yaml:5: nodes.nroth: the map toy has no region nroth; did you mean north?"),
        ("duration_s: 10", "calm_s: 20\nduration_s: 10", "s.yaml:10: calm_s: requires gossip_only"),
        ("north: 2", "north: 0", "s.yaml:5: nodes.north: 0 is out of range; 1 to 64"),
        ("kind: volume", "kind: tape", "s.yaml:7: filesystems[0].kind: expected nfs or volume"),
        ("home: north", "home: east", "s.yaml:7: filesystems[0].home: no node is in east"),
        ("filesystem: data", "filesystem: dta", "s.yaml:9: clients[0].filesystem: there is no file system dta; did you mean data?"),
        ("duration_s: 10", "duration: 10", "s.yaml:10: duration: unknown key; did you mean duration_s?"),
        ("crash: north/1", "crash: north/3", "s.yaml:12: faults[0].crash: unknown node north/3; north/1 to north/2"),
        ("crash: north/1", "crush: north/1", "s.yaml:12: faults[0].crush: unknown key; did you mean crash?"),
        ("crash: north/1", "decay: north/1, crash: south", "s.yaml:12: faults[0]: names 2 faults"),
        ("at_s: 1,", "at_s: 11,", "s.yaml:12: faults[0].at_s: is after the end of the scenario"),
        ("crash: north/1", "replace_disk: all", "s.yaml:12: faults[0].replace_disk: would destroy all copies of all data"),
        (
            "  - {at_s: 1, crash: north/1}", "  - {at_s: 1, replace_disk: north}\n  - {at_s: 5, replace_disk: south}",
            "s.yaml:12: faults[0].replace_disk: would leave data fewer than a majority of voters with their disks: it may destroy 2 of 3"
        ),
        (
            "kind: volume, home: north}\nclients:\n  - {filesystem: data}\nduration_s: 10\nfaults:\n  - {at_s: 1, crash: north/1}",
            "kind: nfs, home: north}\nduration_s: 10\nfaults:\n  - {at_s: 1, replace_disk: north/1, every_s: 2, times: 2}\n  - {at_s: 4, replace_disk: north/2}",
            "s.yaml:10: faults[0].replace_disk: would leave data fewer than a majority of voters with their disks: it may destroy 1 of 2"
        ),
        (
            "north: 2, south: 1}\nfilesystems:\n  - {name: data, kind: volume, home: north}\nclients:\n  - {filesystem: data}\nduration_s: 10\nfaults:\n  - {at_s: 1, crash: north/1}",
            "north: 3, south: 2}\nfilesystems:\n  - {name: data, kind: nfs, home: north}\nduration_s: 10\nfaults:\n  - {at_s: 1, replace_disk: north/1}\n  - {at_s: 2, replace_disk: north/2}",
            "s.yaml:11: faults[1].replace_disk: would leave data fewer than a majority of voters with their disks: it may destroy 2 of 3, and replicas need 330 s, and a machine without a replica, to move"
        ),
        (
            "crash: north/1", "crash: north/1, factor: 3, ppm: 7",
            "s.yaml:12: faults[0].factor: not allowed with crash; allowed keys: at_s, every_s, times, for_s, sudden"
        ),
        ("crash: north/1", "leave: north/1, for_s: 3", "s.yaml:12: faults[0].for_s: not allowed with leave"),
        ("crash: north/1", "crash: north/1, every_s: 3", "s.yaml:12: faults[0].every_s: has no effect without times"),
        ("crash: north/1", "join: north/1", "s.yaml:12: faults[0].join: north/1 is a member from the start"),
        ("crash: north/1", "starve: north/1, for_s: 1", "s.yaml:12: faults[0].starve: requires a gossip-only scenario"),
        (
            "  - {filesystem: data}", "  - {filesystem: data, lock_percent: 3}",
            "s.yaml:9: clients[0].lock_percent: data is a volume: unsupported operation"
        ),
        (
            "kind: volume, home: north}\nclients:\n  - {filesystem: data}\nduration_s: 10\nfaults:\n  - {at_s: 1, crash: north/1}",
            "kind: nfs, home: north}\nclients:\n  - {filesystem: data, clones: 2}\nduration_s: 10\nstays_broken: {crash: south}",
            "s.yaml:8: clients: clones require that all machines and disks recover"
        ),
        ("map: toy", "map: toy\nswarm: true", "s.yaml:6: nodes: not allowed with swarm, which generates it from the seed"),
        (
            "crash: north/1}", "crash: north/1}\nstays_broken: {crash: north}",
            "s.yaml:13: stays_broken.crash: would leave data no majority: 2 of its 3 voters may be among them"
        ),
        ("crash: north/1}", "crash: north/1}\nstays_broken: {pause: south}", "s.yaml:13: stays_broken.pause: may exclude the only copy"),
        ("crash: north/1}", "crash: north/1}\nstays_broken: {isolate: all}", "s.yaml:13: stays_broken.isolate: leaves no healthy node"),
        ("crash: north/1}", "crash: north/1}\nstays_broken: {}", "s.yaml:13: stays_broken: names 0 states"),
        ("crash: north/1", "fail_sync: north/1", "s.yaml:12: faults[0].fail_sync: stand-in storage cannot fail a sync"),
        ("map: toy", "map: toy\nstorage: tape", "s.yaml:5: storage: expected real or stand-in, found 'tape'"),
        ("crash: north/1", "isolate: all", "s.yaml:12: faults[0].isolate: leaves no node on the other side"),
        (
            "nodes: {north: 2, south: 1}", "nodes: {north: 2, south: 1}\nlate: {south: 1}",
            "s.yaml:6: late.south: a region must start with at least one machine"
        ),
        ("crash: north/1", "upgrade: north/1", "s.yaml:12: faults[0].wire: "),
        ("crash: north/1", "crash: leader:dta", "s.yaml:12: faults[0].crash: there is no file system dta; did you mean data?"),
        ("crash: north/1", "leave: leader:data", "s.yaml:12: faults[0].leave: leave needs a fixed target"),
        (
            "crash: north/1", "replace_disk: south/1",
            "s.yaml:12: faults[0].replace_disk: may destroy the only copy of the data in data, which spans fewer than three regions"
        ),
        (
            "north: 2, south: 1}\nfilesystems:\n  - {name: data, kind: volume, home: north}\nclients:\n  - {filesystem: data}\nduration_s: 10\nfaults:\n  - {at_s: 1, crash: north/1}",
            "north: 3, south: 2}\nfilesystems:\n  - {name: data, kind: nfs, home: north}\nduration_s: 10\nfaults:\n  - {at_s: 3, replace_disk: north/1}\n  - {at_s: 2, decay: north/2}",
            "s.yaml:10: faults[0].replace_disk: may destroy the last intact copy of data that is corrupt elsewhere"
        ),
        ("map: toy", "map: mars", "unknown map 'mars'"),
    ])
    func mistakesAreNamed(old: String, new: String, expected: String) throws {
        #expect(try Self.read(Self.sound) != nil)
        do {
            _ = try Self.read(Self.sound.replacingOccurrences(of: old, with: new))
            Issue.record("it was taken")
        } catch {
            #expect("\(error)".hasPrefix(expected), "\(error)")
        }
    }

    /// Machines that come late, and membership alone, take less than others.
    @Test(arguments: [
        ("faults:", "late: {north: 1}\nfaults:", "s.yaml:13: faults[0].crash: north/2 has not joined; add an earlier join"),
        (
            "faults:", "late: {north: 1}\nfaults:\n  - {at_s: 5, join: north/2}",
            "s.yaml:14: faults[1].crash: north/2 has not joined yet; it joins later"
        ),
        ("faults:", "late: {north: 1}\nfaults:\n  - {at_s: 1, join: north/2}", ""),
        ("filesystems:\n  - {name: data, kind: volume, home: north}\nclients:\n  - {filesystem: data}", "gossip_only: true", ""),
        (
            "filesystems:\n  - {name: data, kind: volume, home: north}\nclients:\n  - {filesystem: data}",
            "gossip_only: true\nclocks: {drift_ppm: 3}", "s.yaml:7: clocks: not allowed in a gossip-only scenario"
        ),
        (
            "filesystems:\n  - {name: data, kind: volume, home: north}\nclients:\n  - {filesystem: data}",
            "gossip_only: true\nnetwork: {reorder_percent: 3}",
            "s.yaml:7: network.reorder_percent: not allowed in a gossip-only scenario"
        ),
    ])
    func whatDoesNotApplyIsRefused(old: String, new: String, expected: String) throws {
        let text = Self.sound.replacingOccurrences(of: "crash: north/1", with: "crash: north/2").replacingOccurrences(of: old, with: new)
        do {
            _ = try Self.read(text)
            #expect(expected.isEmpty, "it was taken")
        } catch {
            #expect(!expected.isEmpty && "\(error)".hasPrefix(expected), "\(error)")
        }
    }

    /// With a grace and a machine without a replica, replicas move before the next disk goes.
    @Test(arguments: [
        (5, "25", "60", true), (5, "25", "59", false), (5, "25", "26", false), (3, "25", "60", false), (5, "300", "60", false),
    ])
    func replicasMoveGivenTime(machines: Int, grace: String, second: String, isTaken: Bool) throws {
        let text = """
            schema: 1
            name: small
            title: Small
            map: aws
            nodes: {us-east-1: \(machines), eu-west-1: 1, ap-northeast-1: 1}
            filesystems:
              - {name: share, kind: nfs, home: us-east-1}
            duration_s: 100
            nodes_settings: {replica_grace_s: \(grace)}
            faults:
              - {at_s: 5, replace_disk: us-east-1/1}
              - {at_s: \(second), replace_disk: us-east-1/2}
            """
        do {
            #expect(try Self.read(text)?.faults.count == 2)
            #expect(isTaken)
        } catch {
            #expect(!isTaken && "\(error)".hasPrefix("s.yaml:12: faults[1].replace_disk: would leave share fewer"), "\(error)")
        }
    }
}
