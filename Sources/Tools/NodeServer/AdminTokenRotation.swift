import APIClient
import Console
import FileAPI
import Foundation
package import LocalCluster
import Primitives
import Transport

/// Replaces the admin token in three steps: add, use, remove. The file goes from `old` to `old new`, `new old` and `new`.
///
/// A new token carries its generation (`atoll-2-…`), so the file alone shows which step comes next.
package enum AdminTokenRotation {
    package enum Step: Int, Sendable {
        case added = 1
        case used, removed
    }

    private static let operation = "token rotate-admin"
    private static let reloadTimeout = Duration.seconds(20)

    /// Takes all remaining steps on a local cluster. Stopped and paused nodes read the file when they run again.
    package static func rotate(_ directory: ClusterDirectory) async throws {
        let cluster = try ClusterFile.require(directory, operation)
        try await directory.locked(operation) {
            let path = directory.tokenFile
            let before = try read(path)
            var tokens = before
            if tokens.count == 1 {
                tokens = try next(after: tokens, path).tokens
                try write(tokens, to: path)
            }
            let new = try newest(of: tokens, path)
            let unaware = try await nodes(of: cluster, directory, thatDoNot: .accept, new)
            guard unaware.isEmpty else {
                try write(before, to: path)
                throw CommandFailure(
                    operation, unaware.joined(separator: ", "), "the new token was not loaded, so nothing changed",
                    hint: "read the node's log")
            }
            try write([new], to: path)
            for old in tokens where old != new {
                let stale = try await nodes(of: cluster, directory, thatDoNot: .reject, old)
                guard stale.isEmpty else {
                    throw CommandFailure(
                        operation, stale.joined(separator: ", "), "the token was replaced, but the old one may still be accepted here",
                        hint: "restart the node")
                }
            }
        }
    }

    /// Takes one step in the token file at `path`.
    package static func advance(_ path: String) throws -> Step {
        let (step, tokens) = try next(after: try read(path), path)
        try write(tokens, to: path)
        return step
    }

    private static func next(after tokens: [String], _ path: String) throws -> (step: Step, tokens: [String]) {
        guard tokens.count > 1 else {
            let secret = Hex.encode(try randomBytes(32))
            return (.added, tokens + ["atoll-\(generation(of: tokens[0]) + 1)-\(secret)"])
        }
        let new = try newest(of: tokens, path)
        return tokens[0] == new ? (.removed, [new]) : (.used, [new] + tokens.filter { $0 != new })
    }

    private static func newest(of tokens: [String], _ path: String) throws -> String {
        let highest = tokens.map { generation(of: $0) }.max()
        let candidates = tokens.filter { generation(of: $0) == highest }
        guard candidates.count == 1 else {
            throw CommandFailure(
                operation, path, "it has several tokens, and this command added none of them",
                hint: "remove all lines but the token in use, then repeat the command")
        }
        return candidates[0]
    }

    /// 1 for a token that no rotation created.
    private static func generation(of token: String) -> UInt64 {
        let parts = token.split(separator: "-")
        guard parts.count == 3, parts[0] == "atoll", let number = UInt32(parts[1]) else { return 1 }
        return UInt64(number)
    }

    private static func read(_ path: String) throws -> [String] {
        do {
            return try AdminTokenFile.read(path)
        } catch var failure as CommandFailure {
            failure.operation = operation
            if !LocalFiles.exists(path) { failure.hint = "name a directory that `atoll ca init` created" }
            throw failure
        }
    }

    private static func write(_ tokens: [String], to path: String) throws {
        try LocalFiles.write(tokens.joined(separator: "\n") + "\n", to: path, secret: true)
    }

    private enum Verdict { case accept, reject }

    /// Waits until every running node gives `verdict` on `token`. Returns the names of those that do not in time.
    private static func nodes(
        of cluster: ClusterFile, _ directory: ClusterDirectory, thatDoNot verdict: Verdict, _ token: String
    ) async throws -> [String] {
        let end = ContinuousClock.now + reloadTimeout
        var pending = cluster.nodes.map(\.name)
        while true {
            var remaining: [String] = []
            for name in pending {
                guard let ready = ReadyFile.read(directory.ready(name)), ready.process.state == .running,
                    let address = LiveNetwork.http(ready, directory)
                else { continue }
                if await self.verdict(on: token, at: address) != verdict { remaining.append(name) }
            }
            pending = remaining
            if pending.isEmpty || ContinuousClock.now >= end { return pending }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    /// Nil if the node does not answer.
    private static func verdict(on token: String, at address: String) async -> Verdict? {
        let options = APIClientOptions(timeout: .seconds(3), connectTimeout: .seconds(1), retryFor: .zero)
        let client = APIClient(address: address, token: token, options: options)
        var verdict: Verdict? = .accept
        do throws(FileFailure) { _ = try await client.members() } catch { verdict = error.has(.tokenRejected) ? .reject : nil }
        await client.shutdown()
        return verdict
    }
}
