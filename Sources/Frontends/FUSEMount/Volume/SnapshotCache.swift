import FileAPI
import FileService
import NIOCore
import Primitives

/// The names, attributes and small contents of a volume session, as far as the mount knows them.
///
/// Only the mount changes its session, so entries do not expire. Everything here can be fetched again, and the cache is emptied
/// when it is full. A reply is stored only if nothing that it describes was changed while it was in flight.
struct SnapshotCache {
    /// Limits: objects and names together, and bytes of content.
    static let entryLimit = 262_144
    static let contentLimit = 16 << 20
    private static let touchedLimit = 8_192
    private static let manyInvalidated = 256

    enum Name: Equatable {
        case object(InodeID)
        case missing
        case unknown
    }

    private struct Object {
        var attributes: FileAttributes
        /// The directory in which it was last seen.
        var directory: InodeID?
        /// The kernel has received all of its content, and probably still has it.
        var wasRead = false
    }

    private struct Directory {
        var names: [[UInt8]: Name] = [:]
        /// Names that are not in `names` do not exist.
        var isComplete = false
        /// Lookups that the cache could not answer.
        var misses: UInt64 = 0
    }

    private var objects: [InodeID: Object] = [:]
    private var directories: [InodeID: Directory] = [:]
    /// Objects that were cached until the mount changed them. Their numbers are known to belong to this snapshot.
    private var invalidated: Set<InodeID> = []
    private var nameCount = 0
    private var contents: [InodeID: ByteBuffer] = [:]
    private var contentBytes = 0
    private(set) var layouts = SmallFileLayouts()

    /// Whether the session has left its first snapshot.
    var hasMoved = false

    /// Orders requests and changes.
    private var clock: UInt64 = 0
    /// Replies to requests up to this time are ignored.
    private var floor: UInt64 = 0
    private var fetches = 0
    /// When objects were changed, recorded only while a fetch is in flight.
    private var touched: [InodeID: UInt64] = [:]
    /// Objects that the node may change at any moment, with the number of reasons. They are not cached.
    private var busy: [InodeID: Int] = [:]

    // MARK: Reading

    subscript(inode: InodeID) -> FileAttributes? { objects[inode]?.attributes }

    /// What a path of at most one component names.
    func resolve(_ path: FilePath) -> Name {
        guard let name = path.name else { return .object(path.base) }
        guard let directory = directories[path.base] else { return .unknown }
        return directory.names[name] ?? (directory.isComplete ? .missing : .unknown)
    }

    func attributes(at path: FilePath) -> FileAttributes? {
        guard case .object(let inode) = resolve(path) else { return nil }
        return self[inode]
    }

    func directory(of inode: InodeID) -> InodeID? { objects[inode]?.directory }

    /// Whether listing the directory would answer this lookup and probably others: the name is unknown, or it is one of many files that
    /// the mount has written and not looked up since.
    func wouldGainFromListing(_ path: FilePath) -> Bool {
        guard case .object(let inode) = resolve(path) else { return resolve(path) == .unknown }
        return invalidated.count >= Self.manyInvalidated && invalidated.contains(inode) && busy[inode] == nil
    }

    /// Counts a lookup that went to the node, and returns the directory's count.
    mutating func countMiss(in directory: InodeID) -> UInt64 {
        directories[directory, default: Directory()].misses += 1
        return directories[directory]?.misses ?? 0
    }

    mutating func resetMisses(in directory: InodeID) { directories[directory]?.misses = 0 }

    /// The small files of a directory that neither this cache nor the kernel has, in order of creation. If the kernel requests `wanted`
    /// for the second time, it has evicted the others too.
    mutating func unreadFiles(beside wanted: InodeID, in directory: InodeID) -> [(inode: InodeID, size: Int)] {
        let wasEvicted = objects[wanted]?.wasRead == true
        var files: [(inode: InodeID, size: Int)] = []
        for case .object(let inode) in (directories[directory]?.names ?? [:]).values where contents[inode] == nil {
            if wasEvicted { objects[inode]?.wasRead = false }
            guard let found = objects[inode], !found.wasRead, found.attributes.isSmallFile, found.attributes.size > 0 else { continue }
            files.append((inode, Int(found.attributes.size)))
        }
        return files.sorted { $0.inode < $1.inode }
    }

    /// The files whose layouts to request for a read of `wanted`, which comes first. None if that would cost more than it saves.
    mutating func filesToLocate(with wanted: InodeID) -> [InodeID] {
        guard let file = objects[wanted], file.attributes.mayHaveLayout else { return [] }
        let others = file.directory.map { directory in
            layouts.neighbours(of: wanted, in: directory) { [names = directories[directory]?.names ?? [:], objects] in
                names.values.compactMap { name in
                    guard case .object(let inode) = name, objects[inode]?.attributes.mayHaveLayout != false else { return nil }
                    return inode
                }
            }
        }
        return file.attributes.isSmallFile && others?.isEmpty != false ? [] : [wanted] + (others ?? [])
    }

    /// Content that is read to its end is evicted, since the kernel then has it.
    mutating func takeContent(of inode: InodeID, upTo end: UInt64) -> ByteBuffer? {
        guard let bytes = contents[inode] else { return nil }
        guard end >= bytes.readableBytes else { return bytes }
        dropContent(of: inode)
        objects[inode]?.wasRead = true
        return bytes
    }

    // MARK: Replies

