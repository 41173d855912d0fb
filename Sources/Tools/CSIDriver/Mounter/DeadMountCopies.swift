import CLinux
import Console
import Foundation
import MountHost

/// The bind mounts that the kubelet and the container runtime have made of a mount whose process has died.
struct DeadMountCopies: Sendable {
    let device: String

    /// Keeps the next mount from propagating to the read-only copies, where it would be writable. Their containers get it when they restart.
    func isolateReadOnly() async throws {
        var namespaces: Set<String> = []
        for process in try LocalFiles.names("/proc", "csi") where Int32(process) != nil {
            guard let namespace = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/ns/mnt"),
                !namespaces.contains(namespace), let paths = exposedPaths(of: process)
            else { continue }
            if !paths.isEmpty { await makePrivate(paths, of: process) }
            // Another process of the namespace takes the place of one that has ended.
            guard let remaining = paths.isEmpty ? [] : exposedPaths(of: process) else { continue }
            guard remaining.isEmpty else { throw RPCError(.internal, "cannot keep \(remaining[0]) of process \(process) read-only") }
            namespaces.insert(namespace)
        }
    }

    /// The kubelet cannot restart a container while the bind mount of its `subPath` is dead. It makes a missing one again.
    func detachSubPaths() {
        for entry in MountTable(of: "self")?.entries ?? [] where entry.device == device && entry.path.contains("/volume-subpaths/") {
            _ = MountPoint(canonical: entry.path).unmount(lazily: true)
        }
    }

    private func exposedPaths(of process: String) -> [String]? {
        MountTable(of: process)?.entries.filter { $0.device == device && $0.isReadOnly && $0.receivesMounts }.map(\.path)
    }

    /// A thread cannot leave the namespace again, so it is one of its own.
    private func makePrivate(_ paths: [String], of process: String) async {
        await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
            Thread.detachNewThread {
                let (namespace, root) = (open("/proc/\(process)/ns/mnt", O_RDONLY | O_CLOEXEC), atoll_open_path("/proc/\(process)/root"))
                if namespace >= 0, root >= 0, atoll_enter_mounts(namespace, root) == 0 {
                    for path in paths { _ = atoll_mount(nil, path, nil, atoll_mount_private, nil) }
                }
                for descriptor in [namespace, root] where descriptor >= 0 { close(descriptor) }
                done.resume()
            }
        }
    }
}
