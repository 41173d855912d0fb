import APIClient
import APISchema
import ArgumentParser
import Console
import FileCommands
import LocalCluster
import Primitives

/// Who holds what of a network file system.
struct NFSClients: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clients", abstract: "List NFS clients that have open files or locks.")
    @Argument(help: "Network file system, as NAME or nfs/NAME (default: all in the environment).", transform: NFS.name) var name: String?
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    private struct Row: JSONEncodable {
        var filesystem: FilesystemReport
        var client: NFSClientReport
        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("filesystem", filesystem.label)
                $0.field("client", client)
            }
        }
    }

    func run() async throws {
        let verb = target.subcommand(.nfs, "clients")
        try await verb.run { connection in
            var found: [FilesystemReport] = []
            if let name {
                found = [try await verb.find(name, connection)]
            } else {
                found = try await connection.client.filesystems(kind: .nfs, environment: target.environment)
            }
            var rows: [Row] = []
            for filesystem in found {
                let state = try await connection.client.nfsState(filesystem.id)
                rows += state.clients.map { Row(filesystem: filesystem, client: $0) }
            }
            if output.json { return Show.json("clients", rows) }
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
}

struct NFSLocks: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "locks", abstract: "List the locks held by NFS clients, mounts and API sessions.")
    @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let verb = target.subcommand(.nfs, "locks")
        try await verb.run { connection in
            let state = try await connection.client.nfsState(try await verb.find(name, connection).id)
            if output.json { return Show.json("locks", state.locks) }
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
}

private func leaseLeft(_ client: NFSClientReport) -> String {
    client.leaseMilliseconds == 0 ? "over" : "\((client.leaseMilliseconds + 999) / 1_000) s"
}

/// Without a path its number, which `find -inum` finds in a mount.
private func place(_ path: [UInt8]?, _ inode: InodeID) -> String {
    path.map { String(decoding: $0, as: UTF8.self) } ?? "inode \(inode.rawValue)"
}

struct NFSDelegations: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delegations", abstract: "List the delegations held by NFS clients.")
    @Argument(help: NFS.nameHelp, transform: NFS.name) var name: String
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let verb = target.subcommand(.nfs, "delegations")
        try await verb.run { connection in
            let state = try await connection.client.nfsState(try await verb.find(name, connection).id)
            if output.json { return Show.json("delegations", state.delegations) }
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
