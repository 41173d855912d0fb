import Foundation
import Testing

/// A release runs beside its predecessor only. Code for lower feature levels exists only to read what they have stored.
@Suite struct FloorTests {
    private static func sources() throws -> [(path: String, text: String)] {
        try (ImportTests.table.keys.sorted() + ["atoll"]).flatMap(ImportTests.sources).map {
            (String($0.path.dropFirst(ImportTests.root.path.count)), try String(contentsOf: $0, encoding: .utf8))
        }
    }

    private static func numbers(after pattern: String, in text: String) throws -> [Int] {
        text.matches(of: try Regex("(?:\(pattern))(\\d+)")).compactMap { $0.last?.substring.flatMap { Int($0) } }
    }

    /// The levels that the code names, or compares a level with.
    private static func gates(in text: String) throws -> [Int] {
        try numbers(after: #"FeatureLevel\(|[fF]eatureLevel(?: \?\? 0)? (?:[<>]=?|[=!]=) "#, in: text)
    }

    @Test func noGateIsAtOrBelowTheFloor() throws {
        let all = try Self.sources()
        let release = try #require(all.first { $0.path.hasSuffix("/Release.swift") })
        let floor = try #require(try Self.numbers(after: "let floor: UInt16 = ", in: release.text).first)
        for (path, text) in all where !path.contains("/Replay/") {
            // The baseline is the meaning of a stored record without a level.
            let code = text.replacing(/let baseline = .*/, with: "")
            #expect(try Self.gates(in: code).allSatisfy { $0 > floor }, "\(path) checks a level that every running cluster has")
        }
    }

    @Test(arguments: ["let tags = FeatureLevel(9)", "status.featureLevel ?? 0 >= 9", "supportedFeatureLevel < 9"])
    func aGateIsFound(line: String) throws { #expect(try Self.gates(in: line) == [9]) }

    @Test func onlyTheReplayOfLogsUsesTheOldMerge() throws {
        let callers = try Self.sources().filter { !$0.path.contains("/Replay/") && $0.text.contains("InodeMerge(") }
        #expect(callers.map(\.path) == ["/Sources/Core/Namespace/Versions/MergeOutcome.swift"])
    }
}
