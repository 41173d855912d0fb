package import APIClient
import APISchema
import Console
import FileAPI
import Foundation
import Primitives

/// Lists and revokes tokens. A token's name is its description in the API.
package enum TokenList {
    package static func show(_ client: APIClient, all: Bool, json: Bool) async throws {
        let tokens = try await client.tokens().filter { all || $0.state == .valid }.sorted { $0.id < $1.id }
        var names: [String: String] = [:]
        for filesystem in try await client.filesystems() {
            names[filesystem.id.description] = "\(filesystem.id.kind.word) \(filesystem.environment)/\(filesystem.label)"
        }
        let rows = tokens.map { token in Row(token: token, scopes: token.scopes.map { label(ofScope: $0, names) }) }
        guard !json else { return Show.json("tokens", rows) }
        var table = Table(">Id", "Name", "State", "Scopes", "Expires at", "Created at")
        for row in rows {
            let token = row.token
            table.add(
                "\(token.id)", token.about.isEmpty ? "-" : token.about, token.state.rawValue,
                row.scopes.joined(separator: ", ") + (token.accessKeyID == nil ? "" : " (S3)"),
                token.expires?.rfc3339 ?? "never", token.created.rfc3339)
        }
        table.show()
    }

    /// Revokes the token with this id or name. Returns the line to print. Repeating it is not an error.
    package static func revoke(_ nameOrID: String, _ client: APIClient) async throws -> String {
        let wanted = id(nameOrID)
        let matches = try await client.tokens().filter { wanted == nil ? !nameOrID.isEmpty && $0.about == nameOrID : $0.id == wanted }
        let valid = matches.filter { $0.state == .valid }
        guard valid.count <= 1 else {
            throw CommandFailure.usage(
                "token revoke", "'\(nameOrID)'", "\(valid.count) valid tokens have this name",
                hint: "give an id from `atoll token list`")
        }
        guard let token = valid.first ?? matches.max(by: { $0.id < $1.id }) else {
            throw CommandFailure("token revoke", "'\(nameOrID)'", "there is no such token", hint: "see `atoll token list`")
        }
        let label = "'\(Terminal.escaped(token.about))' (id \(token.id))"
        guard token.state != .revoked else { return "Token \(label) is already revoked." }
        // Also if it has expired: this machine's clock may be ahead of the nodes'.
        try await client.revokeToken(token.id)
        return "Revoked token \(label)."
    }

    /// Accepts `7`, and `token-7` as the catalog records the author of a change.
    static func id(_ text: String) -> UInt64? { UInt64(text.hasPrefix("token-") ? text.dropFirst(6) : text[...]) }

    static func valid(named name: String, in tokens: [TokenReport]) -> [TokenReport] {
        tokens.filter { $0.about == name && $0.state == .valid }
    }

    /// Replaces the file system id in a scope of the API by its name. A deleted file system keeps its id.
    private static func label(ofScope scope: String, _ names: [String: String]) -> String {
        guard let colon = scope.lastIndex(of: ":"), let name = names[String(scope[..<colon])] else { return scope.filter { $0 != "'" } }
        return name + scope[colon...]
    }

    private struct Row: JSONEncodable {
        let token: TokenReport
        let scopes: [String]

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("id", token.id)
                $0.field("name", token.about)
                $0.field("state", token.state.rawValue)
                $0.field("scopes", strings: scopes)
                $0.field("created_at", token.created.rfc3339)
                $0.field("created_by", token.createdBy)
                $0.field("expires_at", token.expires?.rfc3339)
                $0.field("revoked_at", token.revoked?.rfc3339)
                $0.field("access_key_id", token.accessKeyID)
            }
        }
    }
}

extension TokenReport {
    fileprivate enum State: String { case valid, expired, revoked }

    fileprivate var state: State {
        guard revoked == nil else { return .revoked }
        guard let expires else { return .valid }
        return Double(expires.nanoseconds) / 1e9 <= Date().timeIntervalSince1970 ? .expired : .valid
    }
}
