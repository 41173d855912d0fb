import Foundation
import TestSupport
import Testing

/// Scripts of compounds, sent to the servers of a simulated cluster.
@Suite struct ClusterScriptTests {
    /// Of the scripts for a server alone, those whose replies no fault may change.
    private static let steady = [
        "access", "acl", "allocate", "births", "closing", "files", "locks", "names", "refused", "restart", "rules", "set-id", "two",
    ]
    /// They send requests again themselves, or count on time or on their connections.
    private static let delicate = ["calls", "courtesy", "full", "kept-replies", "moved", "sessions", "shares", "tls", "zero"]
    private static let folder = Script.files()[0].deletingLastPathComponent()

    /// At a node of the home region, and at a far one.
    @Test(arguments: steady + delicate, [0, 3])
    func repliesAsAServerAlone(_ name: String, node: Int) throws {
        try Self.run(name, ClusterServer(seed: 1, node: node, hasFaults: false))
    }

    @Test(arguments: steady)
    func andSoUnderFaults(_ name: String) throws {
        var disturbances = 0
        for seed in 0..<Self.seeds {
            let server = ClusterServer(seed: UInt64(seed), node: seed % 4, hasFaults: true)
            try Self.run(name, server)
            disturbances += server.disturbances
        }
        #expect(disturbances > 0)
    }

    /// What a fault does change is in scripts that bring it about.
    @Test(arguments: ["leader-lost", "recall", "shares"])
    func scriptedFaults(_ name: String) throws {
        for seed in 0..<Self.seeds { try Self.run("Cluster/" + name, ClusterServer(seed: UInt64(seed), node: 3, hasFaults: false)) }
    }

    static let seeds = Tier.count("ATOLL_SCRIPT_SEEDS", quick: 2, long: 8)

    private static func run(_ name: String, _ server: ClusterServer) throws {
        let driver = ServerDriver(server)
        var values = ChosenValues()
        var isOver = false
        // Each command gives what is expected: ATOLL_REWRITE must not put a cluster's replies into these scripts.
        _ = try Script.run(folder.appendingPathComponent(name + ".txt")) { command in
            // From there on a script is about file systems in memory that fail as they are told to.
            isOver = isOver || ["fail", "refuse"].contains(command.name)
            guard !isOver else { return command.expected }
            server.prepare(for: command)
            let told: String
            do { told = try driver.run(command) } catch { told = "error: \(error)" }
            if !values.agree(told, command.expected) {
                Issue.record("\(command.file):\(command.line), seed \(server.seed)\n--- expected\n\(command.expected)\n--- actual\n\(told)")
                isOver = true
            }
            return command.expected
        }
        #expect(server.violations.isEmpty, "\(name), seed \(server.seed)")
    }
}

/// Values that a server is free to choose: where a script has the same one twice, or another one, there must be the same, or another.
struct ChosenValues {
    private static let keys: Set = ["change", "fsid", "fileid", "mounted", "create"]
    private var expected: [String: String] = [:]
    private var told: [String: String] = [:]

    mutating func agree(_ text: String, _ script: String) -> Bool {
        let (words, wanted) = (Self.words(text), Self.words(script))
        return words.count == wanted.count && zip(words, wanted).allSatisfy { isSame($0, $1) }
    }

    private mutating func isSame(_ word: String, _ wanted: String) -> Bool {
        let key = word.prefix { $0 != "=" }
        guard Self.keys.contains(String(key)), wanted.hasPrefix(key + "=") else { return word == wanted }
        if told[wanted] == nil, expected[word] == nil { (told[wanted], expected[word]) = (word, wanted) }
        return told[wanted] == word && expected[word] == wanted
    }

    private static func words(_ text: String) -> [String] {
        // So is what counts as a hole (RFC 7862 §15.11): a node's small files have none.
        text.split(separator: "\n").map { $0.hasPrefix("seek ok") ? "seek ok" : $0 }.flatMap {
            $0.split(separator: " ").map(String.init) + ["\n"]
        }
    }
}
