import Foundation
import Synchronization

/// Programs on two hosts of a network file system race to claim the same jobs, while the node of one of them restarts.
///
/// Each job must have exactly one winner, also where a restart has lost the reply to its claim.
final class JobClaims: Sendable {
    private enum Method: String, CaseIterable {
        case unlink, rename, link, symlink, mkdir, create
    }

    /// The pairs of threads, and the jobs of each pair in a round.
    private static let (lanes, jobs) = (6, 12)

    private let run: ScenarioRun
    private let hosts: [HostMount]

    init(_ run: ScenarioRun) throws {
        self.run = run
        let source = try run.createNetworkFilesystem()
        hosts = [try run.mount(source, as: "home", in: .home), try run.mount(source, as: "away", in: .away)]
    }

    func check() throws {
        var random = run.newRandom()
        try run.rounds(atLeast: 2) { round in
            let names = (0..<Self.lanes * Self.jobs).map { "\(round)/job-\($0)" }
            try HostFile.makeDirectory(hosts[0]["\(round)"])
            for name in names { try HostFile(hosts[0][name], O_WRONLY | O_CREAT).close() }
            // Both kernels know the names, so that the losers' claims reach the cluster too.
            for name in names { _ = access(hosts[1][name], F_OK) }
            let winners = try race(for: names, restarting: random.pick(hosts), after: random.below(names.count))
            for (number, name) in names.enumerated() where winners[number] != 1 {
                throw MountViolation("\(winners[number]) hosts have claimed \(name) by \(Self.method(number).rawValue)")
            }
        }
    }

    private static func method(_ job: Int) -> Method { Method.allCases[(job + job / lanes) % Method.allCases.count] }

    /// Returns the number of winners of each job.
    private func race(for names: [String], restarting victim: HostMount, after claims: Int) throws -> [Int] {
        let winners = Mutex([Int](repeating: 0, count: names.count))
        let start = run.operations
        try run.alongside(threads: 2 * Self.lanes) { index, _, _ in
            for job in stride(from: index / 2, to: names.count, by: Self.lanes) {
                try self.run.checkpoint()
                if try self.claim(self.hosts[index % 2][names[job]], by: Self.method(job), host: index % 2) {
                    winners.withLock { $0[job] += 1 }
                }
                self.run.count()
            }
        } body: {
            let node = victim.servingNode
            while run.operations < start + claims, run.failure == nil { usleep(200) }
            try run.restart(node)
        }
        return winners.withLock { $0 }
    }

    /// Returns false if the other host was first.
    private func claim(_ path: String, by method: Method, host: Int) throws -> Bool {
        let status =
            switch method {
            case .unlink: unlink(path)
            case .rename: rename(path, "\(path).\(host)")
            case .link: link(path, path + ".claim")
            case .symlink: symlink("job", path + ".claim")
            case .mkdir: mkdir(path + ".claim", 0o755)
            case .create: mknod(path + ".claim", S_IFREG | 0o644, 0)
            }
        let code = errno
        guard status == 0 || code == (method == .unlink || method == .rename ? ENOENT : EEXIST) else {
            throw MountViolation("\(method.rawValue) of \(path): \(String(cString: strerror(code)))")
        }
        return status == 0
    }
}
