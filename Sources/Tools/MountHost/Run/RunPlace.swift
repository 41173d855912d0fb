import Console
import Foundation

/// The mount point directory of an `atoll run`, created if it is missing.
///
/// Mount namespaces share directories, and rmdir(2) in one detaches the mounts on that directory in all others. So a run holds a shared
/// flock(2) on its mount point, and removes a directory only if it created it, gets the exclusive lock, and finds no other process with
/// a mount there. The last test protects programs that outlive their run.
struct RunPlace {
    /// Other runs may remove the directory between its creation and the lock.
    private static let attempts = 100
    /// A run holds the exclusive lock only briefly. An unrelated program that holds it longer keeps runs from removing the directory too.
    private static let lockTimeout = Duration.seconds(5)

    let point: MountPoint
    /// Innermost first.
    private let created: [MountPoint]
    /// -1 if this user may not read the directory.
    private let descriptor: Int32

    init(_ path: String) throws {
        var created: [MountPoint] = []
        let descriptor: Int32
        do { descriptor = try Self.claim(path, &created) } catch {
            Self.remove(created)
            throw error
        }
        self.point = MountPoint(path)
        self.created = created
        self.descriptor = descriptor
    }

    /// Call after the file system is unmounted.
    func release() {
        if descriptor >= 0 { close(descriptor) }
        guard !created.isEmpty, !Self.isMountedElsewhere(point) else { return }
        if let top = point.mounted, MountGuard.matches(top) { _ = point.unmount(lazily: true) }
        Self.remove(created)
    }

    /// Returns a descriptor that holds the shared lock.
    private static func claim(_ path: String, _ created: inout [MountPoint]) throws -> Int32 {
        for _ in 0..<attempts {
            try create(path, &created)
            let directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
            if directory < 0 {
                let problem = errno
                if problem == ENOENT { continue }
                if problem == EACCES { return -1 }
                let cause = problem == ENOTDIR ? "not a directory" : String(cString: strerror(problem))
                throw CommandFailure("run", path, cause, hint: "choose a directory")
            }
            let deadline = ContinuousClock.now + lockTimeout
            while flock(directory, LOCK_SH | LOCK_NB) != 0, errno == EWOULDBLOCK, ContinuousClock.now < deadline { usleep(2_000) }
            if isSame(directory, path) { return directory }
            close(directory)
        }
        throw CommandFailure(
            "run", path, "it is a dangling symbolic link, or another program keeps removing it", hint: "choose a directory")
    }

    /// As `mkdir -p`. Stops early if a parent disappears meanwhile.
    private static func create(_ path: String, _ created: inout [MountPoint]) throws {
        var folder = ""
        for name in path.split(separator: "/") {
            folder += "/" + String(name)
            if LocalFiles.exists(folder) { continue }
            if mkdir(folder, 0o755) == 0 {
                created.insert(MountPoint(folder), at: 0)
            } else if errno == ENOENT {
                return
            } else if errno != EEXIST {
                throw CommandFailure("run", folder, MountPoint.words, hint: "create it, or choose another directory")
            }
        }
    }

    private static func remove(_ folders: [MountPoint]) {
        for folder in folders {
            let directory = open(folder.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
            guard directory >= 0 else { continue }
            defer { close(directory) }
            guard flock(directory, LOCK_EX | LOCK_NB) == 0, !isMountedElsewhere(folder), isSame(directory, folder.path) else { return }
            rmdir(folder.path)
        }
    }

    /// Whether `path` still names the open directory.
    private static func isSame(_ directory: Int32, _ path: String) -> Bool {
        var opened = stat()
        var named = stat()
        guard fstat(directory, &opened) == 0, stat(path, &named) == 0 else { return false }
        return opened.st_dev == named.st_dev && opened.st_ino == named.st_ino
    }

    /// Whether any other process has a mount at `point`.
    private static func isMountedElsewhere(_ point: MountPoint) -> Bool {
        var seen: Set<[UInt8]> = []
        for process in RunProcesses.others() {
            guard let table = MountPoint.table(of: String(process)), seen.insert(table).inserted else { continue }
            if !point.mounts(in: table).isEmpty { return true }
        }
        return false
    }
}
