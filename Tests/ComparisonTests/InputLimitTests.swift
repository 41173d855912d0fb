import Comparison
import Primitives
import SettingsFiles
import Testing
import Workloads

/// The error with which a file is refused; nil if it is accepted.
func refusal<Value>(_ read: () throws -> Value) -> SettingsError? {
    do {
        _ = try read()
        return nil
    } catch {
        return error as? SettingsError
    }
}

/// Input beyond a stated limit is refused before any work is done.
@Suite struct InputLimitTests {
    @Test(arguments: ["", "? *a8\n: 1\n"]) func aliasExpansionIsBounded(tail: String) {
        var text = "a0: &a0 [x,x,x,x,x,x,x,x,x]\n"
        for level in 1...8 { text += "a\(level): &a\(level) [" + String(repeating: "*a\(level - 1),", count: 9) + "]\n" }
        let error = refusal { try SettingsFile.parse(text + tail, name: "a") }
        #expect(error?.description == "a:7: aliases expand to more than 1000000 values; use fewer nested aliases")
    }

    @Test func modestAliasesLoad() throws {
        let text = "schema: 1\nname: w\nmix:\n  publish: &counts {cold: 3, warm: 2}\n  poll: *counts\n"
        let mix = try Workload(settings: SettingsFile.parse(text, name: "w")).mix
        #expect(mix == [.init(operation: .publish, cold: 3, warm: 2), .init(operation: .poll, cold: 3, warm: 2)])
    }

    @Test func nestingIsBounded() {
        func nested(_ depth: Int, _ value: String = "x") -> String {
            String(repeating: "[", count: depth) + value + String(repeating: "]", count: depth)
        }
        #expect(refusal { try SettingsFile.parse(nested(16), name: "a") } == nil)
        for text in [nested(17), nested(100_000), "- &a \(nested(10))\n- \(nested(10, "*a"))"] {
            #expect(refusal { try SettingsFile.parse(text, name: "a") }?.reason == "nested more than 16 levels deep")
        }
    }

    private func comparison(inputs: String, mix: String) throws -> SimulatedComparison {
        let text = "schema: 1\nname: w\nrepetitions: 1\ninputs: {\(inputs)}\nmix: {\(mix)}\n"
        let workload = try Workload(settings: SettingsFile.parse(text, name: "w"))
        let map = try SettingsLibrary.map("toy").restricted(to: ["north", "south"])
        return SimulatedComparison(
            options: ComparisonOptions(workloads: [workload], map: map, primary: RegionID("north"), nonce: 1),
            world: SimulatedWorld.Options(map: map, seed: 1, costs: .none, version: "test"))
    }

    @Test func workloadsThatCannotFitAreRefused() throws {
        let huge = "large_file_size: 16GiB, checkpoint_size: 16GiB"
        for (files, saves, fits) in [(10_000, 1, false), (1, 10_000, false), (2, 3, true)] {
            let found = try comparison(inputs: "large_files: \(files), \(huge)", mix: "save-checkpoint: {cold: \(saves)}")
            #expect((DataLimits.excess(in: found) == nil) == fits, "\(files) files, \(saves) saves")
        }
    }

    @Test func everyPointOfASweepMustFit() throws {
        let base = try comparison(inputs: "large_files: 10000", mix: "read-4KiB-random: {cold: 1}")
        #expect(DataLimits.excess(in: base) == nil)
        let error = #expect(throws: SweepPlan.Mistake.self) {
            try SweepRun(base, map: base.world.map, plan: .fileSize([1 << 20, 1 << 28]))
        }
        #expect(error?.description.hasPrefix("file-size=256 MiB: workload w is too large to simulate") == true)
    }

    @Test func onlyLargeBareFactorsGetANotice() {
        #expect(SweepPlan.notice(for: "rtt=5,50")?.hasSuffix("write rtt=5ms,50ms") == true)
        for text in ["rtt=0.5,2", "rtt=5x,50x", "rtt=5ms,50ms", "regions=5,50"] { #expect(SweepPlan.notice(for: text) == nil) }
    }

    @Test func aTraceThatCannotFitIsRefused() {
        let read = #"{"at": 3, "region": "home", "op": "read", "path": "x", "offset": "1TiB", "bytes": 1}"#
        let error = refusal { try WorkloadTraceFile.parse(TraceTests.text + read, name: "t") }
        #expect(error?.reason == "the files that the trace reads total 1.00 TiB, and the limit is 256 GiB")
    }
}
