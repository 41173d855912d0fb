import FileAPI
import FileService
import Glibc
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// A volume with one file, whose size is the version's number. It can delay the next request.
private final class MovingVolume: MountableSession {
    struct State {
        var version: UInt64 = 1
        var inode = InodeID(7)
        var pause: (began: Flight, end: Flight)?
    }

    let state = Mutex(State())

    var snapshot: SessionSnapshot {
        var snapshot = SessionSnapshot()
        snapshot.epoch = state.withLock { $0.version }
        snapshot.view = snapshot.epoch
        return snapshot
    }

    private var file: FileAttributes {
        let (state, time) = (state.withLock { $0 }, WallTime(nanoseconds: 0))
        return FileAttributes(
            inode: state.inode, type: .file, mode: 0o644, links: 1, owner: 0, group: 0, size: state.version, accessed: time,
            modified: time, changed: time, changeID: state.version)
    }

    /// A delayed stat is served before its pause, and a delayed open after it.
    func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        let (before, pause) = (file, state.withLock { $0.pause.take() })
        pause?.began.end()
        await pause?.end.wait()
        switch operation {
        case .stat(let path, _) where path.components.isEmpty && path.base != before.inode:
            throw .refused(.stale, "stat", "the file was replaced")
        case .stat: return CachingSession.reply(.attributes(before))
        case .open: return CachingSession.reply(.opened(HandleID(1), file))
        case .mount: throw .refused(.stale, operation.name, "the node keeps no earlier view")
        default: return CachingSession.reply(.done)
        }
    }
}

@Suite struct ReloadRaceTests {
    private let node = MovingVolume()
    private let mount: MountedFiles
    private let place = Place(parent: NodeTable.root, name: Array("f".utf8))
    private let began = Flight()
    private let end = Flight()

    init() { mount = MountedFiles(endpoint: CachingSession(node) { _ in }, options: MountOptions(kind: .volume, source: "volume/test")) }

    /// After ESTALE the kernel looks the name up again.
    @Test func aDelayedOpenDoesNotBringNewContentUnderTheOldNode() async throws {
        let number = try await mount.lookup(place.parent, place.name).number
        await mount.release(try await mount.open(number, flags: O_RDONLY).handle)
        node.state.withLock { $0.pause = (began, end) }
        let open = Task { try await mount.open(number, flags: O_RDONLY) }
        await began.wait()
        node.state.withLock { ($0.version, $0.inode) = (2, InodeID(8)) }
        end.end()
        #expect(await #expect(throws: FileFailure.self) { try await open.value }?.code == .stale)
        let entry = try await mount.lookup(place.parent, place.name)
        #expect(entry.number != number && entry.attributes.size == 2 && mount.inodes[number]?.size == 1)
    }

    @Test func aDelayedLookupDoesNotRestoreTheEarlierName() async throws {
        node.state.withLock { $0.pause = (began, end) }
        let delayed = Task { try await mount.lookup(place.parent, place.name).number }
        await began.wait()
        node.state.withLock { ($0.version, $0.inode) = (2, InodeID(8)) }
        await mount.commits.renewal?.renew()
        let number = try await mount.lookup(place.parent, place.name).number
        end.end()
        #expect(try await delayed.value == number)
        #expect(mount.inodes.with { $0.node(at: place)?.inode } == InodeID(8))
    }
}
