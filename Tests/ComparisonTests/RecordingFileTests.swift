import FileTrace
import Foundation
import Primitives
import Reports
import Testing
import Workloads

@testable import Comparison
@testable import SettingsFiles

/// Recordings of mounts, in the current version and in version 3.
@Suite struct RecordingFileTests {
    /// Recorded by a release that wrote version 3, from `flock index sh -c "echo a >> index"; mkdir job.lock; rmdir job.lock`.
    private static let version3 = """
        {"atoll_trace":3,"name":"nfs-share","home":"a"}
        {"at":0.000000,"client":"a","region":"a","op":"reload"}
        {"at":0.000000,"client":"a","region":"a","op":"missing","path":"index","thread":2,"think":0.004564}
        {"at":0.006155,"client":"a","region":"a","op":"create","path":"index","thread":2,"think":0.004431}
        {"at":0.012874,"client":"a","region":"a","op":"lock","path":"index","offset":0,"bytes":0,"thread":2,"think":0.000000}
        {"at":0.028573,"client":"a","region":"a","op":"create","path":"index","thread":3,"think":0.001801}
        {"at":0.033183,"client":"a","region":"a","op":"write","path":"index","offset":0,"bytes":2,"thread":3,"think":0.003630}
        {"at":0.046881,"client":"a","region":"a","op":"close","path":"index"}
        {"at":0.057276,"client":"a","region":"a","op":"missing","path":"job.lock","thread":4,"think":0.007769}
        {"at":0.058842,"client":"a","region":"a","op":"mkdir","path":"job.lock","thread":4,"think":0.000000}
        {"at":0.057164,"client":"a","region":"a","op":"close","path":"index"}
        {"at":0.070235,"client":"a","region":"a","op":"remove","path":"job.lock","thread":5,"think":0.008961}
        {"at":0.070235,"client":"a","region":"a","op":"commit"}
        """

    private static let header =
        #"{"atoll_trace":4,"name":"nfs-share","filesystem":"nfs/share","id":"sv-1","root":"job","machine":"m","mounted":1700000000.000001}"#
    private static let lines = [
        header, #"{"mark":"begin","time":1700000002.5}"#,
        #"{"at":0,"region":"a","op":"create","path":"lock|m|1","flags":"new,exclusive"}"#,
        #"{"at":0.1,"region":"a","op":"link","path":"lock|m|1","to":"lock"}"#, #"{"at":0.2,"region":"a","op":"stat","path":"lock"}"#,
        #"{"at":0.3,"region":"a","op":"symlink","path":"d/latest"}"#, #"{"at":0.4,"region":"a","op":"remove","path":"lock"}"#,
        #"{"mark":"end","time":1700000003,"events":5}"#,
    ]

    private func parse(_ lines: [String]) throws -> Trace { try WorkloadTraceFile.parse(lines.joined(separator: "\n"), name: "t") }

    private func read(_ lines: [String]) throws -> Trace {
        let file = FileManager.default.temporaryDirectory.appendingPathComponent("recording-\(UInt64.random(in: 0 ... .max))")
        defer { try? FileManager.default.removeItem(at: file) }
        try Data(lines.joined(separator: "\n").utf8).write(to: file)
        return try WorkloadTraceFile.readRecording(file.path)
    }

    private func replay(_ trace: Trace) async throws -> ComparisonReport {
        let map = try SettingsLibrary.map("toy").restricted(to: ["north", "east", "south"])
        var options = ComparisonOptions(
            workloads: [Workload(replaying: trace, from: "t", everywhere: true)], map: map, primary: RegionID("north"), nonce: 5)
        options.concurrentRegions = false
        let cluster = ModelCluster(map: map, primary: options.primary)
        return try await ComparisonRunner(client: cluster, clock: cluster, options: options) { _ in }.run()
    }

    @Test func aRecordingDescribesItsMount() throws {
        let trace = try parse(Self.lines)
        var mount = Trace.Mount(
            filesystem: "nfs/share", id: "sv-1", root: "job", machine: "m", mounted: .microseconds(1_700_000_000_000_001))
        (mount.began, mount.ended) = (.milliseconds(1_700_000_002_500), .seconds(1_700_000_003))
        #expect(trace.mount == mount && trace.events[0].flags == [.new, .exclusive] && trace.events[1].to == "lock")
        #expect(try WorkloadTraceFile.parse(WorkloadTraceFile.text(trace), name: "again") == trace)
    }

    @Test func anIncompleteRecordingIsRecognised() throws {
        let killed = try read(Self.lines.dropLast() + [#"{"mark":"en"#])
        #expect(killed.events.count == 5 && killed.mount?.ended == nil && killed.mount?.isCut == false)
        #expect(try read(Self.lines + [#"{"mark":"cut"}"#]).mount?.isCut == true)
        #expect(try read(Self.lines.filter { !$0.contains("symlink") }).mount?.isCut == true)
    }

    @Test func theLimitsOfAReplayDoNotApplyToARecording() throws {
        let many = [Self.header] + (0..<100).map { #"{"at":0,"client":"c\#($0)","region":"a","op":"list"}"# }
        #expect(try read(many).clients.count == 100)
        #expect(try read([Self.header]).events.isEmpty)
        for lines in [many, [Self.header]] { #expect(throws: SettingsError.self) { try parse(lines) } }
    }

    @Test(arguments: [
        ("new,exclusive", "new,exclusiv", "t:3: flags: unknown flag; did you mean exclusive"),
        ("begin", "start", "t:2: mark: unknown mark"),
        ("1700000002.5", "-1", "t:2: time: expected a number of seconds since 1970"), (#""machine":"m","#, "", "machine"),
    ])
    func mistakesAreNamed(find: String, replace: String, expected: String) {
        let error = #expect(throws: SettingsError.self) { try parse(Self.lines.map { $0.replacingOccurrences(of: find, with: replace) }) }
        #expect(error?.description.contains(expected) == true, "\(String(describing: error))")
    }

    @Test func linksReplayAndAreChecked() async throws {
        let report = try await replay(try parse(Self.lines))
        #expect(!report.results.isEmpty && report.results.allSatisfy { $0.errors == 0 }, "\(report.notes)")
        #expect(report.migration?.filesystems.first?.findings.map { "\($0.kind.rawValue) \($0.path)" } == ["lock-file job/lock"])
    }

    @Test func version3ReplaysAndItsCheckWarns() async throws {
        let report = try await replay(try parse([Self.version3]))
        #expect(!report.results.isEmpty && report.results.allSatisfy { $0.errors == 0 }, "\(report.notes)")
        let migration = try #require(report.migration)
        #expect(migration.filesystems.first?.findings.map(\.path) == ["index", "job.lock"])
        #expect(migration.warnings.count == 1 && migration.warnings[0].contains("trace version 4"))
    }
}
