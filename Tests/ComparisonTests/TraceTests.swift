import Comparison
import FileTrace
import Foundation
import Primitives
import Reports
import SettingsFiles
import Synchronization
import Testing
import Workloads

/// Traces: their file, and their replay.
@Suite struct TraceTests {
    static let text = """
        {"atoll_trace": 1, "name": "mine"}
        {"at": 0, "client": "a", "region": "home", "op": "list", "path": "data"}
        {"at": 0.1, "client": "b", "region": "far", "op": "read", "path": "data/x", "offset": 0, "bytes": 1500000}
        {"at": 0.2, "client": "b", "region": "far", "op": "read", "path": "data/x", "bytes": 4096}
        {"at": 0.4, "client": "a", "region": "home", "op": "write", "path": "out/y", "bytes": 8192}
        {"at": 0.5, "client": "a", "region": "home", "op": "close", "path": "out/y"}
        {"at": 0.6, "client": "a", "region": "home", "op": "rename", "path": "out/y", "to": "out/z"}
        {"at": 2, "client": "b", "region": "far", "op": "stat", "path": "data/x"}

        """

    @Test func aTraceIsReadAsItIsWritten() throws {
        let trace = try WorkloadTraceFile.parse(Self.text, name: "t.jsonl")
        #expect(trace.clients.map(\.region) == ["home", "far"])
        // The long read is two.
        #expect(trace.events.map(\.verb) == [.list, .read, .read, .read, .write, .close, .rename, .stat])
        #expect(trace.events[2].offset == 1 << 20 && trace.events[2].bytes == 1_500_000 - 1 << 20)
        let inputs = TraceInputs(trace)
        #expect(inputs.files.map(\.path) == ["data/x"] && inputs.files.first?.size == 1_500_000)
        #expect(inputs.directories == ["data", "out"])
        #expect(try WorkloadTraceFile.parse(WorkloadTraceFile.text(trace), name: "again") == trace)
    }

