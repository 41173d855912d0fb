import Console
import Foundation

/// Mounts for mount(8): starts `atoll mount` in the background, and retries while the cluster is unreachable.
struct MountHelper {
    /// EX_TEMPFAIL. A mount process that the helper has started exits with it if a later attempt may succeed.
    static let temporaryFailureCode: Int32 = 75
    /// An attempt includes the replay of a journal. Its requests have shorter timeouts.
    private static let attemptTimeMax = Duration.seconds(3_600)
    private static let pauseMax = Duration.seconds(10)

    private let call: HelperCall
    private let point: MountPoint
    private let arguments: [String]
    private let retry: Duration?

    init(_ call: HelperCall, validate: ([String]) -> String?) throws {
        let (options, source) = (try FstabOptions(call), call.operands[0])
        (self.call, point, retry) = (call, MountPoint(call.operands[1]), options.retry)
        // `mount -a` recognises a mounted entry by its source.
        arguments = options.arguments + ["--fuse-option=fsname=\(source)", "--", Self.relative(source), point.path]
        if let error = validate(arguments) {
            throw CommandFailure("mount", point.path, error, hint: "the options are those of `atoll mount --help`, without the dashes")
        }
        if options.lacksGroup(of: point) { Terminal.error("warning: mount(8) has ignored group= in /etc/fstab; write gid= instead") }
    }

    /// mount(8) makes the source absolute if such a path exists, as when `nfs/share` is mounted on /nfs/share at boot.
    private static func relative(_ source: String) -> String {
        let directory = FileManager.default.currentDirectoryPath
        return String(source.trimmingPrefix(directory == "/" ? "/" : directory + "/"))
    }

    func run() async throws {
        // `mount --fake` only checks the options.
        guard !call.flags.contains("f") else { return }
        try MountRecord.makeFolder()
        var daemon = MountDaemon(point)
        (daemon.bound, daemon.startsSession) = (Self.attemptTimeMax, false)
        let end = retry.map { ContinuousClock.now + $0 }
        var (pause, lastMessage) = (Duration.milliseconds(500), String?.none)
        while true {
            do {
                let record = try await daemon.launch(["mount"] + arguments)
                ShutdownOrder.establish(for: point, process: record.owner.pid)
                if call.flags.contains("v") || lastMessage != nil { Terminal.line("\(record.source) is mounted at \(point.path)") }
                return
            } catch let failure as MountDaemon.Failure {
                let retries = failure.exitCode == Self.temporaryFailureCode && end.map { .now < $0 } != false
                if !retries || failure.message != lastMessage { Terminal.error(failure.message) }
                guard retries else { throw CommandFailure("mount", point.path, "cannot mount \(call.operands[0])") }
                if lastMessage == nil {
                    Terminal.error("retrying " + (retry.map { "for \($0.components.seconds / 60) min" } ?? "until the cluster responds"))
                }
                lastMessage = failure.message
            }
            try await Task.sleep(for: pause)
            pause = min(pause * 2, Self.pauseMax)
        }
    }

    /// Called in the mount process. It has stayed in the caller's process group until now, because autofs blocks every other group at
    /// the mount point.
    static func didMount(isWritable: Bool) {
        setsid()
        let link = "/sbin/" + HelperCall.Tool.umount.rawValue
        guard isWritable, !LocalFiles.exists(link) else { return }
        Terminal.error(
            "warning: umount and a shutdown will not wait until this mount's changes are stored; run `ln -s \(Executable.path) \(link)`")
    }
}
