import Foundation
import Synchronization

/// Programs on two hosts of a network file system increment a counter under a lock, while nodes restart.
///
/// The counter's file gets new content at each increment. A holder must find what the last holder wrote, and no other holder.
/// It must also find the journal as the last holder has left it, because SQLite decides by that whether to roll back.
final class LockedCounter: Sendable {
    private struct State {
        var content = StampedContent(size: 100)
        var value = 0
        /// Nil if there is no journal.
        var journalSize: Int?
        /// The path by which the lock is held.
        var holder: String?
        /// The latest restart, for messages.
        var event = "before any restart"
    }

    private let run: ScenarioRun
    private let home: HostMount
    private let away: HostMount
    private let state = Mutex(State())

    init(_ run: ScenarioRun) throws {
        self.run = run
        let source = try run.createNetworkFilesystem()
        home = try run.mount(source, as: "home", in: .home)
        away = try run.mount(source, as: "away", in: .away)
        try HostFile.store(state.withLock { $0.content }, at: home["counter"])
    }

    func check() throws {
        var random = run.newRandom()
        try run.rounds(atLeast: 2) { number in
            let kind = random.pick(HostLock.allCases)
            try holdAcrossRestart(kind, ofPrimary: number % 2 == 1, &random)
            let increments = run.completedRounds < 2 ? 10 : 100
            try run.alongside(threads: 4) { index, _, random in
                let file = try HostFile([self.home, self.away][index % 2]["counter"], O_RDWR)
                let reader = try HostReader(self.run)
                for _ in 0..<increments {
                    try file.lock(kind)
                    try self.claim(file, kind)
                    try self.incrementAndUnlock(file, kind, reader, &random)
                }
            }
        }
    }

    /// One host holds the lock while its own node or the primary's restarts. On the other, one program polls and one waits.
    private func holdAcrossRestart(_ kind: HostLock, ofPrimary: Bool, _ random: inout HostRandom) throws {
        let (holder, other) = ofPrimary && random.oneIn(2) ? (home, away) : (away, home)
        // The leader is not known, so either all nodes of its region restart, or any one of them.
        let primary = random.oneIn(2) ? "home" : "home-\(1 + random.below(run.cluster.nodesPerRegion))"
        let target = ofPrimary ? primary : holder.servingNode
        let (file, reader) = (try HostFile(holder["counter"], O_RDWR), try HostReader(run))
        let downtime = Double(random.below(500)) / 1_000
        try file.lock(kind)
        try claim(file, kind)
        try run.alongside(threads: 2) { index, isActive, random in
            let (file, reader) = (try HostFile(other["counter"], O_RDWR), try HostReader(self.run))
            while isActive() {
                if try file.lock(kind, waiting: index == 1) {
                    try self.claim(file, kind)
                    return try self.incrementAndUnlock(file, kind, reader, &random)
                }
                self.run.count()
                usleep(20_000)
            }
        } body: {
            // In half of the rounds the restart finds unflushed writes.
            if random.oneIn(2) { try rewrite(file, &random) }
            state.withLock { $0.event = "after a restart of the \(ofPrimary ? "primary's" : "holder's") node" }
            try run.restart(target, downtime: downtime)
            // The holder stays idle for a while, and must keep the lock without a request of its own.
            usleep(UInt32(200_000 + random.below(800_000)))
            try incrementAndUnlock(file, kind, reader, &random)
        }
    }

    /// Records that `file` has just got the lock.
    private func claim(_ file: HostFile, _ kind: HostLock) throws {
        try state.withLock { state in
            if let holder = state.holder {
                throw MountViolation("\(state.event): \(file.path) got the exclusive \(kind) lock while \(holder) held it")
            }
            state.holder = file.path
        }
    }

    private func incrementAndUnlock(_ file: HostFile, _ kind: HostLock, _ reader: HostReader, _ random: inout HostRandom) throws {
        let (content, value, event) = state.withLock { ($0.content, $0.value, $0.event) }
        try run.step("\(event), under \(kind), at counter value \(value)") {
            try reader.expect(content, in: file, by: reader.method(&random))
            try checkJournal(of: file, &random)
            try rewrite(file, &random)
            state.withLock { $0.holder = nil }
            try file.unlock(kind)
        }
    }

    /// Compares the journal with the model, and sometimes changes it for the next holder.
    private func checkJournal(of file: HostFile, _ random: inout HostRandom) throws {
        let (path, expected) = (file.path + "-journal", state.withLock { $0.journalSize })
        var status = stat()
        var found: Int?
        do {
            try SystemCallFailure.require("stat", path) { stat(path, &status) }
            found = status.st_size
        } catch let failure as SystemCallFailure where failure.code == ENOENT {}
        guard found == expected else {
            let sizes = [found, expected].map { $0.map { "\($0) bytes" } ?? "no file" }
            throw MountViolation("stat of \(path) found \(sizes[0]), expected \(sizes[1])")
        }
        guard random.oneIn(3) else { return }
        let size = expected != nil && random.oneIn(2) ? nil : 8 + random.below(6_000)
        if let size { try HostFile.store(StampedContent(size: size), at: path) } else { try HostFile.remove(path) }
        state.withLock { $0.journalSize = size }
    }

    private func rewrite(_ file: HostFile, _ random: inout HostRandom) throws {
        let content = StampedContent(size: 8 + random.below(6_000))
        try file.overwrite(with: content)
        state.withLock { state in
            state.content = content
            state.value += 1
        }
        run.count()
    }
}
