import APIClient
import APISchema
import Console
import FileAPI
import Foundation
package import LocalCluster
import PacketRouter
import Primitives

/// Runs the program of `atoll run`: with private mounts, as an app, or inside a region's network namespace.
package struct ProgramLauncher {
    package struct Mount {
        let path: String
        /// Called once the directory at `path` exists, just before mounting.
        let settings: () throws -> MountSettings

        package init(path: String, settings: @escaping () throws -> MountSettings) {
            self.path = path
            self.settings = settings
        }
    }

    private let command: [String]
    private let cluster: any ClusterSelection
    private let environment: String
    private let region: String?
    private let app: String?

    /// `command` is the program and its arguments, and must not be empty. `app` names an app that lives as long as the program.
    package init(_ command: [String], target: ClientTarget, app: String?) {
        self.command = command
        (cluster, environment, region) = (target.cluster, target.environment, target.region)
        self.app = app
    }

    /// Does not return: this process becomes the program, dies by the program's signal, or throws `Exit` with its exit code.
    package func run(with mounts: [Mount]) async throws {
        guard !mounts.isEmpty || app != nil else { return try become(try namespace(isNeeded: true)) }
        if !mounts.isEmpty { try MountPoint.requireFUSE(helper: false) }
        guard RunNamespace.isInside else { try RunNamespace.enter() }
        if geteuid() != 0 { try MountPointCover.provide(mounts.map(\.path)) }
        let inheritance = RunCommand.Inheritance()
        try MountRecord.makeFolder()
        let status = try await withApp { variables in try await mounted(mounts[...], [], variables, inheritance) }
        rmdir(MountRecord.folder)
        guard status & 0x7f == 0 else { Signals.end(by: status & 0x7f) }
        throw Exit(status >> 8 & 0xff)
    }

    // MARK: Mounts

    /// Mounts `left` one by one, then runs the program. `points` are mounted already.
    private func mounted(
        _ left: ArraySlice<Mount>, _ points: [MountPoint], _ variables: [String: String?], _ inheritance: RunCommand.Inheritance
    ) async throws -> Int32 {
        guard let first = left.first else { return try await runProgram(points, variables, inheritance) }
        let place = try RunPlace(first.path)
        defer { place.release() }
        let settings = try first.settings()
        let all = points + [place.point]
        return try await MountRun(settings, place.point).run { try await mounted(left.dropFirst(), all, variables, inheritance) }
    }

    private func runProgram(_ points: [MountPoint], _ variables: [String: String?], _ inheritance: RunCommand.Inheritance) async throws
        -> Int32
    {
        var variables = variables
        // The program's own commands take flags.
        variables.updateValue(nil, forKey: OptionSyntax.variable)
        let endpoint = cluster.endpoint ?? ProcessInfo.processInfo.environment["ATOLL_ENDPOINT"]
        if cluster.dataDirectory != nil || endpoint == nil {
            // Absolute, so that it still names the cluster after the program changes its directory.
            variables.updateValue(ClusterDirectory(cluster.dataDirectory).path, forKey: "ATOLL_CLUSTER")
        }
        if let endpoint = cluster.endpoint {
            variables.updateValue(endpoint, forKey: "ATOLL_ENDPOINT")
            if let file = cluster.tokenFile { variables.updateValue(LocalFiles.absolute(file), forKey: "ATOLL_TOKEN_FILE") }
        }
        let line = try Self.reenteringDirectory(points) + words()
        let watch = RunWatch(points)
        try watch.start()
        defer { watch.stop() }
        let status = try await RunCommand.run(line, environment: variables, inheritance: inheritance)
        try watch.check()
        return status
    }

    /// A command prefix for a working directory at or below a mount point. The inherited directory is the local one that the mount
    /// hides, so the program must enter it again by name. A shell would drop variables whose names it does not accept.
    private static func reenteringDirectory(_ points: [MountPoint]) -> [String] {
        let directory = FileManager.default.currentDirectoryPath
        guard points.contains(where: { (directory + "/").hasPrefix($0.path + "/") }) else { return [] }
        return ["unshare", "--wd=\(directory)", "--"]
    }

    /// Where regions are network namespaces the program enters one by itself: this process stays where it is.
    private func words() throws -> [String] {
        guard cluster.endpoint == nil, try namespace(isNeeded: false) != nil else { return command }
        let program = Executable.path
        var words = [program, "run"]
        if let region { words += ["--region", region] }
        return words + ["--data-dir", ClusterDirectory(cluster.dataDirectory).path, "--"] + command
    }

    // MARK: The app

    /// It is kept alive by heartbeats, and ends with the program.
    private func withApp(_ body: ([String: String?]) async throws -> Int32) async throws -> Int32 {
        guard let app else { return try await body([:]) }
        return try await Connection.run(cluster, .any, "run") { connection in
            let lease: UInt32 = 30
            let made = try await connection.client.createApp(
                name: app, about: "atoll run \(command[0])", environment: environment, leaseSeconds: lease)
            let beats = Task {
                while !Task.isCancelled {
                    try? await Task.sleep(for: .seconds(Int64(lease) / 3))
                    _ = try? await connection.client.heartbeat(made.id)
                }
            }
            defer { beats.cancel() }
            let result: Result<Int32, any Error>
            do { result = .success(try await body(["ATOLL_APP": made.id.description])) } catch { result = .failure(error) }
            do throws(FileFailure) {
                _ = try await connection.client.stopApp(made.id.description, environment: environment, finished: true)
            } catch {
                // What it owns ends when its heartbeats have stopped.
                Terminal.error("atoll: the app \(made.id) could not be stopped: \(Terminal.escaped(error.description))")
            }
            return try result.get()
        }
    }

    // MARK: Regions as network namespaces

    /// Nil where the cluster's nodes are on loopback.
    private func namespace(isNeeded: Bool) throws -> String? {
        let directory = ClusterDirectory(cluster.dataDirectory)
        if !isNeeded, !LocalFiles.exists(directory.clusterFile) { return nil }
        let file = try ClusterFile.require(directory, "run")
        let place = region ?? file.regions[0]
        guard file.regions.contains(place) else { throw file.unknownRegion(place, "run") }
        guard let network = try LiveNetwork.require(file, directory, "run") else {
            guard isNeeded else { return nil }
            throw CommandFailure(
                "run", place, "this cluster shapes links inside its nodes, which does not affect other programs",
                hint: "create a cluster with `atoll up --network namespaces`, or give the program file systems with --mount")
        }
        return try network.namespace(place, "run")
    }

    /// Becomes the program, so that signals, input, output and the exit code are its own.
    private func become(_ namespace: String?) throws {
        let place = region ?? "the region"
        if let namespace {
            do throws(RouterError) { try NetworkNamespace.enter(namespace) } catch {
                throw CommandFailure("run", place, error.description, hint: geteuid() == 0 ? "see `atoll status`" : "run it as root (sudo)")
            }
        }
        setenv("ATOLL_CLUSTER", ClusterDirectory(cluster.dataDirectory).path, 1)
        var words: [UnsafeMutablePointer<CChar>?] = command.map { strdup($0) } + [nil]
        execvp(command[0], &words)
        throw CommandFailure("run", command[0], String(cString: strerror(errno)))
    }
}
