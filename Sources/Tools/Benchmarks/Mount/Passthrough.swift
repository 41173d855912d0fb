import Console
import Experiments
import Foundation
import LocalCluster
import MountHost

/// The C example of libfuse that hands everything on to a directory of the local disk: what FUSE itself costs, beside which
/// a mount is measured. It is compiled where it is needed: Debian's libfuse3-dev has its source.
struct Passthrough: Sendable {
    static let source = "/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c"

    let point: MountPoint
    var path: String { point.path }

    /// Compiles it into `folder`; says why where that can not be.
    static func build(in folder: String) -> (program: String?, obstacle: String?) {
        guard LocalFiles.exists(source) else { return (nil, "\(source) not found: install libfuse3-dev") }
        let program = folder + "/passthrough_ll"
        switch MountPoint.run(["gcc", "-O2", "-w", source, "-o", program, "-I/usr/include/fuse3", "-lfuse3", "-lpthread"]) {
        case 0?: return (program, nil)
        case nil: return (nil, "gcc not found")
        case let status?: return (nil, "gcc cannot compile \(source): it \(NodeLauncher.words(status))")
        }
    }

    /// Mounts `folder` at `path` for as long as `body` takes. Attributes are believed as long as those of a network file system.
    static func run<Result: Sendable>(
        _ program: String, of folder: String, at path: String, _ body: (Passthrough) async throws -> Result
    ) async throws -> Result {
        for place in [folder, path] where !LocalFiles.exists(place) { try LocalFiles.makeDirectory(place, mode: 0o755) }
        let mount = Passthrough(point: MountPoint(path))
        let served = Task {
            try await Interruptible.thread { MountPoint.run([program, "-f", "-o", "source=\(folder),timeout=3", path]) }
        }
        do {
            let end = ContinuousClock.now + .seconds(10)
            while mount.point.mounted == nil {
                guard ContinuousClock.now < end else {
                    throw CommandFailure("bench mount", path, "libfuse's example did not mount within 10 s")
                }
                try await Task.sleep(for: .milliseconds(10))
            }
            let result = try await body(mount)
            await mount.end(served)
            return result
        } catch {
            await mount.end(served)
            throw error
        }
    }

    /// Its process ends with the mount.
    private func end(_ served: Task<Int32?, any Error>) async {
        guard point.mounted != nil, point.unmount(lazily: true) else { return }
        _ = try? await served.value
    }
}
