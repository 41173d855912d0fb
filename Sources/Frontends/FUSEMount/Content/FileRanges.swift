import FileAPI
import Primitives

/// The operations on byte ranges that the file system performs by itself.
struct FileRanges: Sendable {
    let calls: SessionCalls
    let inodes: Inodes
    let kernel: KernelCache
    let writer: FileWriter

    /// lseek(2) with SEEK_DATA or SEEK_HOLE.
    func seek(_ number: UInt64, from offset: UInt64, hole: Bool) async throws(FileFailure) -> UInt64 {
        // The kernel writes dirty mapped pages before it drops them. They may lie in a hole.
        if inodes[number]?.mayHaveDirtyPages == true { await kernel.invalidate(number, .content) }
        try await writer.flush(number)
        do throws(FileFailure) {
            guard case .position(let found) = try await calls.perform(on: number, { .seek(path: $0, offset: offset, hole: hole) }) else {
                throw FileValue.unexpected
            }
            return found
        } catch {
            // Only open handles can still read this file. lseek(2) allows reporting all of it as data.
            guard error.code == .stale, let node = inodes[number], node.failure == nil else { throw error }
            guard offset < node.size else { throw .refused(.noSuchPlace, "seek", "the offset is at or beyond the end of the file") }
            return hole ? node.size : offset
        }
    }

    /// copy_file_range(2), without moving a byte. Returns the length copied.
    func copy(_ source: UInt64, to target: UInt64, _ copy: RangeCopy) async throws(FileFailure) -> UInt64 {
        try await writer.flush(source)
        if target != source { try await writer.flush(target) }
        let value: FileValue
        do throws(FileFailure) {
            value = try await calls.perform(on: [source, target]) { .copyRange(from: $0[0].path, to: $0[1].path, copy) }.value
        } catch {
            // The source is being written, or only open handles can still read it. The kernel then reads and writes instead.
            guard error.code == .busy || error.code == .stale else { throw error }
            throw .refused(.notSupported, "copy", error.cause)
        }
        guard case .copied(let length) = value else { throw FileValue.unexpected }
        inodes.with { $0.didChangeContent(target, until: length > 0 ? copy.target + length : 0) }
        return length
    }

    /// fallocate(2): holes, zeros, and a check for space that reserves nothing (docs/internals/storage.md#free-space).
    func allocate(_ number: UInt64, mode: Int32, offset: UInt64, length: UInt64) async throws(FileFailure) {
        let (keepSize, punch, zero): (Int32, Int32, Int32) = (0x01, 0x02, 0x10)
        let (what, extends) = (mode & ~keepSize, mode & keepSize == 0)
        guard what == 0 || what == zero || what == punch && !extends else {
            throw .refused(.notSupported, "allocate", "only preallocation, hole punching and zeroing are supported")
        }
        try await writer.flush(number)
        if what == 0 {
            inodes.with { $0.dropUnusedOrphans() }
            try await calls.perform(on: number) { .allocate(path: $0, offset: offset, length: length, extend: extends) }
        } else {
            try await calls.perform(on: number) { .zeroRange(path: $0, offset: offset, length: length, extend: extends) }
        }
        inodes.with { $0.didChangeContent(number, until: extends ? offset + length : 0) }
    }
}
