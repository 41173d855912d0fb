import APIClient
import APISchema
import Console
import FileAPI
import Foundation
package import LocalCluster
import Primitives
import Transport

/// Brings every node's `node.pem` and `ca.pem` in line with the CA directory, through the API of one node. No private key moves.
package struct CertificateRollout {
    /// The steps that replace the CA's key. Every node completes one before the next starts.
    package enum Step: String, CaseIterable, Sendable { case add, use, remove }

    package enum Revoked: Sendable {
        case certificate(file: String)
        case client(String)
    }

    private struct Selection: ClusterSelection {
        let dataDirectory: String?
        let endpoint: String?
        let tokenFile: String?
    }

    private struct Row: Sendable {
        let node: CatalogNodeReport
        let outcome: Result<Updated, CommandFailure>
    }

    private struct Updated: Sendable {
        let expires: WallTime
        let hasOwnHTTPS: Bool
    }

    /// What a node has reported; nil if it does not answer, or has no `http.certificate_file`.
    private struct InUse: Sendable {
        let node: CatalogNodeReport
        let certificate: CertificateFacts?
        let https: CertificateFacts?
    }

    /// Nodes reread the authorities for their own requests every second.
    private static let settling = Duration.seconds(2)

    private let operation: String
    private let path: String
    private let cluster: Selection
    private let json: Bool
    private let directory: AuthorityDirectory

    /// The directory's `ca.pem` and `admin-token` apply unless others are given.
    package init(_ operation: String, authority path: String, cluster: any ClusterSelection, json: Bool) throws {
        do { directory = try AuthorityDirectory(path) } catch { throw CommandFailure(operation, error) }
        if ClientTrust.defaultFile == nil { ClientTrust.setDefaultFile("\(path)/\(ClusterAuthority.certificateFile)") }
        let hasToken = ["ATOLL_TOKEN", "ATOLL_TOKEN_FILE"].contains { ProcessInfo.processInfo.environment[$0] != nil }
        let ownToken = hasToken || !LocalFiles.exists("\(path)/admin-token") ? nil : "\(path)/admin-token"
        self.cluster = Selection(dataDirectory: cluster.dataDirectory, endpoint: cluster.endpoint, tokenFile: cluster.tokenFile ?? ownToken)
        (self.operation, self.path, self.json) = (operation, path, json)
    }

    package func renew(days: Int?) async throws {
        if let days { try Certificates.check(days: days, operation) }
        try await finish(renewalDays: days ?? Certificates.defaultDays, "Renewed the certificates of all nodes.")
    }

    package func rotate(_ step: Step, days: Int?) async throws {
        if let days { try Certificates.check(days: days, operation) }
        func outOfOrder(_ cause: String, next: Step) -> CommandFailure {
            CommandFailure.usage(operation, path, cause, hint: "run it with --step \(next.rawValue) first")
        }
        switch step {
        case .add:
            guard directory.hasNextKey || !directory.hasOtherAuthority else { throw outOfOrder("a rotation is unfinished", next: .remove) }
            _ = try await certificates()
            try change { directory throws(TransportError) in try directory.addKey() }
            try await finish(
                renewalDays: nil, "All nodes trust the new key.\nNext: give \(path)/ca.pem to every client. Then run it with --step use.")
        case .use:
            guard directory.hasNextKey || directory.hasOtherAuthority else { throw outOfOrder("there is no new key", next: .add) }
            if directory.hasNextKey {
                try change { directory throws(TransportError) in try directory.addKey() }
                try await finish(renewalDays: nil, nil)
                try change { directory throws(TransportError) in try directory.useKey() }
            }
            try await finish(
                renewalDays: days ?? Certificates.defaultDays,
                "All nodes have certificates from the new key.\nNext: renew those of NFS clients. Then run it with --step remove.")
        case .remove:
            guard !directory.hasNextKey else { throw outOfOrder("the new key is not in use", next: .use) }
            guard directory.hasOtherAuthority || !directory.authority.retired.authorities.isEmpty else {
                throw outOfOrder("there is no old key", next: .add)
            }
            let signer = TrustBundle(directory.authority.signingPEM)
            for used in try await certificates() {
                guard used.certificate.map(signer.hasIssuer) == true else {
                    throw outOfOrder("\(used.node.name) is unreachable, or has a certificate from the old key", next: .use)
                }
                guard let https = used.https, directory.authority.trust.hasIssuer(of: https), !signer.hasIssuer(of: https) else { continue }
                throw CommandFailure(
                    operation, used.node.name, "its http.certificate_file is from the old key", hint: "replace that file first")
            }
            try change { directory throws(TransportError) in try directory.removeOldKey() }
            try await finish(renewalDays: nil, "No node trusts the old key.\nNext: give \(path)/ca.pem to every client again.")
        }
    }

    package func revoke(_ revoked: Revoked) async throws {
        let (entry, holder) = try entry(for: revoked)
        for used in try await certificates() where used.certificate?.keyRevocation == entry {
            throw CommandFailure(
                operation, used.node.name, "the node is using this key",
                hint: "give it a new one with `atoll ca issue` first, or remove the node")
        }
        try change { directory throws(TransportError) in try directory.revoke(entry) }
        try await finish(renewalDays: nil, "All nodes refuse \(holder).")
    }

    private func entry(for revoked: Revoked) throws -> (entry: String, holder: String) {
        switch revoked {
        case .client(let name):
            guard PeerName.isClusterID(name) else { throw CommandFailure.usage(operation, name, "a name is 1 to 64 of A-Z a-z 0-9 - _ .") }
            return ("client \(name)", "every certificate of client \(name)")
        case .certificate(let file):
            guard let facts = CertificateFacts(pem: try LocalFiles.text(file)), directory.authority.hasIssued(facts) else {
                throw CommandFailure.usage(operation, file, "it is not a certificate that this CA has issued")
            }
            guard facts.holder != "authority" else {
                throw CommandFailure.usage(
                    operation, file, "it is the CA's own certificate", hint: "replace its key with `atoll ca rotate`")
            }
            return (facts.keyRevocation, "this key of \(facts.holder)")
        }
    }

    private func change(_ body: (AuthorityDirectory) throws(TransportError) -> Void) throws {
        do { try body(directory) } catch { throw CommandFailure(operation, error) }
    }

    /// Fails if the cluster is not this CA's.
    private func certificates() async throws -> [InUse] {
        let found = try await forEachNode { client, node in
            let document = try? await client.certificate(of: node.id)
            return InUse(
                node: node, certificate: CertificateFacts(pem: document?.certificate ?? ""),
                https: CertificateFacts(pem: document?.https ?? ""))
        }
        guard found.contains(where: { $0.certificate.map(directory.authority.hasIssued) == true }) else {
            throw CommandFailure(
                operation, path, "no node has reported a certificate of this CA",
                hint: "check the CA directory, that the token is an admin's, and that the nodes run this version")
        }
        return found
    }

    private func forEachNode<Value: Sendable>(_ body: @escaping @Sendable (APIClient, CatalogNodeReport) async -> Value) async throws
        -> [Value]
    {
        try await Connection.run(cluster, .any, operation) { connection in
            let (client, nodes) = (connection.client, try await connection.client.nodes().filter { $0.state != "removed" })
            guard !nodes.isEmpty else { throw CommandFailure(operation, connection.node, "the node does not know the cluster yet") }
            let tasks = nodes.sorted { $0.id < $1.id }.map { node in Task { await body(client, node) } }
            var values: [Value] = []
            for task in tasks { values.append(await task.value) }
            return values
        }
    }

    /// Updates every node that answers, and then fails if one has not. Shows the result if there is a `conclusion` or a failure.
    private func finish(renewalDays: Int?, _ conclusion: String?) async throws {
        if let renewalDays { Certificates.warnIfShortened(days: renewalDays, by: path) }
        let (authority, operation) = (directory.authority, operation)
        let rows = try await forEachNode { client, node in
            do {
                return Row(node: node, outcome: .success(try await Self.update(node.id, client, authority, renewalDays)))
            } catch let error as TransportError {
                return Row(node: node, outcome: .failure(CommandFailure(operation, error)))
            } catch {
                return Row(node: node, outcome: .failure(CommandFailure(operation, "", (error as? FileFailure)?.cause ?? "\(error)")))
            }
        }
        try await Task.sleep(for: Self.settling)
        let missed = rows.filter { (try? $0.outcome.get()) == nil }.map(\.node.name)
        if conclusion != nil || !missed.isEmpty { show(rows) }
        guard missed.isEmpty else {
            throw CommandFailure(
                operation, missed.joined(separator: ", "), "not updated",
                hint: "fix the cause that is shown for each, then repeat the command")
        }
        if let conclusion, !json { for line in conclusion.split(separator: "\n") { Terminal.line(String(line)) } }
    }

    private static func update(_ node: NodeID, _ client: APIClient, _ authority: ClusterAuthority, _ renewalDays: Int?) async throws
        -> Updated
    {
        let current = try await client.certificate(of: node)
        let (update, expires) = try authority.update(of: node, from: (current.certificate, current.authorities), renewalDays: renewalDays)
        let updated = Updated(expires: expires, hasOwnHTTPS: current.https != nil)
        guard (current.certificate, current.authorities) != (update.certificate, update.authorities) else { return updated }
        let document = CertificateDocument(
            certificate: update.certificate, authorities: update.authorities, signature: Hex.encode(update.signature))
        let used = try await client.certificate(of: node, update: document)
        guard (used.certificate, used.authorities) == (update.certificate, update.authorities) else {
            throw FileFailure(.ioError, operation: "install", object: "certificate", cause: "the node does not use it; see the node's log")
        }
        return updated
    }

    private func show(_ rows: [Row]) {
        func fields(_ row: Row) -> (expires: String?, error: String?) {
            switch row.outcome {
            case .success(let updated): (updated.expires.rfc3339, nil)
            case .failure(let failure): (nil, failure.cause + (failure.hint.isEmpty ? "" : "; \(failure.hint)"))
            }
        }
        guard json else {
            var table = Table("Node", "Region", "Expires", "Result")
            for row in rows {
                let done = (try? row.outcome.get())?.hasOwnHTTPS == true ? "up to date; renew http.certificate_file yourself" : "up to date"
                table.add(row.node.name, row.node.region.name, fields(row).expires ?? "-", fields(row).error ?? done)
            }
            return table.show()
        }
        Show.json { writer in
            writer.object { writer in
                writer.key("nodes")
                writer.array { writer in
                    for row in rows {
                        writer.object {
                            $0.field("id", row.node.id.rawValue)
                            $0.field("name", row.node.name)
                            $0.field("expires_at", fields(row).expires)
                            $0.field("error", fields(row).error)
                        }
                    }
                }
            }
        }
    }
}

extension CommandFailure {
    fileprivate init(_ operation: String, _ error: TransportError) { self.init(operation, error.object, error.cause, hint: error.advice) }
}
