import APIClient
import APISchema
import Console
import FileAPI
package import LocalCluster
import Primitives

/// A token to create, with its scopes by name.
package struct NewToken: Sendable {
    package struct Created: Sendable {
        package let id: UInt64
        package let secret: String
        /// Nil for a bearer token.
        package let accessKeyID: String?
        /// Such as `read access to volume 'data'`.
        package let access: String
    }

    private static let operation = "token create"

    private let name: String
    package var volumes: [String] = []
    package var shares: [String] = []
    /// Without any scope, the token covers the target's environment.
    package var environments: [String] = []
    package var write = false
    package var admin = false
    package var s3 = false
    private let lifetime: Duration?

    package init(name: String, expires: String?) throws {
        let isPlain = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
        guard isPlain, (1...64).contains(name.count) else {
            throw CommandFailure.usage(Self.operation, "'\(name)'", "invalid name", hint: "use 1 to 64 of A-Z a-z 0-9 - _ .")
        }
        guard TokenList.id(name) == nil else {
            throw CommandFailure.usage(Self.operation, "'\(name)'", "this name looks like a token id", hint: "choose another name")
        }
        let seconds = try expires.map { try RetentionText.seconds($0, "--expires", Self.operation) }
        guard seconds != 0 else {
            throw CommandFailure.usage(Self.operation, "--expires", "the duration must be at least 1s", hint: "omit it for no expiry")
        }
        self.name = name
        lifetime = seconds.map { .seconds($0) }
    }

    package func create(_ target: ClientTarget, _ connection: Connection) async throws -> Created {
        let (scopes, access) = try await resolveScopes(target, connection)
        let client = connection.client
        if let holder = TokenList.valid(named: name, in: try await client.tokens()).first { throw taken(by: holder) }
        let created: (id: UInt64, secret: String)
        var accessKeyID: String?
        do throws(FileFailure) {
            if s3 {
                let keys = try await client.createS3Token(about: name, scopes: scopes, expiresIn: lifetime)
                (created, accessKeyID) = ((keys.id, keys.secret), keys.accessKeyID)
            } else {
                created = try await client.createToken(about: name, scopes: scopes, expiresIn: lifetime)
            }
        } catch {
            throw error.naming("'\(name)'")
        }
        // The catalog does not keep names unique. Of two concurrent commands, the one with the lower id wins.
        let tokens = (try? await client.tokens()) ?? []
        if let holder = TokenList.valid(named: name, in: tokens).first(where: { $0.id < created.id }) {
            try await client.revokeToken(created.id)
            throw taken(by: holder)
        }
        return Created(id: created.id, secret: created.secret, accessKeyID: accessKeyID, access: access)
    }

    private func taken(by holder: TokenReport) -> CommandFailure {
        CommandFailure.usage(
            Self.operation, "'\(name)'", "a valid token (id \(holder.id)) already has this name",
            hint: "choose another name, or run `atoll token revoke \(name)` first")
    }

    private func resolveScopes(_ target: ClientTarget, _ connection: Connection) async throws -> ([TokenScope], String) {
        guard !admin else { return ([.admin], "admin access to the cluster") }
        var scopes: [TokenScope] = []
        var labels: [String] = []
        func add(_ scope: TokenScope, _ label: String) {
            guard !scopes.contains(scope) else { return }
            scopes.append(scope)
            labels.append(label)
        }
        for (kind, names) in [(FilesystemKind.volume, volumes), (FilesystemKind.nfs, shares)] {
            let lookup = FilesystemVerb(kind: kind, verb: "list", target: target, says: Self.operation)
            for name in names {
                let found = try await lookup.find(name, connection)
                add(.filesystem(found.id, write: write), "\(kind.noun) '\(found.label)'")
            }
        }
        for name in scopes.isEmpty && environments.isEmpty ? [target.environment] : environments {
            add(.environment(name, write: write), "environment '\(name)'")
        }
        return (scopes, "\(write ? "read and write" : "read") access to \(labels.joined(separator: ", "))")
    }
}
