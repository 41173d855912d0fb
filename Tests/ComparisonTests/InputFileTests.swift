import Comparison
import FileTrace
import Foundation
import Primitives
import SettingsFiles
import Simulation
import Testing
import Workloads

/// Encodings, size units, defaults and missing keys in users' files.
@Suite struct InputFileTests {
    static let minimal = "schema: 1\nname: w\nmix:\n  publish: {cold: 3}\n"

    private func withFile<Result>(_ data: Data, _ body: (String) throws -> Result) throws -> Result {
        let file = FileManager.default.temporaryDirectory.appendingPathComponent("input-\(UUID())")
        try data.write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        return try body(file.path)
    }

    private func workload(_ text: String) throws -> Workload { try Workload(settings: SettingsFile.parse(text, name: "w.yaml")) }

    @Test(arguments: ["\n", "\r\n", "\r"]) func encodingsAndLineEndsDoNotMatter(end: String) throws {
        func variants(_ text: String) throws -> [Data] {
            let plain = text.replacingOccurrences(of: "\n", with: end)
            let units = Array(("\u{FEFF}" + plain).utf16)
            let little: [UInt8] = units.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] }
            let big: [UInt8] = units.flatMap { [UInt8($0 >> 8), UInt8($0 & 255)] }
            return [Data(plain.utf8), Data(("\u{FEFF}" + plain).utf8), Data(little), Data(big)]
        }
        let trace = try WorkloadTraceFile.parse(TraceTests.text, name: "t")
        for data in try variants(TraceTests.text) { #expect(try withFile(data) { try WorkloadTraceFile.read($0) } == trace) }
        let yaml = Self.minimal + "title: Zürich 🌍\n"
        for data in try variants(yaml) { #expect(try withFile(data) { try SettingsLibrary.workload($0) } == workload(yaml)) }
    }

    @Test func otherEncodingsAreRefused() {
        let files: [[UInt8]] = [[0x5A, 0xFC, 0x72], [0x61, 0, 0x62, 0], [0xFF, 0xFE, 0x61], [0xFF, 0xFE, 0, 0, 0x61, 0, 0, 0]]
        for bytes in files {
            #expect(refusal { try InputText.decode(bytes, name: "f") }?.reason == "is not UTF-8 text")
        }
    }

    @Test func sizesTakeUnits() {
        let sizes: [(String, UInt64)] = [
            ("4096", 4_096), ("7 B", 7), ("4KiB", 4_096), ("4k", 4_096), ("4Ki", 4_096), ("4 KB", 4_000), ("4kb", 4_000),
            ("1.5MiB", 1_572_864), ("0.1K", 102), ("2 GB", 2_000_000_000), ("1TiB", 1_099_511_627_776),
        ]
        for (text, bytes) in sizes { #expect(ByteSize.parse(text) == bytes, "\(text)") }
        for text in ["", "KiB", "-1", "1.5", "1.", "1.2.3k", "2 miles", "1e3", "٤k", "16777216TiB", "99999999999999999999"] {
            #expect(ByteSize.parse(text) == nil, "\(text)")
        }
    }

    @Test func tracesAndScenariosTakeUnits() throws {
        let text = TraceTests.text.replacingOccurrences(of: #""bytes": 8192"#, with: #""offset": "1.5MiB", "bytes": "8k""#)
        let write = try #require(try WorkloadTraceFile.parse(text, name: "t").events.first { $0.verb == .write })
        #expect(write.offset == 1_572_864 && write.bytes == 8_192)
        let yaml = """
            {schema: 1, name: s, title: S, nodes: {north: 1}, duration_s: 1, filesystems: [{name: d, kind: nfs, home: north}],
             clients: [{filesystem: d, large_bytes: [8KiB, 1 MB]}]}
            """
        let scenario = try Scenario(settings: SettingsFile.parse(yaml, name: "s"), map: SettingsLibrary.map("toy"))
        #expect(scenario.clients.map(\.largeBytes) == [8_192...1_000_000])
    }

    @Test func descriptiveKeysHaveDefaults() throws {
        let found = try workload(Self.minimal)
        #expect(found.title == "w" && found.imitates == "A custom workload." && found.seed == 1 && found.repetitions == 3)
    }

    @Test func allMissingKeysAreListed() throws {
        let few = #expect(throws: SettingsError.self) { try workload("title: T\nmix:\n  publish: {warm: 1}\n") }
        #expect(few?.description == "w.yaml:1: missing keys: schema, name, mix.publish.cold (line 3)")

        let root = try SettingsFile.parse("name: s\nfilesystems:\n  - {name: d}\nfaults:\n  - {pause: north}\n", name: "s.yaml")
        let keys = "filesystems[0].kind (line 3), filesystems[0].home (line 3), faults[0].at_s (line 5), faults[0].for_s (line 5)"
        let expected = "s.yaml:1: missing keys: schema, title, nodes, duration_s, \(keys)"
        #expect(refusal { try ScenarioHeader(settings: root) }?.description == expected)
        let map = try SettingsLibrary.map("toy")
        #expect(refusal { try Scenario(settings: root, map: map) }?.description == expected)

        let lines = [#"{"atoll_trace": 2}"#, #"{"op": "read", "path": "x"}"#, #"{"op": "rename", "path": "x"}"#]
        let trace = #expect(throws: SettingsError.self) { try WorkloadTraceFile.parse(lines.joined(separator: "\n"), name: "t") }
        #expect(trace?.description == "t:1: missing keys: name, at (line 2), region (line 2), bytes (line 2), to (line 3)")
    }

    @Test func errorsAreOneLine() {
        let error = #expect(throws: SettingsError.self) { try workload(Self.minimal + #"seed: "a\nb\e""#) }
        #expect(error?.description == #"w.yaml:5: seed: expected a non-negative integer, found 'a\x0ab\x1b'"#)
    }

    @Test func readingStopsAtTheSizeLimit() throws {
        try withFile(Data(repeating: 0x61, count: 100)) { path in
            let text = try InputText.read(path, sizeMax: 100)
            #expect(text.count == 100)
            #expect(refusal { try InputText.read(path, sizeMax: 99) }?.reason == "the file is too large")
        }
    }
}
