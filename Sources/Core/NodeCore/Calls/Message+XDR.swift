import Consensus
import FileAPI
import FileServer
package import Primitives

extension Message {
    package static let wireVersion = Wire.versions.upperBound
}

extension Message: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .raft(let batch):
            writer.write(UInt32(1))
            writer.write(batch)
        case .call(let id, let call):
            writer.write(UInt32(2))
            writer.write(id.rawValue)
            writer.write(call)
        case .answer(let id, let answer):
            writer.write(UInt32(3))
            writer.write(id.rawValue)
            writer.write(answer)
        case .tellingCall(let id, let call):
            writer.write(UInt32(4))
            writer.write(id.rawValue)
            writer.write(call)
        case .tellingAnswer(let id, let answer, let told):
            writer.write(UInt32(5))
            writer.write(id.rawValue)
            writer.write(answer)
            writer.write(told)
        case .expiringCall(let id, let call, let expiry, let isTimed):
            writer.write(UInt32(6))
            writer.write(id.rawValue)
            writer.write(call)
            writer.write(expiry)
            writer.write(isTimed)
        case .relayed(let relayed):
            writer.write(UInt32(7))
            writer.write(relayed)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let kind = try reader.uint32()
        self = kind == 7 ? .relayed(try reader.value()) : try Message(direct: kind, from: &reader)
    }

    /// Decodes any kind but a relayed message, so that those cannot nest.
    init(direct kind: UInt32, from reader: inout XDRReader) throws(XDRError) {
        switch kind {
        case 1: self = .raft(try reader.value())
        case 2: self = .call(CallID(try reader.uint64()), try reader.value())
        case 3: self = .answer(CallID(try reader.uint64()), try reader.value())
        case 4: self = .tellingCall(CallID(try reader.uint64()), try reader.value())
        case 5: self = .tellingAnswer(CallID(try reader.uint64()), try reader.value(), try reader.array(limit: TimePart.limit))
        case 6:
            self = .expiringCall(CallID(try reader.uint64()), try reader.value(), expiry: try reader.value(), isTimed: try reader.bool())
        case let other: throw .badValue(what: "message", value: UInt64(other))
        }
    }
}

extension SessionLease: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(group)
        writer.write(sessions)
    }
    package init(from reader: inout XDRReader) throws(XDRError) {
        self.init(group: try reader.value(), sessions: try reader.array(limit: 65_536))
    }
}

extension Call: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .compound(let compound, let stamp):
            writer.write(UInt32(1))
            writer.write(compound)
            writer.write(stamp)
        case .propose(let group, let envelope):
            writer.write(UInt32(2))
            writer.write(group)
            writer.write(opaque: envelope)
        case .awaitApplied(let group, let index):
            writer.write(UInt32(3))
            writer.write(group)
            writer.write(index)
        case .renew(let leases):
            writer.write(UInt32(4))
            writer.write(leases)
        case .progress(let news):
            writer.write(UInt32(5))
            writer.write(news)
        case .clone(let order):
            writer.write(UInt32(7))
            writer.write(order)
        case .leader(let group):
            writer.write(UInt32(8))
            writer.write(group)
        case .content(let group, let request):
            writer.write(UInt32(9))
            writer.write(group)
            writer.write(request)
        case .digest(let group, let index):
            writer.write(UInt32(10))
            writer.write(group)
            writer.write(index)
        case .verdict(let group, let index, let digest):
            writer.write(UInt32(11))
            writer.write(group)
            writer.write(index)
            writer.write(digest)
        case .image(let group, let digest):
            writer.write(UInt32(12))
            writer.write(group)
            writer.write(digest)
        case .bring(let group, let chunks):
            writer.write(UInt32(6))
            writer.write(group)
            writer.write(chunks)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .compound(try reader.value(), try reader.optional())
        case 2: self = .propose(try reader.value(), envelope: Array(try reader.opaque(limit: 64 << 20)))
        case 3: self = .awaitApplied(try reader.value(), index: try reader.uint64())
        case 4: self = .renew(try reader.array(limit: 65_536))
        case 5: self = .progress(try reader.array(limit: Self.progressLimit))
        case 6: self = .bring(try reader.value(), try reader.array(limit: 1_024))
        case 7: self = .clone(try reader.value())
        case 8: self = .leader(try reader.value())
        case 9: self = .content(try reader.value(), try reader.value())
        case 10: self = .digest(try reader.value(), index: try reader.uint64())
        case 11: self = .verdict(try reader.value(), index: try reader.uint64(), try reader.value())
        case 12: self = .image(try reader.value(), try reader.value())
        case let other: throw .badValue(what: "call", value: UInt64(other))
        }
    }
}

extension Answer: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .compound(let results):
            writer.write(UInt32(1))
            writer.write(results)
        case .applied(let index, let result):
            writer.write(UInt32(2))
            writer.write(index)
            writer.write(opaque: result)
        case .done:
            writer.write(UInt32(3))
        case .notLeader(let leader):
            writer.write(UInt32(4))
            writer.write(leader)
        case .failed(let failure):
            writer.write(UInt32(5))
            writer.write(failure)
        case .gathered(let bytes):
            writer.write(UInt32(7))
            writer.write(bytes)
        case .references(let page):
            writer.write(UInt32(8))
            writer.write(page)
        case .expired(let time):
            writer.write(UInt32(9))
            writer.write(time)
        case .digest(let digest):
            writer.write(UInt32(10))
            writer.write(digest)
        case .lacking(let chunks):
            writer.write(UInt32(6))
            writer.write(chunks)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1: self = .compound(try reader.array(limit: Compound.maximumRequests))
        case 2: self = .applied(index: try reader.uint64(), result: Array(try reader.opaque(limit: 64 << 20)))
        case 3: self = .done
        case 4: self = .notLeader(try reader.optional())
        case 5: self = .failed(try reader.value())
        case 6: self = .lacking(try reader.array(limit: ContentRequest.chunkLimit))
        case 7: self = .gathered(wideAreaBytes: try reader.uint64())
        case 8: self = .references(try reader.value())
        case 9: self = .expired(try reader.value())
        case 10: self = .digest(try reader.value())
        case let other: throw .badValue(what: "answer", value: UInt64(other))
        }
    }
}
