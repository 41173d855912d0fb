import Console
import Foundation
import LocalCluster
import MountHost

/// NFS-Ganesha on directories of the local disk: the server that the project's own is measured beside. NFSv4 on a port of loopback, without
/// delegations, the VFS back end, everything else as it comes.
struct Ganesha: Sendable {
    /// What it exports. As it comes, Ganesha answers that a file is made, renamed or removed without an fsync; in `synced` the file system itself
    /// waits for the disk (`chattr +D`), as Atoll does.
    static let (synced, plain) = ("synced", "plain")
    private static let startBound = Duration.seconds(30)

    /// Makes what it exports below `folder`; says why where it can not be measured there.
    static func prepare(in folder: String) throws -> String? {
        guard MountPoint.run(["sh", "-c", "command -v ganesha.nfsd && ls /usr/lib/*/ganesha/libfsalvfs.so"]) == 0 else {
            return "NFS-Ganesha is not installed: apt-get install nfs-ganesha-vfs"
        }
        for name in [synced, plain, "recovery"] { try LocalFiles.makeDirectory("\(folder)/\(name)") }
        guard MountPoint.run(["chattr", "+D", "\(folder)/\(synced)"]) == 0 else {
            return
                "The file system of \(folder) lacks synchronous directory updates (chattr +D): pass an ext4 directory with --scratch"
        }
        return nil
    }

    /// In a folder that is prepared; `body` gets its address.
    static func run<Result: Sendable>(in folder: String, _ body: (String) async throws -> Result) async throws -> Result {
        let port = try FreePorts.take(1)[0]
        try LocalFiles.write(configuration(folder, port), to: folder + "/ganesha.conf")
        let shell = try LeashedShell(["ganesha.nfsd -F -f ganesha.conf -L log -p pid -N EVENT"], in: folder)
        defer { shell.end() }
        let end = ContinuousClock.now + startBound
        while (try? LocalFiles.text(folder + "/log").contains("NFS SERVER INITIALIZED")) != true {
            guard ContinuousClock.now < end else {
                let last = (try? LocalFiles.text(folder + "/log"))?.split(separator: "\n").last.map { ": \($0)" } ?? ""
                throw CommandFailure("bench nfs", "NFS-Ganesha", "it did not start within \(startBound.components.seconds) s\(last)")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
        return try await body("127.0.0.1:\(port)")
    }

    private static func configuration(_ folder: String, _ port: Int) -> String {
        let exports = [synced, plain].enumerated().map { place, name in
            """
            EXPORT {
                Export_Id = \(place + 1); Path = "\(folder)/\(name)"; Pseudo = "/\(name)"; Access_Type = RW; Squash = No_Root_Squash;
                SecType = sys; Protocols = 4; Transports = TCP; FSAL { Name = VFS; }
            }
            """
        }
        return """
            NFS_CORE_PARAM { Protocols = 4; NFS_Port = \(port); Bind_addr = 127.0.0.1; Enable_NLM = false; Enable_RQUOTA = false; Enable_UDP = false; }
            NFSV4 {
                Minor_Versions = 1, 2; Graceless = true; Only_Numeric_Owners = true; Delegations = false;
                RecoveryBackend = fs; RecoveryRoot = "\(folder)/recovery";
            }
            \(exports.joined(separator: "\n"))

            """
    }
}
