import APISchema
import Console
import Foundation
import Primitives
import Transport

/// Creates the secrets of a cluster on real machines, and issues identities to its nodes and NFS clients.
package enum Certificates {
    static let defaultDays = 365

    /// Creates the certificate authority, the gossip key and the admin token. Returns the new cluster's id.
    package static func createAuthority(in directory: String) throws -> String {
        guard !ClusterAuthority.exists(in: directory) else {
            throw CommandFailure.usage("ca init", directory, "a certificate authority already exists", hint: "choose another directory")
        }
        try LocalFiles.makeDirectory(directory, mode: 0o700)
        let id = Base62.encode(high: .random(in: .min ... .max), low: .random(in: .min ... .max))
        do {
            try ClusterAuthority.create(clusterID: id).save(to: directory)
            try KeyRing.create().save(to: "\(directory)/gossip-keys")
            try LocalFiles.write("atoll-" + Hex.encode(try randomBytes(32)) + "\n", to: "\(directory)/admin-token", secret: true)
        } catch let error as TransportError {
            throw CommandFailure("ca init", directory, error.description)
        }
        return id
    }

    /// Writes a node's key and certificate, and the cluster's shared secrets, to `output`. Returns the cluster's id.
    package static func issue(node: UInt64, hosts: [String], days: Int, from authority: String, to output: String) throws -> String {
        try check(days: days, "ca issue")
        guard !TLSIdentity.exists(in: output) else {
            throw CommandFailure.usage("ca issue", output, "an identity already exists", hint: "choose another directory")
        }
        do {
            let identity = try ClusterAuthority.load(from: authority).issue(
                node: NodeID(node), hosts: hosts + ["localhost", "127.0.0.1", "::1"], validity: .days(days))
            try LocalFiles.makeDirectory(output, mode: 0o700)
            try identity.save(to: output)
            try copySecrets(from: authority, to: output)
            warnIfShortened(days: days, by: authority)
            return identity.clusterID
        } catch let error as TransportError {
            throw CommandFailure("ca issue", authority, error.description)
        }
    }

    package static func issue(client: String, days: Int, from authority: String, to output: String) throws {
        try check(days: days, "ca issue")
        guard !ClientIdentity.exists(in: output) else {
            throw CommandFailure.usage("ca issue", output, "an identity already exists", hint: "choose another directory")
        }
        do {
            let identity = try ClusterAuthority.load(from: authority).issue(client: client, validity: .days(days))
            try LocalFiles.makeDirectory(output, mode: 0o700)
            try identity.save(to: output)
            warnIfShortened(days: days, by: authority)
        } catch let error as TransportError {
            throw CommandFailure("ca issue", authority, error.description)
        }
    }

    /// Renews the certificate in `directory`. Returns whose it is, its file, and its new expiry in RFC 3339.
    package static func renew(in directory: String, days: Int?, from authority: String) throws -> (
        holder: String, path: String, expires: String
    ) {
        if let days { try check(days: days, "ca renew") }
        do throws(TransportError) {
            let renewed = try ClusterAuthority.load(from: authority).renew(in: directory, days: days)
            warnIfShortened(days: days ?? defaultDays, by: authority)
            return (renewed.holder, renewed.path, renewed.expires.rfc3339)
        } catch {
            throw CommandFailure("ca renew", error.object, error.cause, hint: error.advice)
        }
    }

    /// Warns if the CA in `directory` expires more than a day before a certificate of `days` would.
    static func warnIfShortened(days: Int, by directory: String) {
        guard let end = (try? ClusterAuthority.load(from: directory))?.expires,
            end.seconds < Int64(time(nil) + (days - 1) * 86_400)
        else { return }
        let path = Terminal.escaped(directory)
        Terminal.error(
            "warning: the CA expires at \(end.rfc3339), so its certificates expire then, not in \(days) days; "
                + "run `atoll ca renew \(path) \(path)`, renew them again, and give the new ca.pem to every client")
    }

    static func check(days: Int, _ operation: String) throws {
        guard (1...3_650).contains(days) else {
            throw CommandFailure.usage(operation, "--days \(days)", "out of range", hint: "specify 1 to 3650 days")
        }
    }

    /// What every node has: beside its own identity, so that one directory goes to the machine.
    private static func copySecrets(from authority: String, to output: String) throws {
        for name in ["gossip-keys", "admin-token"] where LocalFiles.exists("\(authority)/\(name)") {
            try LocalFiles.write(try LocalFiles.text("\(authority)/\(name)"), to: "\(output)/\(name)", secret: true)
        }
    }
}
