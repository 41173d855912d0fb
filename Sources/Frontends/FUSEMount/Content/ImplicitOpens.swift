import FileAPI
import Glibc
import NIOCore
import Primitives
import Synchronization

/// The open files of a mount whose kernel sends no OPEN and no RELEASE (`MountOptions.isPinned`). A READ then names only its node.
///
/// A file is opened at its first read, and closed when it is the least recently read. Each reader of a file gets an open of its own, so
/// that readahead follows it: a read belongs to the open whose last read it continues, or else to the one that its thread used last.
final class ImplicitOpens: Sendable {
    /// The handle of the kernel's requests. `OpenFileTable` never gives it out.
    static let handle: UInt64 = 0
    private static let (filesMax, readersMax) = (256, 16)
    /// The kernel's requests overtake each other by up to this many bytes.
    private static let slack: UInt64 = 1 << 20

    private struct Reader {
        let open: UInt64
        var thread: Int32
        /// Where its last read ended.
        var next: UInt64
    }

    private struct State {
        /// By node, each from the least recently used.
        var files = LRUTable<UInt64, [Reader]>()
        /// By open: its reads in flight, and one more while it is in `files`.
        var references: [UInt64: Int] = [:]

        /// Returns the opens that are now unused.
        mutating func release(_ opens: [UInt64]) -> [UInt64] {
            opens.filter { open in
                references[open]? -= 1
                return references[open] == 0 && references.removeValue(forKey: open) != nil
            }
        }
    }

    private let opens: OpenFiles
    private let state = Mutex(State())

    init(_ opens: OpenFiles) { self.opens = opens }

    var count: Int { state.withLock { $0.references.count } }

    /// As `FileReader.readCached`.
    func readCached(_ number: UInt64, offset: UInt64, length: UInt32, thread: Int32) -> [ByteBuffer]? {
        guard let open = acquire(number, offset..<offset + UInt64(length), thread) else { return nil }
        defer { close(state.withLock { $0.release([open]) }) }
        return opens.reader.readCached(open, offset: offset, length: length)
    }

    func read(_ number: UInt64, offset: UInt64, length: UInt32, thread: Int32) async throws(FileFailure) -> [ByteBuffer] {
        let range = offset..<offset + UInt64(length)
        let open = if let known = acquire(number, range, thread) { known } else { try await add(number, range, thread) }
        defer { close(state.withLock { $0.release([open]) }) }
        do throws(FileFailure) { return try await opens.reader.read(open, offset: offset, length: length) } catch {
            // Its handle may be lost for good, and no program can close it.
            close(state.withLock { state in state.release(state.files.remove(number)?.map(\.open) ?? []) })
            throw error
        }
    }

    private func acquire(_ number: UInt64, _ range: Range<UInt64>, _ thread: Int32) -> UInt64? {
        state.withLock { state in
            guard var readers = state.files[number] else { return nil }
            let continued = readers.lastIndex { max($0.next, range.lowerBound) - min($0.next, range.lowerBound) <= Self.slack }
            guard let index = continued ?? readers.lastIndex(where: { $0.thread == thread }) ?? (readers.count < Self.readersMax ? nil : 0)
            else { return nil }
            let open = readers.remove(at: index).open
            state.files.insert(number, readers + [Reader(open: open, thread: thread, next: range.upperBound)])
            state.references[open]? += 1
            return open
        }
    }

    private func add(_ number: UInt64, _ range: Range<UInt64>, _ thread: Int32) async throws(FileFailure) -> UInt64 {
        let open = try await opens.open(number, flags: O_RDONLY, thread: thread, isForRead: true).handle
        let unused = state.withLock { state in
            var readers = (state.files[number] ?? []) + [Reader(open: open, thread: thread, next: range.upperBound)]
            var evicted = readers.count > Self.readersMax ? [readers.removeFirst()] : []
            state.files.insert(number, readers)
            state.references[open] = 2
            if state.files.count > Self.filesMax, let oldest = state.files.oldest { evicted += state.files.remove(oldest.key) ?? [] }
            return state.release(evicted.map(\.open))
        }
        close(unused)
        return open
    }

    private func close(_ unused: [UInt64]) { for open in unused { Task.immediate { [opens] in await opens.release(open) } } }
}
