import CFuse
import Glibc
import NIOCore
import Primitives

/// Where the cache's whole files hold which chunks, so that a new version of a file is copied from an old one.
///
/// Each file has an index beside it: per chunk, the first 8 bytes of its id and its offset. It is only a hint; what is read is verified.
struct ChunkLocations: Sendable {
    /// Chunks that are kept in memory: about 500 GiB of content in 100 MiB.
    private static let limit = 2_000_000
    /// Files that one fill reads from.
    private static let sourceLimit = 64

    private var paths: [String] = []
    private var places: [UInt64: (file: Int, offset: UInt64)] = [:]

    static func index(of manifest: FileManifest) -> ByteBuffer {
        var index = ByteBuffer()
        for extent in manifest.extents where extent.isWholeChunk { index.writeMultipleIntegers(extent.chunk.id.words.0, extent.offset) }
        return index
    }

    /// Reads the indexes of a directory. Blocks its thread.
    init(directory: String) {
        for name in CacheSpace.names(in: directory) where name.hasSuffix(FileFolder.indexSuffix) && places.count < Self.limit {
            let path = "\(directory)/\(name.dropLast(FileFolder.indexSuffix.count))"
            guard access(path, F_OK) == 0, let file = CacheDescriptor("\(directory)/\(name)", O_RDONLY), let size = file.status?.st_size,
                let index = file.read(min(size, Self.limit * 16))
            else { continue }
            add(index, of: path)
        }
    }

    mutating func add(_ index: ByteBuffer, of path: String) {
        var index = index
        paths.append(path)
        while places.count < Self.limit, let (id, offset) = index.readMultipleIntegers(as: (UInt64, UInt64).self) {
            places[id] = (paths.count - 1, offset)
        }
    }

    /// Opens the files that have chunks of `manifest`, so that they stay readable if they are evicted to make room. Blocks its thread.
    func sources(for manifest: FileManifest) -> [ChunkID: (file: CacheDescriptor, offset: UInt64)] {
        var opened: [Int: CacheDescriptor?] = [:]
        var sources: [ChunkID: (file: CacheDescriptor, offset: UInt64)] = [:]
        for extent in manifest.extents {
            guard let place = places[extent.chunk.id.words.0] else { continue }
            if opened[place.file] == nil, opened.count < Self.sourceLimit {
                opened[place.file] = .some(CacheDescriptor(paths[place.file], O_RDONLY))
            }
            if case let file?? = opened[place.file] { sources[extent.chunk.id] = (file, place.offset) }
        }
        return sources
    }
}
