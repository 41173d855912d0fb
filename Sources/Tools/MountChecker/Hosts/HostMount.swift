import Foundation

/// A mount that a child process serves in the foreground. It stands for one host.
struct HostMount: Sendable {
    /// The fields of a mount record that the check reads.
    private struct Record: Decodable {
        struct Owner: Decodable {
            let pid: Int32
        }

        let owner: Owner
        let node: UInt64?
    }

    /// Options for a volume's mount without background commits.
    static let manualCommits = ["--commit-every", "0"]

    let cluster: HostCluster
    let path: String
    let region: HostCluster.Region
    let process: HostProcess

    /// Starts the process. `path` may hold the mount of a process that was killed.
    init(_ source: String, at path: String, in region: HostCluster.Region, _ options: [String], of cluster: HostCluster) throws {
        self.cluster = cluster
        self.path = path
        self.region = region
        mkdir(path, 0o755)
        let arguments = [cluster.program, "mount", source, path, "--region", region.rawValue, "--foreground", "--end-with-input"]
        process = try cluster.spawner.start(arguments + options, log: cluster.newLog(), isLeashed: true)
    }

    subscript(name: String) -> String { "\(path)/\(name)" }

    /// The id of the node that serves the mount, or its region if the record names no node.
    var servingNode: String { record?.node.map { "\($0)" } ?? region.rawValue }

    func waitUntilServing() throws {
        var (parent, root, space) = (stat(), stat(), statvfs())
        try SystemCallFailure.require("stat", cluster.directory) { stat(cluster.directory, &parent) }
        let isServing = try pollHost(for: 60) {
            if let status = process.status { throw MountViolation("\(path): `atoll mount` exited with code \(status): \(process.output)") }
            // A dead mount still answers `stat` from the kernel's cache, but not `statvfs`.
            return statvfs(path, &space) == 0 && stat(path, &root) == 0 && root.st_dev != parent.st_dev
        }
        guard isServing else { throw MountViolation("\(path): not mounted after 60 s") }
        // Commands find the mount by its record, which is written just after the kernel has the mount.
        _ = pollHost(for: 2) { record != nil }
    }

    /// Does what `sync MOUNTPOINT` does.
    func commitOnce() throws { try HostFile(path, O_RDONLY | O_DIRECTORY).sync() }

    /// Commits by `fsync` of the mount point, or sometimes by the slower command.
    func commit(_ random: inout HostRandom) throws {
        if random.oneIn(4) { try cluster.require(["volume", "commit", path]) } else { try cluster.retryingAfterFaults(commitOnce) }
    }

    func reload() throws { try cluster.require(["volume", "reload", path]) }

    /// Waits for the process to end, and returns its exit code.
    func waitForExit() throws -> Int32 {
        guard let status = process.wait(seconds: HostCluster.commandTimeout) else {
            throw MountViolation("\(path): the mount process did not exit in \(Int(HostCluster.commandTimeout)) s")
        }
        return status
    }

    func unmount() throws {
        try cluster.require(["unmount", path])
        _ = try waitForExit()
    }

    /// Ends the process, which fails every call that is blocked in the mount.
    func kill() {
        process.send(SIGKILL)
        _ = process.wait(seconds: 10)
    }

    /// Removes the mount of a dead process from the kernel. The first command is for root, and the second for other users.
    func detach() {
        let script = #"umount --lazy --no-canonicalize "$0" || fusermount3 -uz "$0""#
        _ = try? cluster.spawner.start(["sh", "-c", script, path], log: "/dev/null").wait(seconds: 10)
    }

    private var record: Record? {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: cluster.records)) ?? []
        return names.filter { $0.hasSuffix(".json") }
            .compactMap { FileManager.default.contents(atPath: "\(cluster.records)/\($0)") }
            .compactMap { try? JSONDecoder().decode(Record.self, from: $0) }
            .first { $0.owner.pid == process.pid }
    }
}