    /// Of a program that was killed while it wrote, lines behind each other's back included.
    @Test func aTraceWithoutItsEndIsRead() throws {
        let late = #"{"at": 1, "region": "home", "op": "remove", "path": "a \"b\"\n"}"#
        let text = Self.text + "# 7 requests left out\n" + late + "\n" + #"{"at": 3, "regi"#
        let trace = try WorkloadTraceFile.parse(text, name: "t")
        #expect(trace.events.map(\.verb) == [.list, .read, .read, .read, .write, .close, .rename, .remove, .stat])
        #expect(trace.events[7].path == "a \"b\"\n")
        #expect(try WorkloadTraceFile.parse(WorkloadTraceFile.text(trace), name: "again") == trace)
        let file = FileManager.default.temporaryDirectory.appendingPathComponent("trace-\(UInt64.random(in: 0 ... .max))")
        defer { try? FileManager.default.removeItem(at: file) }
        // Within a character.
        try (Data((Self.text + #"{"path": ""#).utf8) + [0xc3]).write(to: file)
        #expect(try WorkloadTraceFile.read(file.path).events.count == 8)
    }

    @Test(arguments: [
        (#""op": "list""#, #""op": "lst""#, "t.jsonl:2: op: unknown operation; did you mean list"),
        (#""offset": 0,"#, #""ofset": 0,"#, "t.jsonl:3: ofset: unknown key; did you mean offset?"),
        (#""path": "data""#, #""path": "../x""#, "t.jsonl:2: path: invalid path '../x'"),
        (#""bytes": 8192"#, #""bytes": -1"#, "t.jsonl:5: bytes: expected an integer from 1 to"),
        (#""atoll_trace": 1"#, #""atoll_trace": 5"#, "t.jsonl:1: atoll_trace: unsupported version 5"),
        (#""client": "b", "region": "far", "op": "stat""#, #""client": "b", "region": "home", "op": "stat""#, "b was in far before"),
        (#"{"at": 0.5"#, #""at": 0.5"#, "t.jsonl:6: expected a JSON object"),
    ])
    func mistakesNameFileLineAndKey(find: String, replace: String, expected: String) {
        let text = Self.text.replacingOccurrences(of: find, with: replace)
        #expect(text != Self.text)
        let error = #expect(throws: SettingsError.self) { try WorkloadTraceFile.parse(text, name: "t.jsonl") }
        #expect(error.map { "\($0)" }?.contains(expected) == true, "\(error.map { "\($0)" } ?? "none")")
    }

    private func report(world: String, _ text: String = TraceTests.text) async throws -> ComparisonReport {
        let map = try SettingsLibrary.map("toy").restricted(to: ["north", "east", "south"])
        let trace = try WorkloadTraceFile.parse(text, name: "t.jsonl")
        var options = ComparisonOptions(
            workloads: [Workload(replaying: trace, from: "t.jsonl")], map: map, primary: RegionID("north"), nonce: 5)
        guard world == "simulated" else {
            options.concurrentRegions = false
            let cluster = ModelCluster(map: map, primary: options.primary)
            return try await ComparisonRunner(client: cluster, clock: cluster, options: options) { _ in }.run()
        }
        options.nonce = 1
        var simulated = SimulatedWorld.Options(map: map, seed: 1, costs: .none, version: "test")
        simulated.modelsMounts = true
        return try await SimulatedComparison(options: options, world: simulated).run { _ in }
    }

    @Test(arguments: ["live", "simulated"]) func aTraceIsReplayedOnBothKinds(world: String) async throws {
        let report = try await report(world: world)
        let far = try #require(report.regionsByDistance.last?.id)
        for kind in ["nfs", "volume"] {
            for (region, operation, count) in [
                ("north", "list", 1), (far, "read", 3), ("north", "write", 1), ("north", "close", 1), ("north", "rename", 1),
                (far, "stat", 1),
            ] {
                let rows = report.results.filter { $0.kind == kind && $0.region == region && $0.operation == operation }
                #expect(rows.reduce(0) { $0 + $1.samples } == 3 * count, "\(kind) \(region) \(operation): \(report.notes)")
            }
        }
        #expect(report.results.allSatisfy { $0.errors == 0 })
        // Written and renamed: a commit for each, on the volume.
        #expect(report.row("mine", "volume", "north", "commit", "cold")?.samples == 6)
        #expect(report.notes.contains { $0.contains("of 24 events began more than 100 ms after their time") })
    }

    /// As a mount writes it: all that a trace may hold, and how each kind answers.
    @Test func aMountsTraceIsReplayedOnBothKinds() async throws {
        let operations = [
            #""reload""#, #""missing", "path": "job""#, #""mkdir", "path": "job""#, #""missing", "path": "job/a""#,
            #""create", "path": "job/a""#, #""lock", "path": "job/a""#, #""write", "path": "job/a", "bytes": 8192"#,
            #""unlock", "path": "job/a""#, #""setattr", "path": "job/a""#, #""close", "path": "job/a""#,
            #""rename", "path": "job/a", "to": "job/b""#, #""open", "path": "job/b""#, #""read", "path": "job/b", "bytes": 8192"#,
            #""close", "path": "job/b""#, #""list", "path": "job""#, #""lock-shared", "path": "old/x", "offset": 10, "bytes": 100"#,
            #""read", "path": "old/x", "bytes": 4096"#, #""close", "path": "old/x""#, #""create", "path": "job/c""#,
            #""copy", "path": "old/x", "to": "job/c", "bytes": 4096"#, #""read", "path": "job/c", "bytes": 4096"#,
            #""commit""#, #""remove", "path": "job/b""#,
        ]
        let lines = operations.enumerated().map { #"{"at": 0.\#($0.offset + 10), "region": "east", "op": \#($0.element)}"# }
        let text = ([#"{"atoll_trace": 2, "name": "nfs-share", "home": "north"}"#] + lines).joined(separator: "\n")
        let report = try await report(world: "simulated", text)
        #expect(report.results.allSatisfy { $0.errors == 0 }, "\(report.notes)")
        // The shared lock is given back by the close. Attributes, and who gives a lock back, wait for what was written.
        let expected: [(String, nfs: Int, volume: Int)] = [
            ("missing", 2, 2), ("mkdir", 1, 1), ("open", 4, 4), ("acquire-lock", 2, 0), ("write", 1, 1), ("sync", 1, 1), ("unlock", 2, 0),
            ("setattr", 1, 1), ("close", 3, 3), ("rename", 1, 1), ("read", 3, 3), ("copy-range", 1, 1), ("list", 1, 1), ("commit", 0, 2),
            ("reload", 0, 1),
            ("reload-local", 0, 0), ("remove", 1, 1),
        ]
        for (operation, nfs, volume) in expected {
            for (kind, count) in [("nfs", nfs), ("volume", volume)] {
                let rows = report.results.filter { $0.kind == kind && $0.region == "east" && $0.operation == operation }
                #expect(rows.reduce(0) { $0 + $1.samples } == count, "\(kind) \(operation): \(report.notes)")
            }
        }
        #expect(report.notes.contains { $0.contains("volume: its 2 locks are left out") }, "\(report.notes)")
    }

    /// Regions that are there stay, what is wished holds, the others take what is left.
    @Test func aTraceFindsItsPlaceOnAnotherMap() throws {
        var trace = try WorkloadTraceFile.parse(Self.text, name: "t")
        trace.clients = ["north", "far", "east", "south"].map { .init(name: "in \($0)", region: $0) }
        let here = ["paris", "south", "oslo", "rome"].map { RegionID($0) }
        func moves(_ wished: [(String, String)], to regions: [RegionID] = here) throws -> [String] {
            try trace.moves(to: regions, wished: wished.map { .init(from: $0.0, to: RegionID($0.1)) }).map(\.description)
        }
        #expect(try moves([]) == ["north → paris", "east → oslo", "south → south"])
        #expect(try moves([("north", "rome")]) == ["north → rome", "east → paris", "south → south"])
        #expect(
            try moves([("north", "rome"), ("east", "rome")], to: Array(here.suffix(2))) == ["north → rome", "east → rome", "south → oslo"])
        let moved = trace.moved(try trace.moves(to: here))
        #expect(moved.clients.map(\.region) == ["paris", "far", "oslo", "south"] && moved.events == trace.events)
        // Where the file system lived is where it lives now.
        trace.home = "tokyo"
        #expect(try moves([]) == ["tokyo → paris", "north → oslo", "east → rome", "south → south"])
        trace.home = nil
        for (wished, regions, expected) in [
            ([("nort", "rome")], here, "has no region nort"), ([("north", "mars")], here, "mars is not among"),
            ([("north", "rome"), ("north", "oslo")], here, "north is already mapped"),
            ([], Array(here.prefix(2)), "its regions north, east, south outnumber the available regions: paris, south"),
        ] as [([(String, String)], [RegionID], String)] {
            let error = #expect(throws: Trace.MoveError.self) { try moves(wished, to: regions) }
            #expect(error?.description.contains(expected) == true && error?.hint.isEmpty == false, "\(error.map { "\($0)" } ?? "none")")
        }
    }

    @Test func aRegionThatIsNotThereIsRefused() async throws {
        let text = Self.text.replacingOccurrences(of: "\"far\"", with: "\"moon\"")
        let map = try SettingsLibrary.map("toy").restricted(to: ["north", "east"])
        let workload = Workload(replaying: try WorkloadTraceFile.parse(text, name: "t"), from: "t")
        let options = ComparisonOptions(workloads: [workload], map: map, primary: RegionID("north"), nonce: 5)
        let cluster = ModelCluster(map: map, primary: options.primary)
        let error = await #expect(throws: ComparisonError.self) {
            try await ComparisonRunner(client: cluster, clock: cluster, options: options) { _ in }.run()
        }
        #expect(error?.description.contains("region moon is not among north and east; home, near and far fit every map") == true)
    }

    /// What a run does is recorded, and the record can be replayed.
    @Test func aRunIsRecorded() async throws {
        let folder = try RunnerTests.inputFolder()
        defer { try? FileManager.default.removeItem(at: folder) }
        var (options, cluster) = try RunnerTests.options(["small-files"], map: "toy", folder: folder.path)
        let recorder = TraceRecorder(name: "recorded")
        options.recorder = recorder
        _ = try await ComparisonRunner(client: cluster, clock: cluster, options: options) { _ in }.run()
        let (trace, leftOut) = recorder.recorded
        #expect(leftOut == 0 && trace.clients.count == 3)
        for verb in [Trace.Verb.list, .stat, .open, .create, .read, .write, .close, .mkdir, .rename, .remove] {
            #expect(trace.has(verb), "\(verb)")
        }
        #expect(try WorkloadTraceFile.parse(WorkloadTraceFile.text(trace), name: "recorded").events.count == trace.events.count)
        let other = ModelCluster(map: options.map, primary: options.primary)
        var again = ComparisonOptions(
            workloads: [Workload(replaying: trace, from: "x")], map: options.map, primary: options.primary, nonce: 6)
        again.concurrentRegions = false
        let report = try await ComparisonRunner(client: other, clock: other, options: again) { _ in }.run()
        #expect(report.results.allSatisfy { $0.errors == 0 }, "\(report.notes)")
        #expect(report.verdict.passes.count > 0)
    }
}
