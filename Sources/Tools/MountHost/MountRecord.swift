import APIClient
import APISchema
import Console
import Foundation
package import LocalCluster
import Primitives

/// What is known of a mount outside of its process: a file in a directory of the machine's running state, by the mount
/// point. It is there from the attempt on; a mount that ended well takes it away, one that was killed leaves it.
package struct MountRecord: Codable, Sendable {
    package struct Owner: Codable, Equatable, Sendable {
        package var pid: Int32
        var startTime: UInt64
        var boot: String
    }

    enum Ending: String, Codable, Sendable {
        /// A recovery can commit the changes.
        case uncommitted
        /// As `uncommitted`, but only because the cluster did not respond. Nothing else needs to be reported.
        case unreachable
        case lost
        /// The volume keeps the changes as a conflict.
        case setAside
        /// The changes are committed, and a recovery can release the claim.
        case stillWriter
    }

    var mountPoint: String
    /// `volume/data`
    var source: String
    var filesystem: String
    var region: String
    /// The node's API.
    package var address: String
    package var session: String
    package var owner: Owner
    /// `serving`, `finishing` while what programs have left is written and committed, `failed`
    package var state: String
    /// Why it failed, or what could not be published at its end.
    var failure: String?
    /// Why acknowledged changes were lost, until a program has received that error. A recovery reports it.
    var loss: String?
    /// No retry can commit the changes, as when the volume has been deleted.
    package var isFinal: Bool?
    /// `atoll unmount` has shown `failure`.
    var wasReported: Bool?
    /// Where its process writes what it has to say.
    var log: String?
    /// The mount's device number, such as `0:52`. Older versions do not write it.
    package var device: String?
    /// The absolute path of the file with the mount's token.
    var tokenFile: String?
    /// The absolute path of the mount's CA file.
    var caFile: String?
    /// Older versions do not write it.
    var readOnly: Bool?
    /// The id of the node at `address`. Older versions do not write it.
    var node: UInt64?
    /// A warning that has reached only the log; `atoll unmount` prints it.
    var warning: String?
    /// The directory of its journal; nil if it has none.
    var journal: String?
    /// The addresses of the region's nodes, any of which can rebuild its session.
    var neighbours: [String]?
    /// See `MountSettings.clientName`.
    var clientName: String?
    /// Its `ExclusiveWriter.claim`, if it has one.
    var claim: UInt64?
    /// What `failure` has left. Older versions write only `isFinal`.
    var ending: Ending?
    /// The cluster's CA, if the mount has no CA file and has taken it from its first node.
    var authorities: String?

    package var process: NodeProcess { NodeProcess(pid: owner.pid, startTime: owner.startTime, boot: owner.boot) }

    /// Whether a recovery may find staged changes once its process has ended.
    var mayHaveChanges: Bool { source.hasPrefix("volume/") && readOnly != true && isFinal != true }

    /// Makes this process trust the mount's nodes as the mount did.
    func restoreTrust() {
        if ClientTrust.defaultFile == nil, let caFile { ClientTrust.setDefaultFile(caFile) }
        guard let authorities else { return }
        ClientTrust.learn(authorities, for: ([address] + (neighbours ?? [])).filter { ClientTrust.learnedAuthorities(for: $0) == nil })
    }

    static func own() -> Owner {
        let process = NodeProcess.current()
        return Owner(pid: process.pid, startTime: process.startTime, boot: process.boot)
    }

    // MARK: Files

    /// Those of `atoll run` are seen by its command only, and so are their records.
    static var folder: String {
        if let run = ProcessInfo.processInfo.environment[RunNamespace.variable] { return machine + "/run-\(run)" }
        return machine
    }

    /// The variable that moves the records, so that they can outlast a container.
    package static let folderVariable = "ATOLL_MOUNT_RECORDS"

    static var machine: String { machine(of: geteuid(), environment: ProcessInfo.processInfo.environment) }

    static func machine(of user: uid_t, environment: [String: String]) -> String {
        if let chosen = environment[folderVariable], chosen.hasPrefix("/") { return chosen }
        if user == 0 { return "/run/atoll/mounts" }
        // "All paths … must be absolute", and others are as none (XDG Base Directory Specification); so is an empty one.
        if let own = environment["XDG_RUNTIME_DIR"], own.hasPrefix("/") { return own + "/atoll/mounts" }
        return "/tmp/atoll-\(user)/mounts"
    }

    static var runFolders: [String] {
        let root = machine
        return ((try? FileManager.default.contentsOfDirectory(atPath: root)) ?? []).filter { $0.hasPrefix("run-") }.sorted()
            .map { root + "/" + $0 }
    }

    static func base(_ point: MountPoint) -> String { folder + "/" + name(point) }

    static func name(_ point: MountPoint) -> String { String(SHA256.hash(Array(point.path.utf8)).hex.prefix(32)) }

    package static func makeFolder() throws {
        do {
            try FileManager.default.createDirectory(
                atPath: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        } catch {
            throw CommandFailure("mount", folder, "cannot create the directory for mount records: \(error.localizedDescription)")
        }
        var status = stat()
        guard stat(folder, &status) == 0, status.st_uid == geteuid(), status.st_mode & 0o022 == 0 else {
            throw CommandFailure(
                "mount", folder, "it is owned by another user or writable by others",
                hint: "set XDG_RUNTIME_DIR to a directory that you own")
        }
    }

    package static func read(_ point: MountPoint) -> MountRecord? { read(base(point) + ".json") }

    static func read(_ file: String) -> MountRecord? {
        guard let bytes = try? LocalFiles.read(file) else { return nil }
        return try? JSONDecoder().decode(MountRecord.self, from: Data(bytes))
    }

    /// The record of the live mount that this process sees at `point`. Runs and the host can each have a mount at one path, and a
    /// program may have lost ATOLL_RUN, so the device number decides.
    package static func serving(_ point: MountPoint) -> MountRecord? {
        let device = point.mounted?.device
        for place in [folder, machine] + runFolders {
            guard let record = read("\(place)/\(name(point)).json"), record.process.state != .gone else { continue }
            if let recorded = record.device {
                if recorded == device { return record }
            } else if place == folder {
                return record
            }
        }
        return nil
    }

    /// That of a mount of this file system at the same place whose process is gone. One that `atoll run` left is moved here: of
    /// several that begin at once, each in a namespace of its own, one has it.
    static func left(_ point: MountPoint, of filesystem: String) -> MountRecord? {
        func isLeft(_ record: MountRecord) -> Bool { record.filesystem == filesystem && record.process.state == .gone }
        if let own = read(point) { return isLeft(own) ? own : nil }
        for folder in runFolders {
            let file = "\(folder)/\(name(point)).json"
            guard let record = read(file), isLeft(record), rename(file, base(point) + ".json") == 0 else { continue }
            rmdir(folder)
            return record
        }
        return nil
    }

    func encoded() throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys]
        var record = self
        record.authorities = ([address] + (neighbours ?? [])).lazy.compactMap(ClientTrust.learnedAuthorities).first ?? authorities
        return Array(try encoder.encode(record))
    }

    /// Where it is once another mount has taken the mount point.
    func displacedFile(_ point: MountPoint) -> String { "\(Self.machine)/\(Self.name(point))-\(owner.pid)-\(owner.startTime).json" }

    /// It never overwrites the record of another mount that may have changes.
    func write(_ point: MountPoint) throws {
        let file = Self.base(point) + ".json"
        if let other = Self.read(file), other.owner != owner, other.mayHaveChanges, rename(file, other.displacedFile(point)) != 0,
            errno != ENOENT
        {
            throw CommandFailure("mount", file, "cannot keep the record of the previous mount: \(MountPoint.words)")
        }
        try LocalFiles.write(try encoded(), to: file, secret: true)
    }

    package static func remove(_ point: MountPoint) {
        for end in [".json", ".log"] { unlink(base(point) + end) }
    }
}
