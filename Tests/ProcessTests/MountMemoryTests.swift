import FileAPI
import FileService
import Foundation
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

extension Processes {
    /// What the kernel does when it is asked to let go of names (`MountedFiles.letGo`), on a mount of this process.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountMemoryTests {
        /// Directories 1 to 20, each with the empty files 1 to 1,000.
        private struct Tree: MountableSession {
            static let (directories, files) = (UInt64(20), UInt64(1_000))

            private func child(_ parent: InodeID, _ number: UInt64) -> InodeID {
                InodeID(parent == .root ? 1 + number : parent.rawValue * 10_000 + number)
            }

            private func attributes(_ inode: InodeID) -> FileAttributes {
                let (isDirectory, time) = (inode.rawValue <= 1 + Self.directories, WallTime(nanoseconds: 0))
                return FileAttributes(
                    inode: inode, type: isDirectory ? .directory : .file, mode: 0o755, links: 1, owner: 0, group: 0, size: 0,
                    accessed: time, modified: time, changed: time, changeID: 1)
            }

            func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
                switch operation {
                case .stat(let path, _):
                    var inode = path.base
                    for name in path.components {
                        guard let number = UInt64(String(decoding: name, as: UTF8.self)) else {
                            throw FileFailure(.notFound, operation: "stat", object: "\(path)", cause: "it is not there")
                        }
                        inode = child(inode, number)
                    }
                    return (FileOutcome(value: .attributes(attributes(inode)), cost: OperationCost()), nil)
                case .list(let path, let cookie, let limit):
                    // Cookies begin behind those of `.` and `..`.
                    let (last, first) = (path.base == .root ? Self.directories : Self.files, cookie == 0 ? 1 : cookie - 99)
                    let page = (first..<max(first, min(last + 1, first + UInt64(limit)))).map { number in
                        FileEntry(name: Array("\(number)".utf8), attributes: attributes(child(path.base, number)), cookie: 100 + number)
                    }
                    let isLast = page.last.map { $0.cookie == 100 + last } ?? true
                    return (FileOutcome(value: .entries(page, nextCookie: isLast ? nil : page.last?.cookie), cost: OperationCost()), nil)
                case .open(let path, _):
                    let numbers = path.components.compactMap { UInt64(String(decoding: $0, as: UTF8.self)) }
                    return (
                        FileOutcome(value: .opened(HandleID(1), attributes(numbers.reduce(path.base, child))), cost: OperationCost()), nil
                    )
                case .close: return (FileOutcome(value: .done, cost: OperationCost()), nil)
                default: throw FileFailure(.notSupported, operation: operation.name, object: "test", cause: "it is a tree of names")
                }
            }
        }

        /// Not on a thread that the mount needs for its answers.
        private func shell(_ line: String, in folder: String) async -> CommandResult {
            await withCheckedContinuation { done in Thread { done.resume(returning: LiveMount.shell(line, in: folder)) }.start() }
        }

        @Test func aWalkIsForgotten() async throws {
            let path = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-walk-\(UInt64.random(in: 0 ... .max))").path
            #expect(mkdir(path, 0o755) == 0)
            defer { rmdir(path) }
            var options = FUSEMount.MountOptions(kind: .nfs, source: "nfs/test")
            (options.knownLimit, options.attributeSeconds) = (2_000, 600)
            let files = MountedFiles(endpoint: Tree(), options: options)
            let mount = FUSESession(files: files, mountPoint: path)
            try mount.mount()
            Thread { mount.serve() }.start()
            defer { _ = LiveMount.shell("umount -l '\(path)'") }
            // All the while this shell works in a directory, and has a file open.
            let walk = await shell("cd 1 && exec 3< 1 && find .. -type f -size 0 | wc -l && /bin/pwd && readlink /proc/self/fd/3", in: path)
            #expect(walk.output == "20000\n\(path)/1\n\(path)/1/1\n", "\(walk)")
            let isForgotten = await LocalCluster.eventually { files.inodes.with { $0.nodes.count } < 4_000 }
            #expect(isForgotten, "\(files.inodes.with { $0.nodes.count }) are known")
            // Each file can be found again.
            #expect(await shell("ls -l 1/1 20/1000 | wc -l", in: path).output == "2\n")
        }
    }
}
