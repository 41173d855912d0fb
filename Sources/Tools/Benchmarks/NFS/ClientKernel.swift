import Console
import Foundation
import MountHost

/// A Linux kernel that runs as a process (Debian's `user-mode-linux`), for its NFS client: machines that measure may have none of their own.
/// Its root is this machine's, read-only, so that it runs the programs that are here, and its network has no way out but to the servers that
/// are named. What is asked of it goes through files.
final class ClientKernel: Sendable {
    /// Where it finds the first server that is not near; the others are at the ports that follow.
    static let (serverAddress, firstPort) = ("10.99.0.1", 2_049)
    private static let (startBound, stepBound) = (Duration.seconds(60), Duration.seconds(600))

    let folder: String
    private let shell: LeashedShell
    private let steps = StepCounter()
    /// Where it finds the servers.
    private let servers: [(host: String, port: String)]

    /// Fails where the machine lacks something, and names the packages.
    static func check() throws {
        let programs = [
            ("linux.uml", "user-mode-linux"), ("socat", "socat"), ("depmod", "kmod"), ("modprobe", "kmod"), ("mount.nfs4", "nfs-common"),
            ("ip", "iproute2"), ("tc", "iproute2"), ("unshare", "util-linux"),
        ]
        let missing = Set(programs.filter { MountPoint.run(["sh", "-c", "command -v \($0.0)"]) != 0 }.map(\.1)).sorted()
        guard missing.isEmpty else {
            throw CommandFailure(
                "bench nfs", "", "the client's kernel needs packages that are not installed: \(missing.joined(separator: ", "))",
                hint: "apt-get install \(missing.joined(separator: " "))")
        }
        guard geteuid() == 0, LocalFiles.exists("/dev/net/tun"), MountPoint.run(["unshare", "-n", "-m", "true"]) == 0 else {
            throw CommandFailure(
                "bench nfs", "", "the client's kernel needs root, /dev/net/tun and network namespaces", hint: "run it as root (sudo)")
        }
    }

    /// Runs `body` with such a kernel, which ends with it. `servers` are addresses of this machine; `isNear`: they are of loopback in a
    /// `BenchNetwork`, and it reaches them with nothing between.
    static func run<Result: Sendable>(
        in folder: String, servers: [String], isNear: Bool = false, _ body: (ClientKernel) async throws -> Result
    ) async throws -> Result {
        let kernel = try ClientKernel(in: folder, servers: servers, isNear: isNear)
        defer { kernel.shell.end() }
        _ = try await kernel.ask("true", within: startBound)
        return try await body(kernel)
    }

    private init(in folder: String, servers: [String], isNear: Bool) throws {
        self.folder = folder
        try LocalFiles.makeDirectory(folder + "/steps")
        try ClientScripts(folder: folder, servers: servers, isNear: isNear).write()
        self.servers = servers.enumerated().map { place, server in
            isNear ? ("127.0.0.1", String(server.split(separator: ":").last ?? "")) : (Self.serverAddress, "\(Self.firstPort + place)")
        }
        // By sockets of the file system, which pass from one network into the other.
        let ways = servers.enumerated().map { place, server in "socat UNIX-LISTEN:s\(place),fork TCP:\(server),nodelay" }
        let kernel = "TMPDIR=/dev/shm unshare \(isNear ? "" : "-n") -m -p -f --mount-proc --kill-child bash ./namespace"
        shell = try LeashedShell((isNear ? [] : ways) + [kernel], in: folder)
    }

    /// Has a script of bash run there and answers what it printed.
    @discardableResult
    func ask(_ script: String, within bound: Duration = stepBound) async throws -> String {
        let step = "\(folder)/steps/\(steps.next())"
        try LocalFiles.write(script + "\n", to: step)
        let end = ContinuousClock.now + bound
        while !LocalFiles.exists(step + ".status") {
            guard ContinuousClock.now < end else {
                throw CommandFailure("bench nfs", "the client's kernel", "no answer within \(bound.components.seconds) s\(said("console"))")
            }
            guard !LocalFiles.exists(folder + "/ended") else {
                throw CommandFailure("bench nfs", "the client's kernel", "it exited\(said("console"))")
            }
            try await Task.sleep(for: .milliseconds(10))
        }
        let status = try LocalFiles.text(step + ".status").trimmingCharacters(in: .whitespacesAndNewlines)
        guard status == "0" else {
            let words = String(step.dropFirst(folder.count + 1)) + ".errors"
            throw CommandFailure("bench nfs", "the client", "a step exited with status \(status)\(said(words))")
        }
        return try LocalFiles.text(step + ".output")
    }

    /// The last line of a file of it, as the end of an error.
    private func said(_ name: String) -> String {
        let last = (try? LocalFiles.text("\(folder)/\(name)"))?.split(separator: "\n").last
        return last.map { ": \($0)" } ?? ""
    }

    /// Mounts what the server of that place exports.
    func mount(_ export: String, of server: Int, at path: String) async throws {
        let options = "vers=4.2,port=\(servers[server].port),proto=tcp,sec=sys,hard,timeo=600,nosharecache"
        let mount = "mount.nfs4 '\(servers[server].host):/\(export)' '\(path)' -o '\(options)'"
        // A far node may hear of a new file system a moment later.
        try await ask("mkdir -p '\(path)'; for _ in {1..50}; do \(mount) && exit; sleep 0.1; done; exit 1", within: .seconds(60))
    }

    /// The round trip to all servers from now on, on top of what there is.
    func setRoundTrip(milliseconds: Int) async throws {
        try await ask("tc qdisc replace dev vec0 root netem delay \(milliseconds)ms limit 20000")
    }

    /// Its kernel forgets the files that nobody uses, with what was read of them: pages first, which hold the files.
    func forget() async throws { try await ask("sync; echo 3 > /proc/sys/vm/drop_caches") }

    /// Has this program do that there.
    func measure(_ measure: NFSMeasure, in root: String, count: Int, bytes: Int = 0, seed: UInt64) async throws -> NFSLap {
        try await self.measure(measure, in: [root], count: count, bytes: bytes, seed: seed)[0]
    }

    /// In several directories, in turns.
    func measure(_ measure: NFSMeasure, in roots: [String], count: Int, bytes: Int, seed: UInt64) async throws -> [NFSLap] {
        let places = roots.map { "'\($0)'" }.joined(separator: " ")
        let program = Executable.path
        let words = "bench nfs-probe \(measure.rawValue) \(places) --count \(count) --bytes \(bytes) --seed \(seed)"
        return try NFSLap.parse(try await ask("'\(program)' \(words)"))
    }
}
