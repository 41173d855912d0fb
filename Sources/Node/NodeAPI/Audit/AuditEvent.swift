import APISchema
package import Catalog
package import Primitives

/// One line of the audit log (docs/reference/audit-log.md). No field may hold a secret.
package struct AuditEvent: Sendable {
    package enum Kind: String, Sendable { case change, refusal, suppressed }
    package enum Interface: String, Sendable { case api, s3, nfs, peer }

    /// Longer text is cut, because clients choose some of it.
    private static let textLimit = 256

    package var kind: Kind
    package var interface: Interface?
    package var action: String?
    package var address: String?
    /// The client's address, as the node that forwarded the request reports it.
    package var forwardedFor: String?
    package var token: String?
    package var tokenID: UInt64?
    package var object: String?
    /// The part of the object, such as a tag, or the new object of a rename or a clone.
    package var detail: String?
    package var status: Int?
    package var error: String?
    var count: Int?

    package init(_ kind: Kind, _ interface: Interface?, action: String?, address: String?) {
        (self.kind, self.interface, self.action, self.address) = (kind, interface, action, address)
    }

    package mutating func identify(_ token: AccessToken) { (self.token, tokenID) = (token.about, token.id.rawValue) }

    /// Such as `volume main/data`.
    package static func name(of record: FilesystemRecord) -> String { name(record.kind, record.environment, record.label) }

    package static func name(_ kind: FilesystemKind, _ environment: EnvironmentName, _ name: String) -> String {
        "\(kind.word) \(text(environment))/\(name)"
    }

    package static func text(_ environment: EnvironmentName) -> String {
        environment.workspace == EnvironmentName.main.workspace ? environment.name : "\(environment.workspace)/\(environment.name)"
    }

    func line(node: String, at time: WallTime) -> [UInt8] {
        var writer = JSONWriter()
        writer.object { writer in
            writer.field("time", time.rfc3339)
            writer.field("node", node)
            writer.field("event", kind.rawValue)
            let texts: [(String, String?)] = [
                ("interface", interface?.rawValue), ("action", action), ("object", object), ("detail", detail), ("token", token),
                ("address", address), ("forwarded_for", forwardedFor), ("error", error),
            ]
            for case (let name, let text?) in texts {
                writer.field(name, String(decoding: text.utf8.prefix(Self.textLimit), as: UTF8.self))
            }
            if let tokenID { writer.field("token_id", tokenID) }
            if let status { writer.field("status", status) }
            if let count { writer.field("count", count) }
        }
        return writer.bytes + [UInt8(ascii: "\n")]
    }
}
