import CLinux
import Console
import Foundation

/// Creates mount points, such as /data, in directories that the user may not write. It needs a private mount namespace.
///
/// Each such directory is covered by a read-only tmpfs that has the mount points, and a bind mount of every entry that the directory had.
struct MountPointCover {
    private let directory: String
    private let mountPoints: [String]
    /// Where the tmpfs is assembled.
    private let copy: String

    /// Does nothing for the paths that exist or that the user can create.
    static func provide(_ paths: [String]) throws {
        var needed: [String: [String]] = [:]
        for path in paths {
            var (existing, missing) = (path, [String]())
            while FileStatus(existing, followLinks: false) == nil, existing != "/" {
                missing.insert((existing as NSString).lastPathComponent, at: 0)
                existing = (existing as NSString).deletingLastPathComponent
            }
            guard !missing.isEmpty, FileStatus(existing)?.isDirectory == true, access(existing, W_OK | X_OK) != 0,
                let resolved = realpath(existing, nil)
            else { continue }
            needed[String(cString: resolved), default: []].append(missing.joined(separator: "/"))
            free(resolved)
        }
        guard !needed.isEmpty else { return }
        let workingDirectory = FileManager.default.currentDirectoryPath
        for (directory, names) in needed.sorted(by: { $0.key < $1.key }) { try MountPointCover(directory, names).cover() }
        // A directory that the user cannot reach by name is left behind with the old root.
        guard chdir(workingDirectory) == 0 else {
            throw CommandFailure("run", workingDirectory, MountPoint.words, hint: "run it in a directory that you can access")
        }
    }

    private init(_ directory: String, _ mountPoints: [String]) throws {
        var template = Array((NSTemporaryDirectory() + "/atoll-XXXXXX").utf8CString)
        guard let made = mkdtemp(&template) else { throw LocalFiles.failure("run", NSTemporaryDirectory()) }
        (self.directory, self.mountPoints, copy) = (directory, mountPoints, String(cString: made))
    }

    private func cover() throws {
        defer {
            _ = atoll_detach(copy)
            rmdir(copy)
        }
        try check(atoll_mount("tmpfs", copy, "tmpfs", 0, "mode=755"))
        // Keeps the copy out of the recursive bind mount of its own parent.
        try check(atoll_mount("none", copy, nil, atoll_mount_unbindable, nil))
        try mirror()
        for name in mountPoints { try LocalFiles.makeDirectory("\(copy)/\(name)", mode: 0o755) }
        try check(atoll_mount("none", copy, nil, atoll_mount_read_only, nil))
        try check(atoll_mount("none", copy, nil, atoll_mount_private, nil))
        guard directory == "/" else { return try check(atoll_mount(copy, directory, nil, atoll_mount_move, nil)) }
        // A mount over the root would be invisible. This is the sequence that pivot_root(2) describes.
        try check(chdir(copy))
        try check(atoll_pivot_root(".", "."))
        try check(atoll_detach("."))
    }

    private func mirror() throws {
        // A directory that the user cannot enter, such as /root, stays empty. One that can be entered must be listed, or files would vanish.
        guard access(directory, X_OK) == 0 else { return }
        try check(access(directory, R_OK))
        for name in try LocalFiles.names(directory, "run") {
            let (source, target) = ("\(directory)/\(name)", "\(copy)/\(name)")
            guard let status = FileStatus(source, followLinks: false) else { continue }
            if status.isLink {
                try check(symlink(try FileManager.default.destinationOfSymbolicLink(atPath: source), target))
                continue
            }
            try check(status.isDirectory ? mkdir(target, 0o755) : mknod(target, S_IFREG | 0o644, 0))
            // The entry may have been removed since the listing.
            if atoll_mount(source, target, nil, atoll_mount_bind_tree, nil) != 0, errno != ENOENT { try check(-1) }
        }
    }

    private func check(_ result: Int32) throws {
        guard result != 0 else { return }
        throw CommandFailure(
            "run", directory, "cannot add a mount point for this user: \(MountPoint.words)", hint: "choose a path in a writable directory")
    }
}
