package import Primitives

/// The folder of a node's page segments, `NUMBER.pages`. A segment gets its name once its content is durable, and never changes. Calls
/// block.
package struct PageFiles: Sendable {
    /// An open segment. It stays readable after its removal.
    package struct Reader: Sendable {
        private let file: File

        package init(_ path: String, _ handle: any OpenFile) { file = File(path, handle) }

        package var path: String { file.path }

        package func read(at offset: UInt64, count: Int) throws(StorageError) -> [UInt8] { try file.read(at: offset, count: count) }
    }

    private static let suffix = ".pages"

    package let directory: String
    private let parent: String
    private let system: any FileSystem
    private let mutant: StorageMutant?

    init(in parent: String, system: any FileSystem, mutant: StorageMutant?) {
        (self.parent, self.system, self.mutant) = (parent, system, mutant)
        directory = parent + "/pages"
    }

    /// Removes unfinished segments, and makes the names of the others durable: their writer may have been killed before it did.
    func recover() throws(StorageError) {
        guard system.exists(directory) else { return }
        for name in try system.names(directory) where name.hasSuffix(Self.suffix + ".tmp") { try system.remove(directory + "/" + name) }
        try system.syncDirectory(parent)
        try system.syncDirectory(directory)
    }

    package func path(_ number: UInt64) -> String { "\(directory)/\(number)\(Self.suffix)" }

    /// Ascending.
    package func numbers() throws(StorageError) -> [UInt64] {
        guard system.exists(directory) else { return [] }
        return try system.names(directory).filter { $0.hasSuffix(Self.suffix) }.compactMap { name in
            UInt64(name.dropLast(Self.suffix.count)).flatMap { "\($0)\(Self.suffix)" == name ? $0 : nil }
        }.sorted()
    }

    package func index(of number: UInt64) throws(StorageError) -> PageSegment { try PageSegment(try system.file(path(number), .read)) }
    package func open(_ number: UInt64) throws(StorageError) -> Reader { Reader(path(number), try system.open(path(number), .read)) }

    /// Reads a whole segment. Throws if it is missing, corrupt or unreadable.
    package func verify(_ number: UInt64) throws(StorageError) {
        let file = try system.file(path(number), .read)
        var corrupt: PageSegment.Slot?
        try PageSegment(file).verify(file) { slot, isIntact in if !isIntact, corrupt == nil { corrupt = slot } }
        if let corrupt {
            throw .corrupt(path: file.path, offset: corrupt.offset, what: "page \(corrupt.address) does not match its address")
        }
    }

    /// Durable on return.
    package func write(_ number: UInt64, _ content: [UInt8], pages: [(address: Digest, length: UInt32)], of group: GroupID)
        throws(StorageError)
    {
        let (target, temporary) = (path(number), path(number) + ".tmp")
        do throws(StorageError) {
            // The folder appears with the first page, so a node that is downgraded before that has nothing unknown.
            try system.makeDirectory(directory)
            try system.syncDirectory(parent)
            let file = try system.file(temporary, .create)
            try PageSegment.write(content, pages: pages, of: group, to: file)
            if mutant != .pagesNotSynced { try file.sync() }
            try system.rename(temporary, to: target)
            if mutant != .pageDirectoryNotSynced { try system.syncDirectory(directory) }
        } catch {
            try? system.remove(temporary)
            try? system.remove(target)
            throw error
        }
    }

    package func remove(_ number: UInt64) throws(StorageError) { try system.remove(path(number)) }
}
