import APIClient
import APISchema
import Console
import LocalCluster
import Primitives

/// `nfs clients`, `nfs locks` and `nfs delegations`.
extension FilesystemVerb {
    private struct ClientRow: JSONEncodable {
        var filesystem: FilesystemReport
        var client: NFSClientReport
        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("filesystem", filesystem.label)
                $0.field("client", client)
            }
        }
    }

    package func listClients(of name: String?, json: Bool) async throws {
        try await run { connection in
            var found: [FilesystemReport] = []
            if let name {
                found = [try await find(name, connection)]
            } else {
                found = try await connection.client.filesystems(kind: .nfs, environment: target.environment)
            }
            var rows: [ClientRow] = []
            for filesystem in found {
                let state = try await connection.client.nfsState(filesystem.id)
                rows += state.clients.map { ClientRow(filesystem: filesystem, client: $0) }
            }
            if json { return Show.json("clients", rows) }
            var table = Table("Filesystem", "Client", "Address", "Version", "Region", "Node", ">Locks", ">Lease left")
            for row in rows {
                let client = row.client
                table.add(
                    row.filesystem.label, String(decoding: client.owner, as: UTF8.self), client.address, client.version,
                    client.region?.name ?? "-", client.node.description, String(client.locks),
                    leaseLeft(client))
            }
            table.show()
        }
    }

    package func listLocks(of name: String, json: Bool) async throws {
        try await run { connection in
            let state = try await connection.client.nfsState(try await find(name, connection).id)
            if json { return Show.json("locks", state.locks) }
            var table = Table("File", "Range", "Mode", "Holder", "Address", "Region", "Node", ">Lease left")
            for lock in state.locks {
                let client = state.clients.first { $0.number == lock.client && $0.node == lock.node }
                let end = lock.length.map { String(lock.start + $0) } ?? "end"
                let lease = client.map(leaseLeft)
                table.add(
                    place(lock.path, lock.inode), "\(lock.start)..\(end)", lock.isExclusive ? "write" : "read",
                    client.map { String(decoding: $0.owner, as: UTF8.self) } ?? "a mount or session", client?.address ?? "-",
                    lock.region?.name ?? "-", lock.node.description, lease ?? "-")
            }
            table.show()
        }
    }

    package func listDelegations(of name: String, json: Bool) async throws {
        try await run { connection in
            let state = try await connection.client.nfsState(try await find(name, connection).id)
            if json { return Show.json("delegations", state.delegations) }
            var table = Table("File", "Kind", "Holder", "Address", "Region", "Node", "Since", "Recalled", ">Lease left")
            for held in state.delegations {
                let client = state.clients.first { $0.number == held.client && $0.node == held.node }
                table.add(
                    place(held.path, held.inode), held.isForWriting ? "write" : "read",
                    client.map { String(decoding: $0.owner, as: UTF8.self) } ?? "-", client?.address ?? "-", held.region?.name ?? "-",
                    held.node.description, held.granted.rfc3339, held.isRecalled ? "yes" : "no",
                    client.map(leaseLeft) ?? "-")
            }
            table.show()
        }
    }
}

private func leaseLeft(_ client: NFSClientReport) -> String {
    client.leaseMilliseconds == 0 ? "over" : "\((client.leaseMilliseconds + 999) / 1_000) s"
}

/// Without a path its number, which `find -inum` finds in a mount.
private func place(_ path: [UInt8]?, _ inode: InodeID) -> String {
    path.map { String(decoding: $0, as: UTF8.self) } ?? "inode \(inode.rawValue)"
}
