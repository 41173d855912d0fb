import Foundation
import Primitives
import TestSupport
import Testing

/// Clients of three nodes open, close and give up parts of their opens at random, while leaders are paused and cut off and connections
/// break. An OPEN is refused if and only if RFC 8881 §9.7 would refuse it at one server.
@Suite struct ShareHistoryTests {
    private struct Open {
        let client: Int
        let file: Int
        let owner: String
        let access: Int
        var deny: Int
    }

    private struct Run {
        let server: ClusterServer
        let driver: ServerDriver
        var opens: [Open] = []
        var granted = 0
        var refused = 0

        init(seed: UInt64) throws {
            server = ClusterServer(seed: seed, node: 1, hasFaults: true)
            driver = ServerDriver(server)
            try say("server")
            try say("share s")
            // Before anything happens: nodes with clients stay up.
            for node in 1...3 { try say("at node=\(node)") }
            for client in 0..<3 {
                try say("at node=\(client + 1)")
                try say("client c\(client)")
            }
            for file in 0..<2 {
                try ask(0, "putrootfh", "lookup s", "open f\(file) how=unchecked mode=666", "getfh >f\(file)", "close current")
            }
        }

        @discardableResult
        func say(_ line: String, _ input: String = "") throws -> String {
            let command = try ScriptCommand(line, input: input)
            server.prepare(for: command)
            return try driver.run(command)
        }

        /// The last result. Clients ask again for as long as they are told to, and the others renew their leases meanwhile.
        @discardableResult
        func ask(_ client: Int, _ operations: String...) throws -> String {
            for _ in 0..<60 {
                for other in (0..<3).filter({ $0 != client }) + [client] {
                    try say("at node=\(other + 1)")
                    if other != client { try say("compound client=c\(other)") }
                }
                let last = try say("compound client=c\(client)", operations.joined(separator: "\n")).split(separator: "\n").last ?? ""
                guard last.hasSuffix(" delay") else { return String(last) }
                server.wait(.seconds(1))
            }
            return "no end of delays"
        }

        mutating func open(_ wanted: Open) throws {
            let name = wanted.owner
            let told = try ask(
                wanted.client, "putfh f\(wanted.file)", "open access=\(wanted.access) deny=\(wanted.deny) by=\(name) >\(name)")
            let isRefused = opens.contains { $0.file == wanted.file && ($0.access & wanted.deny != 0 || $0.deny & wanted.access != 0) }
            #expect(told.hasPrefix(isRefused ? "open shareDenied" : "open ok"), "seed \(server.seed): \(wanted) beside \(opens)")
            if isRefused { refused += 1 } else { (granted, opens) = (granted + 1, opens + [wanted]) }
        }

        mutating func narrow(_ place: Int, closes: Bool) throws {
            let held = opens[place]
            let operation = closes ? "close \(held.owner)" : "open_downgrade \(held.owner) access=\(held.access) deny=0 >\(held.owner)"
            let told = try ask(held.client, "putfh f\(held.file)", operation)
            #expect(told.contains(" ok"), "seed \(server.seed)")
            if closes { opens.remove(at: place) } else { opens[place].deny = 0 }
        }
    }

    @Test(arguments: 0..<UInt64(ClusterScriptTests.seeds))
    func refusesWhatOneServerWould(seed: UInt64) throws {
        var run = try Run(seed: seed)
        var chance = SeededGenerator(seed: seed)
        for step in 0..<60 {
            if chance.below(5) < run.opens.count {
                try run.narrow(chance.below(run.opens.count), closes: chance.below(4) > 0)
            } else {
                // Some are open before anybody denies.
                let deny = step < 5 || chance.below(2) == 0 ? 0 : 1 + chance.below(3)
                try run.open(
                    Open(client: chance.below(3), file: chance.below(2), owner: "o\(step)", access: 1 + chance.below(3), deny: deny))
            }
        }
        #expect(run.granted > 0 && run.refused > 0 && run.server.disturbances > 0)
        #expect(run.server.violations.isEmpty)
    }
}
