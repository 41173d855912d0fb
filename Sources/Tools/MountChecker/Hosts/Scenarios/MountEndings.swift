import Foundation
import Synchronization

/// Threads append and sync while a volume's mount gets SIGTERM or SIGKILL. Every synced byte must be published in the end.
///
/// These scenarios restart nodes themselves and ignore `--faults`, because an unmount during an outage waits for 60 s.
final class MountEndings {
    /// One thread's file.
    private final class Log: Sendable {
        let name: String
        let content = StampedContent(size: 0)
        /// A write that failed may still have arrived, so the file may have up to `attempted` bytes.
        let sizes = Mutex((synced: 0, attempted: 0))

        init(name: String) { self.name = name }
    }

    /// The event between a kill and the recovery.
    private enum Interlude: String, CaseIterable {
        case restart = "a restart of its node"
        case readOnlyMount = "a read-only mount at its path"
        case nothing = "no other event"
    }

    private let run: ScenarioRun
    private let volume: HostVolume
    private let reader: HostReader
    private var random: HostRandom
    private var logs: [Log] = []
    /// The region of this round's mounts.
    private var region = HostCluster.Region.away

    init(_ run: ScenarioRun) throws {
        self.run = run
        random = run.newRandom()
        volume = try HostVolume(run)
        reader = try HostReader(run)
    }

    func checkTermination() throws {
        try run.rounds(atLeast: 2, injectsFaults: false) { number in
            region = HostCluster.Region.allCases[number % 2]
            let mount = try startMount()
            let status = try write(to: mount, until: SIGTERM)
            try run.step("after SIGTERM and exit code \(status)") {
                if status == 0 { try volume.inspect(expectSyncedBytes) } else { try recover(mount, byMounting: random.oneIn(2)) }
            }
        }
    }

    func checkKills() throws {
        // Any six consecutive rounds cover all combinations.
        let offset = random.below(6)
        try run.rounds(atLeast: 3, injectsFaults: false) { number in
            let interlude = Interlude.allCases[(number + offset) % 3]
            region = random.pick(HostCluster.Region.allCases)
            let mount = try startMount()
            let node = mount.servingNode
            _ = try write(to: mount, until: SIGKILL)
            try run.step("after SIGKILL and \(interlude.rawValue)") {
                switch interlude {
                case .restart:
                    try run.restart(node)
                case .readOnlyMount:
                    let visitor = try run.mount(volume.source, as: "mount", in: region, ["--read-only"])
                    _ = try unmount(visitor)
                case .nothing:
                    break
                }
                try recover(mount, byMounting: (number + offset) % 2 == 0)
            }
        }
    }

    private func startMount() throws -> HostMount {
        try run.mount(volume.source, as: "mount", in: region, ["--commit-every", random.oneIn(3) ? "1" : "0"])
    }

    /// Sends `signal` to the mount while the threads write, and returns its exit code.
    private func write(to mount: HostMount, until signal: Int32) throws -> Int32 {
        for log in logs { try HostFile.remove(mount[log.name]) }
        logs = (0..<8).map { _ in Log(name: run.uniqueName("log")) }
        // The files are opened first, because the path leads to the local disk once the mount has ended.
        let files = try logs.map { try HostFile(mount[$0.name], O_WRONLY | O_CREAT | O_APPEND) }
        let signalAfter = run.operations + 20 + random.below(run.completedRounds < 3 ? 200 : 1_500)
        let wasSignalled = Atomic(false)
        try run.alongside(threads: logs.count) { [run, logs] index, isActive, random in
            defer { try? files[index].close() }
            do {
                while isActive() {
                    let isEnding = wasSignalled.load(ordering: .relaxed)
                    try Self.append(to: logs[index], files[index], syncing: isEnding || !random.oneIn(4), run, &random)
                    if isEnding { usleep(UInt32(random.below(4_000))) }
                }
            } catch is SystemCallFailure where wasSignalled.load(ordering: .sequentiallyConsistent) {}
        } body: {
            let isReady = try pollHost(for: 120) {
                try run.checkpoint()
                return run.operations >= signalAfter && logs.allSatisfy { $0.sizes.withLock { $0.synced > 0 } }
            }
            guard isReady else { throw MountViolation("\(mount.path): appends and syncs did not finish in 120 s") }
            wasSignalled.store(true, ordering: .sequentiallyConsistent)
            mount.process.send(signal)
            // The threads write for as long as the mount lets them, so that writes race with its last commit.
            _ = mount.process.wait(seconds: 20)
        }
        return try mount.waitForExit()
    }

    private static func append(to log: Log, _ file: HostFile, syncing: Bool, _ run: ScenarioRun, _ random: inout HostRandom) throws {
        var content = log.content
        let end = log.sizes.withLock { $0.attempted }
        content.size = min(StampedContent.sizeMax, end + 1 + random.below(random.oneIn(50) ? 30_000 : 300))
        log.sizes.withLock { $0.attempted = content.size }
        try file.append(content, from: end)
        run.count()
        guard syncing else { return }
        try file.sync()
        log.sizes.withLock { $0.synced = content.size }
        run.count()
    }

    private func recover(_ dead: HostMount, byMounting: Bool) throws {
        var mount = dead
        if byMounting {
            mount = try startMount()
            try run.step("in a new mount at the same path") { try expectSyncedBytes(in: mount.path) }
        }
        let outcome = try unmount(mount)
        try run.step("after \(outcome)") { try volume.inspect(expectSyncedBytes) }
    }

    /// Exit code 1 is permitted: it can report the loss of changes after the last sync.
    private func unmount(_ mount: HostMount) throws -> HostCluster.Outcome {
        let outcome = try run.cluster.attempt(["unmount", mount.path])
        guard outcome.status <= 1 else { throw MountViolation("\(outcome)") }
        _ = try run.step("after \(outcome)") { try mount.waitForExit() }
        return outcome
    }

    private func expectSyncedBytes(in directory: String) throws {
        for log in logs {
            let sizes = log.sizes.withLock { $0.synced...$0.attempted }
            guard access("\(directory)/\(log.name)", F_OK) == 0 else {
                throw MountViolation("\(log.name) is missing, although \(sizes.lowerBound) bytes were synced")
            }
            try reader.expectPrefix(of: log.content, sizes: sizes, in: HostFile("\(directory)/\(log.name)"))
        }
    }
}
