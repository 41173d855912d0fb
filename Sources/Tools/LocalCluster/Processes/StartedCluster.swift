package import Console
import Foundation

/// A local cluster after its stopped nodes were started.
package struct StartedCluster: Sendable {
    package let file: ClusterFile
    let directory: ClusterDirectory
    /// The nodes that this process started. Nodes that were already running are not included.
    package let children: [NodeLauncher.Child]
    /// One failure for each node that did not start.
    package let failures: [CommandFailure]

    // MARK: Starting

    /// Creates or grows the cluster, and starts the nodes that are not running. Throws if no node runs afterwards.
    package static func start(_ request: ClusterRequest, in directory: ClusterDirectory, leash: NodeLauncher.Leash, stop: StopRequest)
        async throws
        -> StartedCluster
    {
        try request.prepare(directory)
        return try await directory.locked("up") { try await launch(try await request.apply(to: directory), directory, leash, stop) }
    }

    private static func launch(_ file: ClusterFile, _ directory: ClusterDirectory, _ leash: NodeLauncher.Leash, _ stop: StopRequest)
        async throws -> StartedCluster
    {
        let holder = ReadyFile.read(directory.holder)?.process
        if leash == .none, let holder, holder.state != .gone {
            Terminal.error(
                "warning: --detach cannot detach this cluster: it stops with the `atoll up` that runs in the foreground "
                    + "(process \(holder.pid)); stop that first")
        }
        // A command that starts nothing, such as a change of the map, must not take the leash from an `up` in the foreground.
        let isRunning =
            file.nodes.allSatisfy { directory.state(of: $0) != .gone }
            && (file.network == .loopback || LiveNetwork.running(directory) != nil)
        var launcher = try NodeLauncher(directory: directory, leash: isRunning && leash == .hold ? .join : leash)
        var children: [NodeLauncher.Child] = []
        var failed: [CommandFailure] = []
        do {
            launcher.network = try await router(file, directory, launcher)
            for node in file.nodes where directory.state(of: node) == .gone {
                children.append(try launcher.start(node))
            }
            let started = children
            let launcher = launcher
            let ended = try await withThrowingTaskGroup(of: [(child: NodeLauncher.Child, why: CommandFailure)].self) { group in
                group.addTask { try await launcher.settle(started, bound: .seconds(60)) }
                group.addTask {
                    let cause = await stop.wait()
                    if !Task.isCancelled { throw CommandFailure("up", directory.path, "stopped by \(cause)") }
                    return []
                }
                let first = try await group.next() ?? []
                group.cancelAll()
                return first
            }
            children.removeAll { child in ended.contains { $0.child.pid == child.pid } }
            failed = ended.map(\.why)
            let running = file.nodes.count - failed.count
            for place in failed.indices where running > 0 {
                failed[place].hint += "; the other \(running == 1 ? "node runs" : "\(running) nodes run")"
            }
            if running == 0, let last = failed.last {
                for failure in failed.dropLast() { Terminal.error("atoll: \(Terminal.escaped(failure.description))") }
                throw last
            }
        } catch {
            await end(children)
            // A router that was there before has other nodes to serve.
            if file.nodes.allSatisfy({ directory.state(of: $0) == .gone }) {
                await LiveNetwork.stop(directory)
            }
            throw error
        }
        return StartedCluster(file: file, directory: directory, children: children, failures: failed)
    }

    /// The router of a cluster with network namespaces: the one that runs, or a new one. Nodes whose router is
    /// gone have no links any more, and start anew behind the new one.
    private static func router(_ file: ClusterFile, _ directory: ClusterDirectory, _ launcher: NodeLauncher) async throws -> LiveNetwork? {
        guard case .namespaces = file.network else { return nil }
        if let running = LiveNetwork.running(directory) {
            if LiveNetwork.counters(directory) != nil { return running }
            // It is about to end, or hangs.
            if !(await running.process.waitUntilGone(.seconds(2))) { await LiveNetwork.stop(directory) }
        }
        let (stopped, _) = await Stopper.stop(file, directory)
        if stopped > 0 { Terminal.error("the router had exited; restarting \(stopped) nodes that lost their links") }
        return try await LiveNetwork.start(file, directory, launcher)
    }

    // MARK: Supervising

    /// Until a signal, or until all nodes have ended by `atoll down`; tells of nodes that end in between.
    package func supervise(until stop: StopRequest, isQuiet: Bool) async throws {
        let ending = await withTaskGroup(of: Ending.self) { group in
            group.addTask {
                _ = await stop.wait()
                return .asked
            }
            group.addTask {
                var living = children
                while !Task.isCancelled {
                    living.removeAll { child in
                        var status: Int32 = 0
                        guard waitpid(child.pid, &status, WNOHANG) == child.pid else { return false }
                        if status != 0 { Terminal.error("\(child.node.name) \(NodeLauncher.words(status))") }
                        return true
                    }
                    // Nodes that someone restarted are not children of this process.
                    let isAnyRunning = file.nodes.contains { directory.state(of: $0) != .gone }
                    if living.isEmpty, !isAnyRunning { break }
                    if file.network != .loopback, LiveNetwork.running(directory) == nil {
                        return .routerEnded
                    }
                    try? await Task.sleep(for: .milliseconds(200))
                }
                return .allEnded
            }
            let first = await group.next() ?? .allEnded
            group.cancelAll()
            return first
        }
        guard ending != .allEnded else {
            await LiveNetwork.stop(directory)
            if !isQuiet { Terminal.line("All nodes have exited.") }
            return
        }
        if !isQuiet { Terminal.line("Stopping…") }
        let (_, killed) = await Stopper.stop(file, directory)
        await Self.end(children)
        if !killed.isEmpty { Terminal.error("did not stop in time and had to be killed: \(killed.joined(separator: ", "))") }
        if ending == .routerEnded {
            throw CommandFailure(
                "up", "router", "it exited, which disconnected the regions; the nodes were stopped",
                hint: "see \(directory.routerLog), then `atoll up`")
        }
    }

    private enum Ending { case asked, allEnded, routerEnded }

    /// Ends children that may not have become ready.
    private static func end(_ children: [NodeLauncher.Child]) async {
        func living() -> [NodeLauncher.Child] {
            children.filter { child in
                var status: Int32 = 0
                return waitpid(child.pid, &status, WNOHANG) == 0
            }
        }
        for child in living() { kill(child.pid, SIGTERM) }
        for _ in 0..<250 where !living().isEmpty { try? await Task.sleep(for: .milliseconds(20)) }
        for child in living() {
            kill(child.pid, SIGKILL)
            var status: Int32 = 0
            waitpid(child.pid, &status, 0)
        }
    }
}
