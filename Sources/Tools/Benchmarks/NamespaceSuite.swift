import APISchema
import Console
import Experiments
import Namespace
import Primitives

/// `atoll bench namespace`: measures one file system's state machine without log, network or disk.
package enum NamespaceSuite {
    private static let rounds = 5
    private static let perDirectory = 100

    private struct Figure: JSONEncodable {
        let name: String
        /// Commands per second, of the clock.
        let rate: Spread

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("command", name)
                $0.field("per_s", rate)
            }
        }
    }

    package static func run(files: Int, json: Bool) async throws {
        let others = OtherWork()
        let rounds = try await Interruptible.run("bench namespace") { stop in
            try await Interruptible.thread { try (0..<Self.rounds).map { _ in try Self.round(files, stop) } }
        }
        let figures = rounds[0].commands.indices.map { place in
            Figure(name: rounds[0].commands[place].name, rate: Spread(rounds.map { $0.commands[place].perSecond }))
        }
        let digest = Spread(rounds.map { $0.digestMilliseconds })
        let busy = others.cores()
        OtherWork.warn(busy)
        if json {
            return Show.json { writer in
                writer.object {
                    BenchHeader.write(to: &$0, disk: nil)
                    $0.field("files", files)
                    $0.field("commands", figures)
                    $0.field("digest_ms", digest)
                    $0.field("cores_used_by_others", busy)
                }
            }
        }
        BenchHeader.show(". \(files) files; median of \(Self.rounds) rounds (lowest–highest).")
        var table = Table("Command", ">Per second")
        for figure in figures { table.add(figure.name, figure.rate.text) }
        table.show()
        Terminal.line("Namespace digest after one change: \(digest.precise) ms.")
    }

    private struct Round: Sendable {
        var commands: [(name: String, perSecond: Double)] = []
        var digestMilliseconds = 0.0
    }

    /// One file system from its making to its last file.
    private static func round(_ files: Int, _ stop: StopFlag) throws -> Round {
        var state = NamespaceState(settings: NamespaceSettings(salt: 7), time: WallTime(nanoseconds: 0))
        let context = CommandContext(time: WallTime(nanoseconds: 1_000_000_000))
        var round = Round()
        var directories: [InodeID] = []
        var made: [(inode: InodeID, entry: EntryName)] = []
        made.reserveCapacity(files)

        func apply(_ operation: NamespaceOperation) throws -> NamespaceReply {
            switch state.apply(operation, context: context) {
            case .success(let reply): return reply
            case .failure(let error): throw CommandFailure("bench namespace", "", "\(error)", hint: "this is a bug in atoll")
            }
        }
        func measure(_ name: String, _ count: Int, _ body: (Int) throws -> Void) throws {
            let lap = try Lap.measure {
                for index in 0..<count {
                    if index % 1_024 == 0 { try stop.check() }
                    try body(index)
                }
            }
            round.commands.append((name, Double(count) / max(lap.wallSeconds, 1e-9)))
        }
        try measure("make a directory", (files + perDirectory - 1) / perDirectory) { index in
            let reply = try apply(.makeDirectory(parent: .root, name: Array("d\(index)".utf8), mode: 0o755))
            if let inode = reply.object?.id { directories.append(inode) }
        }
        try measure("create a file", files) { index in
            let entry = EntryName(directory: directories[index / perDirectory], name: Array("f\(index)".utf8))
            let reply = try apply(.createFile(parent: entry.directory, name: entry.name, mode: 0o644, how: .exclusive))
            if let inode = reply.object?.id { made.append((inode, entry)) }
        }
        let bytes = [UInt8](repeating: 7, count: 100)
        try measure("write 100 bytes", files) { _ = try apply(.writeInline(inode: made[$0].inode, write: InlineWrite(bytes))) }
        try measure("rename a file", files) { index in
            let to = EntryName(directory: made[index].entry.directory, name: Array("r\(index)".utf8))
            _ = try apply(.rename(from: made[index].entry, to: to, how: .noReplace))
            made[index].entry = to
        }
        _ = state.namespaceDigest
        _ = try apply(.writeInline(inode: made[files / 2].inode, write: InlineWrite([1])))
        round.digestMilliseconds = Lap.measure { _ = state.namespaceDigest }.wallSeconds * 1_000
        try measure("remove a file", files) { _ = try apply(.unlink(parent: made[$0].entry.directory, name: made[$0].entry.name)) }
        return round
    }
}
