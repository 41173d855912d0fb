import Foundation
import Primitives
import Synchronization

/// An open file that any number of threads use. The last `release` closes it.
final class SharedDescriptor: Sendable {
    let number: Int32
    let flags: Int32
    let inode: InodeModel
    private let users = Atomic(1)
    /// The address of the mapping, or 0.
    private let mapping = Mutex<UInt>(0)

    var appends: Bool { flags & O_APPEND != 0 }

    fileprivate init(path: String, flags: Int32, inode: InodeModel) throws {
        self.flags = flags
        self.inode = inode
        if flags != O_RDONLY { inode.addWriter() }
        number = try MountViolation.require(open(path, flags | O_CLOEXEC), "open", inode.name)
    }

    /// Returns a shared mapping of the file. It stays until the close, so that dirty pages accumulate.
    func map() throws -> UnsafeMutableRawPointer {
        let address = try mapping.withLock { address -> UInt in
            if address == 0 {
                let result = Int(bitPattern: mmap(nil, inode.sizeMax, PROT_READ | PROT_WRITE, MAP_SHARED, number, 0))
                if result == -1 { try MountViolation.require(result, "mmap", inode.name) }
                address = UInt(bitPattern: result)
            }
            return address
        }
        return UnsafeMutableRawPointer(bitPattern: address)!
    }

    func retain() { users.add(1, ordering: .sequentiallyConsistent) }

    func release() throws {
        guard users.subtract(1, ordering: .sequentiallyConsistent).newValue == 0 else { return }
        if let address = UnsafeMutableRawPointer(bitPattern: mapping.withLock { $0 }) { munmap(address, inode.sizeMax) }
        let mark = flags == O_RDONLY ? nil : inode.removeWriter()
        try MountViolation.require(close(number), "close", inode.name)
        if let mark { inode.synced(mark) }
    }
}

/// A name whose file all threads change. A rename may replace the file while descriptors of the old one are still in use.
///
/// No open overlaps the rename, so the inode of each descriptor is known. `ReplacedFile` covers the race between the two.
final class SharedFile: Sendable {
    /// The oldest state that a later version may show.
    struct Floor: Sendable {
        fileprivate var inode: InodeModel
        fileprivate var durable: InodeModel.Mark
    }

    private struct State {
        var inode: InodeModel
        var shared: SharedDescriptor?
        var opensInFlight = 0
        var isReplacing = false
        var isRenaming = false
    }

    let name: String
    let sizeMax: Int
    private let path: String
    private let state: Mutex<State>

    /// Creates the file with its maximum size.
    init(name: String, in directory: String, sizeMax: Int, _ table: PatternTable, _ random: inout SeededGenerator) throws {
        self.name = name
        self.sizeMax = sizeMax
        path = directory + "/" + name
        let content = PatternTable.extent(0..<sizeMax, &random)
        try Self.create(path, content, table, name: name)
        state = Mutex(State(inode: InodeModel(name: name, sizeMax: sizeMax, content: content)))
    }

    private static func create(_ path: String, _ content: PatternExtent, _ table: PatternTable, name: String) throws {
        let number = try MountViolation.require(Foundation.open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o644), "create", name)
        let written = Result { try table.write(content, content.range, to: number, name: name) }
        try MountViolation.require(close(number), "close", name)
        try written.get()
    }

    /// Opens a new descriptor. Returns nil during a rename.
    func open(_ flags: Int32) throws -> SharedDescriptor? {
        let inode = state.withLock { state -> InodeModel? in
            guard !state.isRenaming else { return nil }
            state.opensInFlight += 1
            return state.inode
        }
        guard let inode else { return nil }
        defer { state.withLock { $0.opensInFlight -= 1 } }
        return try SharedDescriptor(path: path, flags: flags, inode: inode)
    }

    /// Returns the descriptor that all threads share, and opens it if necessary. The caller must release it.
    func acquire() throws -> SharedDescriptor? {
        let existing = state.withLock { state in
            state.shared?.retain()
            return state.shared
        }
        if let existing { return existing }
        guard let opened = try open(O_RDWR) else { return nil }
        state.withLock { state in
            guard state.shared == nil else { return }
            opened.retain()
            state.shared = opened
        }
        return opened
    }

    /// Closes the shared descriptor after its operations in flight. Returns false if there was none.
    @discardableResult func closeShared() throws -> Bool {
        guard let shared = state.withLock({ $0.shared.take() }) else { return false }
        try shared.release()
        return true
    }

    /// Writes a new file, closes it and renames it to this name. Returns false if another thread is doing so.
    func replace(with content: PatternExtent, _ table: PatternTable) throws -> Bool {
        let isFirst = state.withLock { state in
            defer { state.isReplacing = true }
            return !state.isReplacing
        }
        guard isFirst else { return false }
        try Self.create(path + ".new", content, table, name: name + ".new")
        state.withLock { $0.isRenaming = true }
        while state.withLock({ $0.opensInFlight > 0 }) { usleep(100) }
        let inode = InodeModel(name: name, sizeMax: sizeMax, content: content)
        state.withLock { $0.inode.successor = inode }
        try MountViolation.require(rename(path + ".new", path), "rename", name)
        state.withLock { state in
            state.inode = inode
            state.isRenaming = false
            state.isReplacing = false
        }
        return true
    }

    var floor: Floor { state.withLock { Floor(inode: $0.inode, durable: $0.inode.durable) } }

    /// Returns the states of each inode that had this name between `floor` and now, oldest first.
    func permitted(since floor: Floor) -> [PermittedContent] {
        var inode = floor.inode
        var found = [inode.permitted(0..<sizeMax, since: floor.durable)]
        while let next = inode.successor {
            found.append(next.permitted(0..<sizeMax, since: next.created))
            inode = next
        }
        return found
    }
}
