import APIClient
package import APISchema
import Console
import FileAPI
import Foundation
package import LocalCluster
package import Primitives

/// What the verbs of both kinds share: finding a file system by name or id, and telling failures in
/// the words of the verb.
package struct FilesystemVerb: Sendable {
    package let kind: FilesystemKind
    /// `put`, `ls`, …
    let verb: String
    let target: ClientTarget
    /// Refuse a network file system that lives elsewhere.
    let requireLocal: Bool
    /// The verb that was said, where it is another one.
    let says: String?

    package init(kind: FilesystemKind, verb: String, target: ClientTarget, requireLocal: Bool = false, says: String? = nil) {
        self.kind = kind
        self.verb = verb
        self.target = target
        self.requireLocal = requireLocal
        self.says = says
    }

    /// Verbs that use files, and so pay for the distance.
    private var usesFiles: Bool { ["ls", "put", "get", "rm", "cp", "mount", "run"].contains(verb) }

    package var operation: String { says ?? "\(kind.word) \(verb)" }

    /// Without a `rule`, the command stays on its node.
    package func run<Result: Sendable>(whenStalled rule: StallRule? = nil, _ body: (Connection) async throws -> Result) async throws
        -> Result
    {
        try await Connection.run(target.cluster, .region(target.region), limit: target.limit, operation, whenStalled: rule, body)
    }

    /// For a command that changes files in its own session. A volume's changes have no effect before `Files.commit`.
    func ruleForChanges() -> StallRule {
        guard kind == .nfs else { return StallRule.repeating() }
        return StallRule.failing("outcome unknown: some changes may have been applied; check with `atoll nfs ls` before retrying")
    }

    /// The file system of that name in the environment, or of that id.
    package func find(_ name: String, _ connection: Connection) async throws -> FilesystemReport {
        let found = try await look(name, connection)
        if kind == .nfs, usesFiles { try await warnOfDistance(found, connection) }
        return found
    }

    /// Once a command: what it costs to use it from here.
    private func warnOfDistance(_ found: FilesystemReport, _ connection: Connection) async throws {
        var here = connection.region
        if here.isEmpty { here = try await connection.client.status().region.name }
        guard here != found.region.name else { return }
        guard !requireLocal else {
            throw CommandFailure(
                operation, "'\(found.label)'", "it lives in \(found.region.name), and this client is in \(here)",
                hint: "use --region \(found.region.name), or omit --require-local")
        }
        let pair = try await connection.client.regions().first {
            ($0.from.name == here && $0.to == found.region) || ($0.to.name == here && $0.from == found.region)
        }
        let distance = DistanceReport(from: RegionID(here), region: found.region, roundTripMilliseconds: pair?.medianMilliseconds)
        Terminal.error("warning: \(distance.words(found.label))")
    }

    private func look(_ name: String, _ connection: Connection) async throws -> FilesystemReport {
        do {
            guard let id = FilesystemID(name) else {
                return try await connection.client.filesystem(kind: kind, environment: target.environment, name: name)
            }
            guard id.kind == kind else {
                let isShared = ["ls", "put", "get", "rm", "cp", "rename", "delete", "clone", "configure", "log", "restore"].contains(verb)
                let hint = isShared ? "use `atoll \(id.kind.word) \(verb)`" : "see `atoll \(kind.word) list`"
                throw CommandFailure(operation, name, "it is a \(id.kind.noun), not a \(kind.noun)", hint: hint)
            }
            return try await connection.client.filesystem(id)
        } catch let failure as FileFailure where failure.code == .notFound {
            let isEnvironment = failure.has(.missingEnvironment)
            throw CommandFailure(
                operation, isEnvironment ? failure.object : "'\(name)'", failure.cause,
                hint: isEnvironment ? "`atoll environment list` lists the environments" : failure.hint,
                reason: isEnvironment ? nil : .unknownName)
        } catch let failure as FileFailure where failure.code == .wrongKind {
            // Of what is there already; verbs that make something tell the same of a name that is taken.
            var told = CommandFailure(failure, "\(kind.word) ls")
            told.operation = operation
            if ["main", "default/main"].contains(target.environment) { told.reason = .unknownName }
            throw told
        }
    }

    func path(_ text: String) throws -> FilePath {
        guard let path = FilePath(text) else {
            throw CommandFailure.usage(operation, text, "a path cannot contain \"..\" or exceed 4,096 bytes")
        }
        return path
    }

    /// Connects, finds the file system `name` and runs `body` in a new session on it.
    package func session<Result: Sendable>(
        on name: String, readOnly: Bool, version: VersionReference? = nil, whenStalled rule: StallRule? = nil,
        _ body: (Files) async throws -> Result
    ) async throws -> Result {
        try await run(whenStalled: rule) { connection in
            try await session(try await find(name, connection), connection, readOnly: readOnly, version: version, body)
        }
    }

    /// A region that cannot reach a volume's leader stays readable, at the last version that it has.
    private static func warnIfStale(_ files: Files) async throws {
        let status = try await files.sessionStatus()
        guard status.mayBeStale else { return }
        let cause = "the leader of \(Terminal.escaped(files.label)) is unreachable"
        Terminal.error("warning: \(cause), so \(status.version) may not be the newest version; see `atoll status`")
    }

    /// Runs `body` in a session that ends with it. A volume's `put` and `get` open it on a node with a replica, if they can reach one.
    package func session<Result: Sendable>(
        _ filesystem: FilesystemReport, _ connection: Connection, readOnly: Bool, version: VersionReference? = nil,
        _ body: (Files) async throws -> Result
    ) async throws -> Result {
        let replica: APIClient? = await transferClient(for: filesystem, connection)
        do {
            let result: Result = try await runSession(filesystem, connection, replica: replica, readOnly: readOnly, version: version, body)
            await replica?.shutdown()
            return result
        } catch {
            await replica?.shutdown()
            throw error
        }
    }

    /// Nil if the session belongs on the connection's node.
    private func transferClient(for filesystem: FilesystemReport, _ connection: Connection) async -> APIClient? {
        guard verb == "put" || verb == "get", let found = await connection.client.replicaClient(for: filesystem) else { return nil }
        // A sibling would not report its waits.
        await found.shutdown()
        return connection.reportingClient(at: found.address, operation)
    }

    private func runSession<Result: Sendable>(
        _ filesystem: FilesystemReport, _ connection: Connection, replica: APIClient?, readOnly: Bool, version: VersionReference?,
        _ body: (Files) async throws -> Result
    ) async throws -> Result {
        let client: APIClient = replica ?? connection.client
        let version = try await client.resolve(optional: version, in: filesystem.id)
        let options = SessionOptions(readOnly: readOnly, version: version, userID: geteuid(), groupID: getegid(), attributeCache: .zero)
        let names = FailureNames(filesystem, operation)
        let id = try await names.run { try await client.openSession(filesystem.id, options: options) }
        let files = Files(connection, names, session: id, replica: replica)
        do {
            if kind == .volume, readOnly, version == nil { try await names.run { try await Self.warnIfStale(files) } }
            let result = try await names.run { try await body(files) }
            try? await client.closeSession(id)
            return result
        } catch {
            // Retries would delay the report of the failure.
            try? await client.closeSession(id, isPatient: false)
            throw error
        }
    }
}
