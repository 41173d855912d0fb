import FileAPI
import FileService
import NIOCore
import Primitives
import Synchronization

@testable import FUSEMount

/// One file called `f` among names of nothing, behind the seam of a mount, and what is asked of it.
final class FileOfBytes: MountableSession {
    struct State {
        var bytes: [UInt8]
        var change: UInt64 = 1
        /// Of its last change.
        var time = WallTime(nanoseconds: 0)
        /// Offsets and lengths of the reads.
        var reads: [(offset: UInt64, length: UInt32)] = []
        var handles: UInt64 = 0
        /// Written through a handle, and not flushed.
        var unflushed: [(handle: HandleID, offset: Int, bytes: [UInt8])] = []
        /// Bytes that it may hold. Where a flush would make them more it is refused, and its handle goes on to fail, as at a node.
        var quota: Int?
        /// False if the space runs out after the mount has measured it, as when another host uses it.
        var reportsQuota = false
        var failed: Set<HandleID> = []
        /// Reads are not answered.
        var isSilent = false
        /// So many reads arrive after their handle was closed.
        var lateReads = 0
        var writes = 0
        /// Its access control list.
        var list: [UInt8]?
        /// Of every write.
        var refusal: FileFailure.Code?
        var refused = 0
        /// How long its chunks are; nil if it refuses to list them.
        var chunk: Int?
        /// How often it was asked for them.
        var lists = 0
        /// Handles that have locks, and how many unlocks are not answered.
        var lockers: Set<HandleID> = []
        /// Another host has a lock on all of it.
        var isLockedElsewhere = false
        var unlocksLost = 0
        /// What the directory has.
        var names = ["a", "f", "z"]
        /// Answers to them stay on the way.
        var separatesNames = false
        var holdsRenames = false
        var renames = 0
        /// They are not carried out.
        var holdsRemovals = false
        var removals = 0
        var listings = 0
        /// How often attributes were asked for.
        var stats = 0
        /// Their answers stay on the way.
        var holdsStats = false
        /// What `readFiles` returns; nil if it is refused.
        var wholeContent: [UInt8]?
        var wholeReads = 0
    }
    let state: Mutex<State>

    init(_ bytes: [UInt8]) { state = Mutex(State(bytes: bytes)) }

    /// Somebody else writes the file.
    func replace(_ bytes: [UInt8]) {
        state.withLock { state in
            state.bytes = bytes
            state.change += 1
        }
    }

    private static func attributes(_ state: State) -> FileAttributes {
        let time = WallTime(nanoseconds: 0)
        var attributes = FileAttributes(
            inode: InodeID(7), type: .file, mode: 0o644, links: 1, owner: 0, group: 0, size: UInt64(state.bytes.count), accessed: time,
            modified: time, changed: state.time, changeID: state.change)
        attributes.hasACL = state.list != nil
        return attributes
    }

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async throws(FileFailure) -> FileReply {
        switch operation {
        case .mount(.ifNamed(_, let change)), .mount(.keepingOrphan(let change)): return try await perform(change, payload: payload)
        default: break
        }
        if case .read = operation {
            while state.withLock({ $0.isSilent }) {
                guard !Task.isCancelled else { throw Self.failure(.timedOut, operation) }
                await Task.yield()
            }
        }
        if case .write(_, let offset) = operation {
            if let refusal = state.withLock({ $0.refusal }) {
                state.withLock { $0.refused += 1 }
                throw Self.failure(refusal, operation)
            }
            // Some take longer than others.
            for _ in 0..<offset % 7 { await Task.yield() }
        }
        if case .unlock = operation {
            let isLost = state.withLock { state in
                defer { state.unlocksLost -= state.unlocksLost > 0 ? 1 : 0 }
                return state.unlocksLost > 0
            }
            if isLost || Task.isCancelled { throw Self.failure(.timedOut, operation) }
        }
        if let refusal = state.withLock({ Self.refusal(of: operation, &$0) }) { throw Self.failure(refusal, operation) }
        if case .remove = operation {
            state.withLock { $0.removals += 1 }
            while state.withLock({ $0.holdsRemovals }) { await Task.yield() }
        }
        let answer = state.withLock { Self.carryOut(operation, payload, &$0) }
        guard let answer else { throw Self.failure(.notSupported, operation) }
        if case .rename = operation { while state.withLock({ $0.holdsRenames }) { await Task.yield() } }
        if case .stat = operation { while state.withLock({ $0.holdsStats }) { await Task.yield() } }
        return (FileOutcome(value: answer.0, cost: OperationCost()), answer.1)
    }

    private static func failure(_ code: FileFailure.Code, _ operation: FileOperation) -> FileFailure {
        FileFailure(code, operation: operation.name, object: "file", cause: "the test has it so")
    }

    private static func refusal(of operation: FileOperation, _ state: inout State) -> FileFailure.Code? {
        let handle: HandleID
        switch operation {
        case .lock where state.isLockedElsewhere: return .wouldBlock
        case .read where state.lateReads > 0:
            state.lateReads -= 1
            return .badHandle
        case .remove(let path, _): return state.names.contains(where: { Array($0.utf8) == path.components.last }) ? nil : .notFound
        case .write(let used, _), .read(let used, _, _), .flush(let used), .sync(let used), .close(let used, abandon: false): handle = used
        default: return nil
        }
        guard !state.failed.contains(handle) else { return .ioError }
        guard let quota = state.quota else { return nil }
        if case .write = operation { return nil }
        let mine = state.unflushed.filter { $0.handle == handle }
        guard mine.contains(where: { $0.offset + $0.bytes.count > quota }) else { return nil }
        state.unflushed.removeAll { $0.handle == handle }
        state.failed.insert(handle)
        return .quotaExceeded
    }

