package import Primitives

/// Where a staged chunk stands on its way to the disk. Hand it to `sync(through:)`.
package struct StageTicket: Hashable, Sendable {
    /// Rises when a failed sync loses what was staged before it.
    let epoch: UInt64
    /// 0 where the chunk was durable already.
    let sequence: UInt64

    /// Of a chunk that needs no sync.
    package static let durable = StageTicket(epoch: 0, sequence: 0)
    package var isDurable: Bool { sequence == 0 }
}

/// A chunk that is in the store but not yet acknowledged.
package struct StagedChunk: Hashable, Sendable {
    package let reference: ChunkReference
    package let ticket: StageTicket
    /// Whether the bytes were new to the store.
    package let isNew: Bool
}

extension StageTicket {
    /// The later of two tickets; throws where a failed sync lies between them.
    package func merged(with other: StageTicket) throws(StorageError) -> StageTicket {
        if isDurable { return other }
        if other.isDurable { return self }
        guard epoch == other.epoch else { throw .lostBeforeSync(path: "chunk store") }
        return StageTicket(epoch: epoch, sequence: max(sequence, other.sequence))
    }
}
