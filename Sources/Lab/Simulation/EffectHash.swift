import Consensus
import Membership
package import NodeCore
import Primitives

/// A hash of the full content of every effect, in order: message and log bytes, timers, replies and the wording of errors.
///
/// Two builds with equal hashes made the same decisions in a run, so it proves that a refactoring has changed no behaviour. The trace
/// hash (`Trace`) is cheaper, and covers only the times and kinds of events.
package struct EffectHash {
    package private(set) var value: UInt64 = 0

    private var timerHashes: [TimerKey: UInt64] = [:]  // looked up only

    package init() {}

    package mutating func add(_ effects: [Effect], of node: Int) {
        fold(UInt64(node) << 32 | UInt64(effects.count))
        for effect in effects {
            switch effect {
            // Reflection is slow, and these are most of the effects.
            case .send(let peer, let lane, let message, let attachment):
                fold(peer.rawValue << 1 | (lane == .bulk ? 1 : 0))
                fold(attachment?.rawValue ?? .max)
                fold(message.xdrBytes)
            case .gossip(let endpoint, let packet): fold(Array(endpoint.description.utf8) + packet.value.xdrBytes)
            case .startTimer(let key, let generation, let time):
                for word in [hash(of: key), generation, UInt64(bitPattern: time.nanoseconds)] { fold(word) }
            case .cancelTimer(let key): fold(hash(of: key))
            case .saveSnapshot(let group, let metadata, let machine): reflect((group, metadata, machine.digest))
            case .saveImage(let group, let image, let token): reflect((group, image.digest, token))
            case .sendImage(let group, let peer, let image): reflect((group, peer, image.digest))
            // A job is a closure. Its result shows in later effects.
            case .compute: fold(0)
            default: reflect(effect)
            }
        }
    }

    /// Adds the state that a node's replicas have reached.
    package mutating func add(replicasOf state: NodeState) {
        for group in state.view.groups { reflect((group.id, group.appliedIndex, group.digest)) }
    }

    private mutating func hash(of key: TimerKey) -> UInt64 {
        if let known = timerHashes[key] { return known }
        var hash = EffectHash()
        hash.reflect(key)
        timerHashes[key] = hash.value
        return hash.value
    }

    /// Covers new cases and fields by itself. A value with a wire format counts as its encoding.
    private mutating func reflect(_ value: Any) {
        switch value {
        case let bytes as [UInt8]: fold(bytes)
        case let encodable as any XDRCodable: fold(encodable.xdrBytes)
        default:
            let mirror = Mirror(reflecting: value)
            precondition(mirror.displayStyle != .set && mirror.displayStyle != .dictionary, "\(mirror.subjectType) has no stable order")
            fold(UInt64(mirror.children.count))
            if mirror.children.isEmpty { fold(Array("\(value)".utf8)) }
            // In any order: no hash decides it. A mirror lists the children as they are declared.
            for (label, child) in mirror.children {
                if mirror.displayStyle == .enum, let label { fold(Array(label.utf8)) }
                reflect(child)
            }
        }
    }

    private mutating func fold(_ word: UInt64) { value = SeededGenerator.mix(value ^ word) &+ 0x9E37_79B9_7F4A_7C15 }

    private mutating func fold(_ bytes: [UInt8]) {
        fold(UInt64(bytes.count))
        for start in stride(from: 0, to: bytes.count, by: 8) { fold(bytes[start...].prefix(8).reduce(0) { $0 << 8 | UInt64($1) }) }
    }
}