    private static func carryOut(_ operation: FileOperation, _ payload: ByteBuffer?, _ state: inout State) -> (FileValue, ByteBuffer?)? {
        switch operation {
        case .stat(let path, _):
            state.stats += 1
            var found = attributes(state)
            // As in a listing. One file under several names would need as many links.
            if let name = path.name, name.count == 1, name != Array("f".utf8), state.separatesNames {
                found.inode = InodeID(1_000 + UInt64(name[0]))
            }
            return (.attributes(found), nil)
        case .list(_, let cookie, _):
            state.listings += 1
            let entries = state.names.map { name in
                var found = attributes(state)
                if name != "f" { found.inode = InodeID(1_000 + UInt64(name.utf8.first!)) }
                return FileEntry(name: Array(name.utf8), attributes: found, cookie: 100 + UInt64(name.utf8.first!))
            }
            return (.entries(entries.filter { $0.cookie > cookie }, nextCookie: nil), nil)
        case .remove(let path, _):
            state.names.removeAll { Array($0.utf8) == path.components.last }
            return (.done, nil)
        case .rename(let from, let to, _):
            state.renames += 1
            state.names.removeAll { Array($0.utf8) == from.components.last }
            state.names.append(String(decoding: to.components.last!, as: UTF8.self))
            return (.done, nil)
        case .sessionStatus:
            var status = SessionStatus(
                session: SessionID(1), filesystem: FilesystemID(kind: .nfs, high: 1, low: 2), version: VersionID(0), latest: VersionID(0),
                staged: 0, openFiles: 0,
                readOnly: false)
            status.acceptsBatches = state.wholeContent != nil
            return (.session(status), nil)
        case .readFiles:
            state.wholeReads += 1
            return state.wholeContent.map { (.slices([FileSlice(offset: 0, length: UInt32($0.count))]), ByteBuffer(bytes: $0)) }
        case .statistics:
            let quota = state.reportsQuota ? state.quota.map { UInt64($0) } : nil
            return (.statistics(FilesystemStatistics(files: 1, directories: 1, bytes: UInt64(state.bytes.count), maximumBytes: quota)), nil)
        case .open, .mount(.openLockOwner):
            state.handles += 1
            return (.opened(HandleID(state.handles), attributes(state)), nil)
        case .read(let handle, let offset, let length):
            state.reads.append((offset, length))
            var seen = state.bytes
            for write in state.unflushed where write.handle == handle { put(write.bytes, at: write.offset, &seen) }
            let range = min(Int(offset), seen.count)..<min(Int(offset) + Int(length), seen.count)
            return (.data(length: UInt32(range.count), endOfFile: range.upperBound == seen.count), ByteBuffer(bytes: seen[range]))
        case .write(let handle, let offset):
            let bytes = payload.map { Array($0.readableBytesView) } ?? []
            state.unflushed.append((handle, Int(offset), bytes))
            state.writes += 1
            return (.written(length: UInt32(bytes.count)), nil)
        case .flush(let handle), .sync(let handle), .close(let handle, _):
            let mine = state.unflushed.filter { $0.handle == handle }
            state.unflushed.removeAll { $0.handle == handle }
            if case .close(_, abandon: true) = operation { return (.done, nil) }
            for write in mine { put(write.bytes, at: write.offset, &state.bytes) }
            if !mine.isEmpty { state.change += 1 }
            return (.done, nil)
        case .allocate(_, let offset, let length, let extend):
            if extend { put([], at: Int(offset + length), &state.bytes) }
            state.change += 1
            return (.attributes(attributes(state)), nil)
        case .lock(let handle, _, _, _):
            state.lockers.insert(handle)
            return (.done, nil)
        case .unlock(let handle, _):
            state.lockers.remove(handle)
            return (.done, nil)
        case .testLock(_, let range, _):
            return (.lock(state.isLockedElsewhere ? RangeLock(range: range, exclusive: true) : nil), nil)
        case .setXattr(_, AccessControlList.accessName, let value, _):
            state.list = value
            state.change += 1
            return (.done, nil)
        case .getXattr(_, AccessControlList.accessName): return state.list.map { (.bytes($0), nil) }
        case .extents(_, let offset, let limit):
            state.lists += 1
            return state.chunk.map { (.extents(extents(state, $0, from: Int(offset), limit: Int(limit))), nil) }
        default: return nil
        }
    }

    private static func extents(_ state: State, _ length: Int, from offset: Int, limit: Int) -> FileExtents {
        let begins = stride(from: 0, to: state.bytes.count, by: length).filter { $0 + length > offset }
        let found = begins.prefix(limit).map { begin in
            let piece = state.bytes[begin..<min(begin + length, state.bytes.count)]
            return Extent(
                offset: UInt64(begin), length: UInt64(piece.count),
                chunk: ChunkReference(id: SHA256.hash(piece), length: UInt32(piece.count)),
                chunkOffset: 0)
        }
        let size = UInt64(state.bytes.count)
        return FileExtents(change: state.change, size: size, extents: found, end: found.last?.end ?? size)
    }

    private static func put(_ bytes: [UInt8], at offset: Int, _ content: inout [UInt8]) {
        if content.count < offset + bytes.count { content += [UInt8](repeating: 0, count: offset + bytes.count - content.count) }
        content.replaceSubrange(offset..<offset + bytes.count, with: bytes)
    }
}