    /// Returns the time to pass along with the reply. `endFetch` must follow.
    mutating func beginFetch() -> UInt64 {
        evictIfFull()
        fetches += 1
        clock += 1
        return clock
    }

    mutating func endFetch() {
        fetches -= 1
        if fetches == 0, !touched.isEmpty { touched = [:] }
    }

    func isUnchanged(_ inode: InodeID, since asked: UInt64) -> Bool { asked > floor && busy[inode] == nil && touched[inode] ?? 0 < asked }

    /// `found` is nil if the name does not exist.
    mutating func learn(_ found: FileAttributes?, at path: FilePath, asked: UInt64) {
        let isNamed = path.name != nil && isUnchanged(path.base, since: asked)
        if isNamed { set(found.map { .object($0.inode) } ?? .missing, at: path) }
        guard let found, isUnchanged(found.inode, since: asked) else { return }
        // A number alone may represent a file of an earlier version that is still open. The node refuses to open or change that.
        let wasCached = invalidated.remove(found.inode) != nil || objects[found.inode] != nil
        guard path.name != nil || found.type != .file || wasCached || !hasMoved else { return }
        objects[found.inode] = Object(attributes: found, directory: isNamed ? path.base : objects[found.inode]?.directory)
    }

    /// All entries of the directory have been learned since `asked`.
    mutating func complete(_ directory: InodeID, asked: UInt64) {
        if isUnchanged(directory, since: asked) { directories[directory, default: Directory()].isComplete = true }
    }

    mutating func learn(content: ByteBuffer, of inode: InodeID, asked: UInt64) {
        guard isUnchanged(inode, since: asked) else { return }
        dropContent(of: inode)
        if contentBytes + content.readableBytes > Self.contentLimit { (contents, contentBytes) = ([:], 0) }
        contents[inode] = content
        contentBytes += content.readableBytes
    }

    mutating func learn(layout: LocatedFile?, of inode: InodeID, asked: UInt64) {
        if isUnchanged(inode, since: asked) { layouts[inode] = layout }
    }

    mutating func discard(layout: LocatedFile, of inode: InodeID) { layouts.discard(layout, of: inode) }

    // MARK: Changes

    mutating func set(_ entry: Name, at path: FilePath) {
        guard let name = path.name else { return }
        func update(_ directory: inout Directory) -> Int {
            let before = directory.names.count
            directory.names[name] = entry == (directory.isComplete ? .missing : .unknown) ? nil : entry
            return directory.names.count - before
        }
        nameCount += update(&directories[path.base, default: Directory()])
    }

    /// Stores an object that the mount has just created. A new directory is known to be empty.
    mutating func insert(_ new: FileAttributes, at path: FilePath) {
        touch(new.inode)
        objects[new.inode] = Object(attributes: new, directory: path.base)
        if new.type == .directory { directories[new.inode] = Directory(isComplete: true) }
    }

    /// Applies a change that the mount has made to a cached object.
    mutating func change(_ inode: InodeID, at time: WallTime, _ body: (inout FileAttributes) -> Void = { _ in }) {
        touch(inode)
        guard let index = objects.index(forKey: inode) else { return }
        objects.values[index].attributes.changed = time
        objects.values[index].attributes.changeID &+= 1
        body(&objects.values[index].attributes)
    }

    /// Forgets an object's attributes and content, but not the names in it.
    mutating func invalidate(_ inode: InodeID) {
        touch(inode)
        if objects.removeValue(forKey: inode) != nil { invalidated.insert(inode) }
        dropContent(of: inode)
    }

    mutating func remove(_ inode: InodeID) {
        invalidate(inode)
        invalidated.remove(inode)
        nameCount -= directories.removeValue(forKey: inode)?.names.count ?? 0
    }

    /// Keeps an object out of the cache until `release`.
    mutating func hold(_ inode: InodeID) {
        busy[inode, default: 0] += 1
        invalidate(inode)
    }

    mutating func release(_ inode: InodeID) {
        if let count = busy[inode] { busy[inode] = count > 1 ? count - 1 : nil }
        invalidate(inode)
    }

    mutating func evictIfFull() {
        if objects.count + invalidated.count + nameCount + directories.count >= Self.entryLimit { removeAll() }
    }

    mutating func removeAll() {
        (objects, invalidated, directories, nameCount, contents, contentBytes) = ([:], [], [:], 0, [:], 0)
        (floor, touched, layouts) = (clock, [:], SmallFileLayouts())
    }

    /// Every change of an object calls this.
    private mutating func touch(_ inode: InodeID) {
        layouts[inode] = nil
        guard fetches > 0 else { return }
        if touched.count >= Self.touchedLimit { (floor, touched) = (clock, [:]) }
        touched[inode] = clock
    }

    private mutating func dropContent(of inode: InodeID) { contentBytes -= contents.removeValue(forKey: inode)?.readableBytes ?? 0 }
}

extension FileAttributes {
    /// Whether it is always read whole, and perhaps along with its neighbours.
    var isSmallFile: Bool { type == .file && size <= ChangeBatch.fileLimit }
    /// Whether it is read without a handle, and too large to be inline.
    fileprivate var mayHaveLayout: Bool { isReadWithoutHandle && size > 4_096 }
    /// Whether `readFiles` may return its content.
    var isReadWithoutHandle: Bool { type == .file && size <= ChangeBatch.mountFileLimit }
}
