import Consensus
import Membership
import Primitives

/// Effects that are emitted at the end of the current event, and reusable arrays for the effects of Raft and gossip.
struct DeferredEffects {
    private var effects: [Effect] = []
    /// Buffers to drop after all other effects, which may still read them.
    private var droppedBuffers: [BufferID] = []
    private var spareRaft: [MultiRaftEffect] = []
    private var spareSWIM: [SWIMEffect] = []

    mutating func append(_ effect: Effect) { effects.append(effect) }
    mutating func drop(_ buffer: BufferID) { droppedBuffers.append(buffer) }

    /// Drops the buffers that `body` appends to its argument. `body` must not remove any.
    mutating func dropEvicted<Result>(by body: (inout [BufferID]) -> Result) -> Result { body(&droppedBuffers) }

    mutating func flush(into out: inout [Effect]) {
        if !effects.isEmpty {
            out.append(contentsOf: effects)
            effects.removeAll(keepingCapacity: true)
        }
        if !droppedBuffers.isEmpty {
            for buffer in droppedBuffers { out.append(.dropBuffer(buffer)) }
            droppedBuffers.removeAll(keepingCapacity: true)
        }
    }

    /// Exchanges an empty array for the spare one. A second call returns the spare, so that its capacity is reused.
    mutating func swapSpare(_ array: inout [MultiRaftEffect]) { swap(&array, &spareRaft) }
    mutating func swapSpare(_ array: inout [SWIMEffect]) { swap(&array, &spareSWIM) }
}
