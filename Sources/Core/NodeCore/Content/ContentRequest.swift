package import Primitives

/// A call about the chunks of a volume.
package enum ContentRequest: Sendable {
    package static let chunkLimit = 16_384

    package enum Purpose: UInt32, Sendable, CaseIterable {
        /// Answers `done`, or `lacking` with the chunks that are not durable here. The others are kept for another grace period.
        case confirm = 1
        /// As `Call.bring`, within the node's repair bandwidth.
        case move
        /// As a gateway, makes the chunks readable here, and answers `gathered`.
        case read
        /// The same, but no reader waits.
        case prefetch
        /// As `confirm`, after reading each chunk from the disk.
        case verify
        /// As `move`, and a stored copy counts only after it was read. It requires the same level, and serves both kinds of file system.
        case verifiedMove
        /// As `confirm`, but changes nothing. It serves both kinds of file system.
        case audit
        /// As `audit`, and a copy in the read cache counts too.
        case probe
    }

    case chunks(Purpose, [ChunkReference])
    /// The next page of all chunks that the volume references, as of a read index taken for page 0. The caller chooses `scan`.
    case references(scan: UInt64, page: UInt32)
}

/// The answer to `ContentRequest.references`.
package struct ReferencePage: Sendable, XDRCodable {
    let chunks: [ChunkReference]
    let isLast: Bool
    /// The log index of the listed state.
    let index: UInt64

    package func encode(to writer: inout XDRWriter) {
        writer.write(chunks)
        writer.write(isLast)
        writer.write(index)
    }
}

extension ReferencePage {
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(chunks: try reader.array(limit: ContentRequest.chunkLimit), isLast: try reader.bool(), index: try reader.uint64())
    }
}

extension ContentRequest: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .chunks(let purpose, let chunks):
            writer.write(false)
            writer.write(purpose.rawValue)
            writer.write(chunks)
        case .references(let scan, let page):
            writer.write(true)
            writer.write(scan)
            writer.write(page)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        if try reader.bool() {
            self = .references(scan: try reader.uint64(), page: try reader.uint32())
        } else {
            let number = try reader.uint32()
            guard let purpose = Purpose(rawValue: number) else { throw .badValue(what: "content request", value: UInt64(number)) }
            self = .chunks(purpose, try reader.array(limit: Self.chunkLimit))
        }
    }
}

/// The fetched chunks that are cached instead of stored.
package struct CacheOrder: Sendable {
    /// Each with its volume.
    package var chunks: [(id: ChunkID, group: GroupID)] = []
    /// They come from this region, so they are cheap to fetch again.
    package var isNear = false
    /// Those of `chunks` that stay in memory: they come from this region, and only this node's readers need them.
    package var memoryOnly: [ChunkID] = []

    package init() {}
}
