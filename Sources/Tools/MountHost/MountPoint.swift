import CFuse
import CLinux
import Console
import Foundation
import LocalCluster

/// The place of a mount, as the kernel has it.
package struct MountPoint: Sendable {
    /// Absolute, without symbolic links on the way.
    package let path: String
    /// The path as the user wrote it.
    let given: String

    /// The type that the kernel shows of mounts of this program.
    static let type = "fuse.atoll"

    /// The components that cannot be resolved, because they are stale or missing, keep their names.
    package init(_ text: String) {
        given = text
        var components = LocalFiles.absolute(text).components(separatedBy: "/").filter { !["", "."].contains($0) }
        var rest: [String] = []
        var base = ""
        while !components.isEmpty {
            if let resolved = realpath("/" + components.joined(separator: "/"), nil) {
                base = String(cString: resolved)
                free(resolved)
                break
            }
            rest.insert(components.removeLast(), at: 0)
        }
        path = rest.isEmpty && base.isEmpty ? "/" : ([base == "/" && !rest.isEmpty ? "" : base] + rest).joined(separator: "/")
    }

    /// For a path that is canonical already. It is not accessed, so a mount that hangs cannot block the caller.
    package init(canonical path: String) { (self.path, given) = (path, path) }

    package struct Mounted: Sendable {
        let type: String
        let source: String
        /// `0:52`
        package let device: String
        /// Who may take it away, beside root; nil where the file system has no such user.
        let user: uid_t?
        let isReadOnly: Bool
        package var isOurs: Bool { type == MountPoint.type }
    }

    /// What is mounted there, the last where there are several (proc(5), mountinfo). An automounter's trigger does not count.
    package var mounted: Mounted? { Self.table().flatMap { mounts(in: $0).last { $0.type != "autofs" } } }

    /// The number of mounts that are stacked there.
    package var mountCount: Int { Self.table().map { mounts(in: $0).count } ?? 0 }

    /// The mountinfo of a process; nil if it cannot be read.
    static func table(of process: String = "self") -> [UInt8]? { try? LocalFiles.read("/proc/\(process)/mountinfo") }

    /// A path at which the root of this device is mounted and not covered.
    static func path(ofDevice device: String) -> String? {
        guard let table = table() else { return nil }
        let entries = String(decoding: table, as: UTF8.self).split(separator: "\n").map { $0.split(separator: " ") }
        let paths = entries.filter { $0.count > 4 && $0[2] == device && $0[3] == "/" }.map { unescaped($0[4]) }
        return paths.first { MountPoint(canonical: $0).mounts(in: table).last?.device == device }
    }

    /// The mounts at this path in a mountinfo table.
    func mounts(in table: [UInt8]) -> [Mounted] {
        var found: [Mounted] = []
        for line in String(decoding: table, as: UTF8.self).split(separator: "\n") {
            let halves = line.components(separatedBy: " - ")
            guard halves.count >= 2 else { continue }
            let (fields, rest) = (halves[0].split(separator: " "), halves[1].split(separator: " "))
            guard fields.count > 4, rest.count > 1, Self.unescaped(fields[4]) == path else { continue }
            let user = rest.last?.split(separator: ",").first { $0.hasPrefix("user_id=") }?.dropFirst(8)
            let mount = Mounted(
                type: String(rest[0]), source: Self.unescaped(rest[1]), device: String(fields[2]), user: user.flatMap { uid_t($0) },
                isReadOnly: rest.last?.hasPrefix("ro") == true)
            found.append(mount)
        }
        return found
    }

    /// Space, tab, newline and backslash are written in octal.
    static func unescaped(_ text: Substring) -> String {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\\"), rest.count >= 3, let value = UInt8(String(decoding: rest.prefix(3), as: UTF8.self), radix: 8) {
                bytes.append(value)
                rest = rest.dropFirst(3)
            } else {
                bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Nobody serves what is mounted there any more. One that is served is not asked: it may wait for a region that is away.
    var isStale: Bool {
        if let record = MountRecord.read(self), record.process.state != .gone { return false }
        // The kernel would answer stat(2) from its cache.
        guard getxattr(path, "atoll.alive", nil, 0) < 0 else { return false }
        return errno == ENOTCONN || errno == ECONNABORTED
    }

    /// How far the kernel reads ahead in files that are read in order: by default 128 KiB. Only root may raise that; without it
    /// the mount is slower.
    func readAhead(kibibytes: Int) {
        guard let device = mounted?.device else { return }
        let file = open("/sys/class/bdi/\(device)/read_ahead_kb", O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { return }
        let text = "\(kibibytes)"
        _ = Foundation.write(file, text, text.utf8.count)
        close(file)
    }

    /// Takes the mount away; false with errno set where it can not be.
    package func unmount(lazily: Bool, force: Bool = false) -> Bool {
        // A user may in a namespace of its own.
        if atoll_fuse_unmount(path, lazily ? 1 : 0, force ? 1 : 0) == 0 { return true }
        guard geteuid() != 0, !force, errno == EPERM else { return false }
        guard let status = Self.run(["fusermount3", lazily ? "-uz" : "-u", path]) else { return false }
        if status != 0 { errno = mounted?.user == geteuid() ? EBUSY : EPERM }
        return status == 0
    }

    /// Runs a program of the path, without a word from it; nil with errno set where it does not start.
    package static func run(_ words: [String]) -> Int32? {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        for descriptor in [STDOUT_FILENO, STDERR_FILENO] {
            posix_spawn_file_actions_addopen(&actions, descriptor, "/dev/null", O_WRONLY, 0)
        }
        var pid: pid_t = 0
        var arguments = words.map { strdup($0) } + [nil]
        defer { for argument in arguments { free(argument) } }
        let failure = posix_spawnp(&pid, words[0], &actions, nil, &arguments, environ)
        guard failure == 0 else {
            errno = failure
            return nil
        }
        var status: Int32 = 0
        while waitpid(pid, &status, 0) < 0, errno == EINTR {}
        return status
    }

    /// Fails unless a file system can be mounted there; a mount that its process has left is taken away, with a word.
    package func prepare() throws {
        KilledMount.release(MountRecord.read(self))
        if let there = mounted {
            // A process that has just been killed needs a moment to exit.
            for _ in 0..<30 where there.isOurs && !isStale { usleep(10_000) }
            guard there.isOurs, isStale else {
                throw CommandFailure(
                    "mount", path, "something is mounted there: \(there.source) (\(there.type))",
                    hint: there.isOurs ? "`atoll unmount \(path)` unmounts it" : "choose another mount point")
            }
            guard unmount(lazily: true) else { throw CommandFailure("mount", path, "cannot remove a stale mount: \(Self.words)") }
            Terminal.error("removed a stale mount of \(there.source) at \(path): its process had exited")
        }
        var status = stat()
        guard stat(path, &status) == 0 else {
            throw CommandFailure(
                "mount", path, Self.words, hint: errno == ENOENT ? "create it: mkdir -p \(path)" : "choose another mount point")
        }
        guard status.st_mode & S_IFMT == S_IFDIR else {
            throw CommandFailure("mount", path, "not a directory", hint: "choose an empty directory")
        }
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: path) else {
            throw CommandFailure("mount", path, "cannot read the directory", hint: "choose a directory that you own")
        }
        guard names.isEmpty else {
            throw CommandFailure(
                "mount", path, "it is not empty: \(names.count) \(names.count == 1 ? "entry" : "entries")",
                hint: "choose an empty directory; the mount would hide its contents")
        }
        guard ["/", "/root", "/tmp"].contains(path) == false else {
            throw CommandFailure("mount", path, "not allowed as a mount point", hint: "choose a dedicated directory")
        }
    }

    /// Checks the mount point again and runs `mount`, while no other mount starts here. Two that have waited for the cluster would
    /// otherwise end up on top of each other.
    func claim<Result>(for mount: () async throws -> Result) async throws -> Result {
        let (file, end) = (MountRecord.base(self) + ".lock", ContinuousClock.now + .seconds(30))
        repeat {
            let lock = open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
            guard lock >= 0 else { throw LocalFiles.failure("create", file) }
            defer { close(lock) }
            var status = stat()
            // The previous holder may have removed the file since it was opened.
            if atoll_try_flock(lock, LOCK_EX) == 0, fstat(lock, &status) == 0, status.st_nlink > 0 {
                defer { unlink(file) }
                try prepare()
                return try await mount()
            }
            try await Task.sleep(for: .milliseconds(50))
        } while .now < end
        throw CommandFailure("mount", path, "another mount is starting there", hint: "wait for it", isTemporary: true)
    }

    /// Fails where this machine or this user can not mount at all. Who makes a namespace of their own for it, as `atoll run` does, needs
    /// no `helper`.
    package static func requireFUSE(helper: Bool = true) throws {
        let device = open("/dev/fuse", O_RDWR | O_CLOEXEC)
        guard device < 0 else {
            close(device)
            guard geteuid() == 0 || !helper || isInstalled("fusermount3") else {
                throw CommandFailure(
                    "mount", "fusermount3", "not found, and this user cannot mount without it",
                    hint: "install the package fuse3, or run it as root (sudo)")
            }
            return
        }
        switch errno {
        case ENOENT, ENODEV, ENXIO:
            throw CommandFailure(
                "mount", "/dev/fuse", "FUSE is not available on this machine",
                hint: "modprobe fuse; in a container, give it the device /dev/fuse")
        default:
            throw CommandFailure(
                "mount", "/dev/fuse", words,
                hint: geteuid() == 0 ? hint : "let users open it (chmod 666 /dev/fuse), or run it as root (sudo)")
        }
    }

    /// What to do where a mount is refused.
    static var hint: String {
        guard geteuid() != 0 else { return "in a container, give it the device /dev/fuse and CAP_SYS_ADMIN" }
        guard LocalFiles.exists("/etc/apparmor.d/fusermount3") else { return "choose a directory that you own, or run it as root (sudo)" }
        return "AppArmor limits where users can mount: choose a directory that you own in your home directory, /mnt, /media or /tmp, "
            + "allow this one in /etc/apparmor.d/local/fusermount3, or run it as root (sudo)"
    }

    private static func isInstalled(_ program: String) -> Bool {
        let folders = (ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin").split(separator: ":")
        return folders.contains { access("\($0)/\(program)", X_OK) == 0 }
    }

    package static var words: String { String(cString: strerror(errno)) }
}
