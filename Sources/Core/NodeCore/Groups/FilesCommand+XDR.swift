import Catalog
import FileAPI
import FileServer
import Namespace
package import Primitives

extension FilesCommand: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        writer.write(Self.wireVersion)
        writer.write(stamp)
        writer.write(at)
        if let origin {
            writer.write(UInt32(18))
            writer.write(origin)
        }
        if let mark {
            writer.write(UInt32(19))
            writer.write(mark)
        }
        if let fence {
            writer.write(UInt32(14))
            writer.write(fence)
        }
        if !conditions.isEmpty {
            writer.write(UInt32(21))
            writer.write(conditions)
        }
        Self.encode(body, to: &writer)
    }

    private static func encode(_ body: Body, to writer: inout XDRWriter) {
        switch body {
        case .hold(let request, let action):
            writer.write(action.tag)
            writer.write(request)
            switch action {
            case .renew, .release: writer.write(action == .release)
            case .content(let generation, let chunks, let floor):
                writer.write(HeldContent.Page(generation: generation, chunks: chunks))
                writer.write(floor)
            case .settle(let numbers):
                writer.write(numbers.lowerBound)
                writer.write(numbers.upperBound)
            case .commit(let number, let inner):
                writer.write(number)
                encode(inner, to: &writer)
            }
        case .namespace(let command):
            writer.write(UInt32(1))
            writer.write(command)
        case .lock(let inode, let range, let exclusive, let owner):
            writer.write(UInt32(2))
            writer.write(inode)
            writer.write(range)
            writer.write(exclusive)
            writer.write(owner)
        case .unlock(let inode, let range, let owner):
            writer.write(UInt32(3))
            writer.write(inode)
            writer.write(range)
            writer.write(owner)
        case .reclaimLock(let inode, let range, let exclusive, let owner, let former):
            writer.write(UInt32(16))
            writer.write(inode)
            writer.write(range)
            writer.write(exclusive)
            writer.write(owner)
            writer.write(former)
        case .endSession(let node, let session):
            writer.write(UInt32(4))
            writer.write(node)
            writer.write(session)
        case .replaceSession(let former):
            writer.write(UInt32(17))
            writer.write(former)
        case .stagePart(let id, let part, let bytes):
            writer.write(UInt32(5))
            writer.write(id)
            writer.write(part)
            writer.write(opaque: bytes)
        case .publish(let id, let parts, let digest, let what, let context):
            writer.write(UInt32(6))
            writer.write(id)
            writer.write(parts)
            writer.write(digest)
            switch what {
            case .changes(let info):
                writer.write(UInt32(1))
                writer.write(info)
            case .tree(let info):
                writer.write(UInt32(2))
                writer.write(info)
            }
            writer.write(context)
        case .dropUploads(let node, let session):
            writer.write(UInt32(7))
            writer.write(node)
            writer.write(session)
        case .tick: writer.write(UInt32(8))
        case .adoptImage(let name):
            writer.write(UInt32(22))
            writer.write(name)
        case .rebuilt(let isClone, let skipsClaims):
            writer.write(UInt32(15))
            writer.write(UInt32(isClone ? 1 : 0) | UInt32(skipsClaims ? 2 : 0))
        case .client(let node, let request):
            writer.write(UInt32(9))
            writer.write(node)
            writer.write(request)
        case .clientChange(let client, let command):
            writer.write(UInt32(10))
            writer.write(client)
            writer.write(command)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let version = try reader.uint32()
        guard version == Self.wireVersion else { throw .badValue(what: "version of a file system's command", value: UInt64(version)) }
        let stamp: ClientStamp? = try reader.optional()
        let at: WallTime = try reader.value()
        var tag = try reader.uint32()
        let origin: LoggedSession? = tag == 18 ? try reader.value(LoggedSession.self) : nil
        if origin != nil { tag = try reader.uint32() }
        let mark: SequenceMark? = tag == 19 && origin != nil ? try reader.value(SequenceMark.self) : nil
        if mark != nil { tag = try reader.uint32() }
        let fence: LockFence? = tag == 14 ? try reader.value(LockFence.self) : nil
        if fence != nil { tag = try reader.uint32() }
        let conditions: [NameCondition] = tag == 21 ? try reader.array(limit: NameCondition.limit) : []
        if !conditions.isEmpty { tag = try reader.uint32() }
        let body = try Self.body(tagged: tag, from: &reader)
        self.init(stamp: stamp, at: at, body: body, fence: fence, origin: origin, mark: mark, conditions: conditions)
    }

    private static func body(tagged tag: UInt32, from reader: inout XDRReader) throws(XDRError) -> Body {
        let body: Body
        switch tag {
        case 1: body = .namespace(try reader.value())
        case 2: body = .lock(try reader.value(), try reader.value(), exclusive: try reader.bool(), try reader.value())
        case 3: body = .unlock(try reader.value(), try reader.value(), try reader.value())
        case 4: body = .endSession(try reader.value(), try reader.value())
        case 5:
            body = .stagePart(
                try reader.value(), part: try reader.uint32(), Array(try reader.opaque(limit: CommitUploads.partBytes)))
        case 6:
            let id: UploadID = try reader.value()
            let parts = try reader.uint32()
            let digest: Digest = try reader.value()
            let kind = try reader.uint32()
            guard kind == 1 || kind == 2 else { throw .badValue(what: "kind of upload", value: UInt64(kind)) }
            let info: CommitInfo = try reader.value()
            body = .publish(id, parts: parts, digest, kind == 1 ? .changes(info) : .tree(info), try reader.value())
        case 7: body = .dropUploads(try reader.value(), try reader.value())
        case 8: body = .tick
        case 22: body = .adoptImage(try reader.value())
        case 9: body = .client(try reader.value(), try reader.value())
        case 10: body = .clientChange(try reader.uint64(), try reader.value())
        case 11: body = .hold(try reader.value(), try reader.bool() ? .release : .renew)
        case 12:
            let (request, first, last): (HoldRequest, UInt64, UInt64) = (try reader.value(), try reader.uint64(), try reader.uint64())
            guard first <= last else { throw .badValue(what: "range of commit numbers", value: last) }
            body = .hold(request, .settle(first...last))
        case 13:
            let (request, number, inner): (HoldRequest, UInt64, UInt32) = (try reader.value(), try reader.uint64(), try reader.uint32())
            guard inner == 1 || inner == 6 else { throw .badValue(what: "command of a commit", value: UInt64(inner)) }
            body = .hold(request, .commit(number: number, try Self.body(tagged: inner, from: &reader)))
        case 16:
            body = .reclaimLock(
                try reader.value(), try reader.value(), exclusive: try reader.bool(), try reader.value(),
                former: try reader.array(limit: MountStep.ownerLimit))
        case 17: body = .replaceSession(try reader.value())
        case 20:
            let (request, page): (HoldRequest, HeldContent.Page) = (try reader.value(), try reader.value())
            body = .hold(request, .content(generation: page.generation, page.chunks, floor: try reader.uint64()))
        case 15:
            let flags = try reader.uint32()
            guard flags < 4 else { throw .badValue(what: "flags of a rebuild", value: UInt64(flags)) }
            body = .rebuilt(isClone: flags & 1 != 0, skipsClaims: flags & 2 != 0)
        case let other: throw .badValue(what: "file system's command", value: UInt64(other))
        }
        return body
    }
}

extension HoldAction {
    fileprivate var tag: UInt32 {
        switch self {
        case .renew, .release: 11
        case .settle: 12
        case .commit: 13
        case .content: 20
        }
    }
}
