import Foundation
import Testing

/// The rules for the parts of the node (docs/internals/architecture.md#parts-of-the-node). Swift's `private` ends at a file, and most
/// parts have several, so these tests keep their state private.
@Suite struct NodePartsTests {
    /// Each part, the name that others use for it, and the types that may call it.
    private static let parts: [(type: String, name: String, callers: [String])] = [
        ("Admission", "admission", []), ("FileLeader", "fileLeader", []), ("RemoteFileClient", "remoteFiles", []),
        ("ChunkMaintenance", "maintenance", []), ("Rebalancer", "rebalancer", []), ("ReplicaChecker", "checker", []),
        ("Expiry", "expiry", []),
        ("Surveyor", "surveyor", ["Rebalancer", "ProgressReporter"]), ("VolumeSessions", "volumes", volumeWorkers),
        (
            "ContentMover", "mover",
            ["FileLeader", "VolumeSessions", "ChunkMaintenance", "Surveyor", "CommitDurability", "ProgressReporter", "WaitReport"]
                + volumeWorkers
        ),
    ]
    /// They have no state of their own, and work on that of `VolumeSessions`.
    private static let volumeWorkers = ["VolumeCommitter", "SessionResumer"]

    /// The lines of each top-level type and its extensions. Relies on the formatter's indentation.
    static func types(in lines: [String]) -> [String: [String]] {
        var types: [String: [String]] = [:]
        for (start, line) in lines.enumerated() where !line.hasPrefix(" ") && line.hasSuffix("{") {
            guard let type = line.prefixMatch(of: /(?:[@\w]+ )*(?:struct|class|actor|enum|extension) (\w+)/)?.1 else { continue }
            types[String(type), default: []] += lines[start...].prefix { $0 != "}" } + ["}"]
        }
        return types
    }

    private static func storedProperties(_ lines: [String]) -> [String] {
        lines.compactMap { line in
            guard let member = line.prefixMatch(of: /[ ]{4}((?:[@\w()]+ )*)(?:var|let) (\w+)[^={]*([={]|$)/) else { return nil }
            return member.1.contains("static") || member.3 == "{" ? nil : String(member.2)
        }
    }

    /// What the types do with the parts that they must not.
    private static func violations(_ types: [String: [String]]) -> [String] {
        var found: [String] = []
        for part in parts {
            // A property that is `private(set)` is meant to be read.
            let state = storedProperties((types[part.type] ?? []).filter { !$0.contains("private(set)") })
            for (type, lines) in types where type != part.type {
                let words = lines.map { $0.components(separatedBy: "//")[0] }.joined(separator: " ")
                    .split { !$0.isLetter && !$0.isNumber && $0 != "." }.map { $0.split(separator: ".").map(String.init) }
                if type != "NodeState", !part.callers.contains(type), words.contains([part.type]) {
                    found.append("\(type) uses \(part.type)")
                }
                guard part.type != "VolumeSessions" || !volumeWorkers.contains(type) else { continue }
                for path in words where zip(path, path.dropFirst()).contains(where: { $0 == part.name && state.contains($1) }) {
                    found.append("\(type) accesses \(path.joined(separator: "."))")
                }
            }
        }
        return found.sorted()
    }

    /// The stored properties that other types can set, in `type` and in the node's types that it exposes.
    private static func settableState(of type: String, _ types: [String: [String]]) -> [String] {
        types[type, default: []].flatMap { line -> [String] in
            guard let member = line.prefixMatch(of: /[ ]{4}(?:package )?var (\w+)(?::| =) (\w*)[^={]*([={]|$)/), member.3 != "{" else {
                return []
            }
            let inner = String(member.2)
            return types[inner] == nil || inner == "Counters" ? ["\(type).\(member.1)"] : settableState(of: inner, types)
        }
    }

    /// The lines that replace a property of `NodeServices`, or do more than append to its effects and add to its counters.
    private static func rawChanges(_ types: [String: [String]]) -> [String] {
        types.filter { $0.key != "NodeServices" }.flatMap { type, lines in
            lines.filter { line in
                line.contains(/node\.(?:\w+|counters\.\w+) -?=\s/)
                    || type != "NodeState" && line.replacing("into: &node.effects", with: "").contains("node.effects")
            }.map { "\(type): \($0.trimmingCharacters(in: .whitespaces))" }
        }.sorted()
    }

    private let node: [String: [String]]

    init() throws { node = Self.types(in: try ImportTests.sources("NodeCore").flatMap(ImportTests.lines)) }

    @Test func partsKeepToThemselves() { #expect(Self.violations(node) == []) }

    @Test func servicesChangeOnlyThroughNamedOperations() {
        #expect(Self.settableState(of: "NodeServices", node) == ["NodeServices.effects", "NodeServices.counters"])
        #expect(Self.rawChanges(node) == [])
    }

    @Test func openStateOfServicesIsFound() {
        let types: [String: [String]] = [
            "NodeServices": ["    var groups: Replicas", "    var stalled: [NodeID] = []", "    private(set) var now: Instant"],
            "Replicas": ["    var raft: MultiRaft", "    private var table = Table()", "    var count: Int { 1 }"],
            "Cloner": ["node.groups = other", "node.counters.events = 0", "node.counters.events += 1", "node.effects.removeAll()"],
            "FileLeader": ["stages.drop(key, into: &node.effects)"],
        ]
        #expect(Self.settableState(of: "NodeServices", types) == ["Replicas.raft", "NodeServices.stalled"])
        #expect(
            Self.rawChanges(types) == [
                "Cloner: node.counters.events = 0", "Cloner: node.effects.removeAll()", "Cloner: node.groups = other",
            ])
    }

    @Test func everyPartIsListedAndChecksItsInvariants() {
        let state = node["NodeState", default: []]
        #expect(state.count > 500)
        #expect(Set(Self.storedProperties(state)) == Set(Self.parts.map(\.name) + ["node"]))
        for part in Self.parts { #expect(state.contains { $0.contains("\(part.name).checkInvariants(") }) }
    }

    @Test func violationsAreFound() {
        let source = """
            struct FileLeader {
                var stages = ServerStages()
                var count: Int { 1 }
            }
            extension NodeState {
                func f() { _ = (fileLeader.count, self.fileLeader.stages.groups) }
            }
            enum Expiry {
                static func g(_ leader: inout FileLeader) {}
            }
            """
        let types = Self.types(in: source.components(separatedBy: "\n"))
        #expect(Self.violations(types) == ["Expiry uses FileLeader", "NodeState accesses self.fileLeader.stages.groups"])
        #expect(types.mapValues(\.count) == ["FileLeader": 4, "NodeState": 3, "Expiry": 3])
    }
}
