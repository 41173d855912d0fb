package import Primitives

// Operations as a connection for many of them carries them (docs/formats/wire.md#operations-connection): what kernels ask of
// mounts all the time in XDR, all else as the JSON of the API, which is not read here.

/// What the client says of an operation, whose number stands before it.
package enum StreamedRequest: Hashable, Sendable {
    /// The bytes of a `write` or a `batch` come beside it.
    case perform(StreamedOperation, session: SessionID, milliseconds: UInt32)
    /// Nobody waits for it any more.
    case abandon
}

package enum StreamedOperation: Hashable, Sendable {
    /// One that `hasForm`.
    case plain(FileOperation)
    case document([UInt8])
}

/// What the node says of it.
package enum StreamedAnswer: Hashable, Sendable {
    /// `handle`: of a file that was opened. The bytes of a `read` come beside it.
    case plain(FileResult, handle: HandleID?, OperationCost, [TimePart])
    case document([UInt8])
    case failed(FileFailure)
    case batch(BatchResult, OperationCost, [TimePart])
    /// The files' content comes beside it.
    case slices([FileSlice?], OperationCost, [TimePart])
    case layouts(ContentLayouts)
}

extension FileOperation {
    /// In XDR; anything else goes as a document.
    package var hasForm: Bool {
        switch self {
        case .stat, .list, .open(_, .read), .open(_, .write), .read, .write, .sync, .flush, .close, .readFiles, .locate: true
        case .batch(let batch): batch.changes.allSatisfy { if case .operation(let inner) = $0.action { inner.fitsInBatch } else { true } }
        case .sequenced(let inner, _): if case .mount = inner { false } else { inner.hasForm }
        case .mount(.inView(_, let inner)): inner.readsView && inner.hasForm
        default: false
        }
    }
}

extension StreamedRequest: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .perform(let operation, let session, let milliseconds):
            writer.write(UInt32(1))
            writer.write(session)
            writer.write(milliseconds)
            writer.write(operation)
        case .abandon: writer.write(UInt32(2))
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1:
            let (session, milliseconds): (SessionID, UInt32) = (try reader.value(), try reader.uint32())
            self = .perform(try reader.value(), session: session, milliseconds: milliseconds)
        case 2: self = .abandon
        case let other: throw .badValue(what: "request that is known here", value: UInt64(other))
        }
    }
}

extension StreamedOperation: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .document(let json):
            writer.write(UInt32(0))
            writer.write(opaque: json)
        case .plain(.stat(let path, let followLinks)):
            writer.write(UInt32(1))
            writer.write(based: path)
            writer.write(followLinks)
        case .plain(.list(let path, let cookie, let limit)):
            writer.write(UInt32(2))
            writer.write(based: path)
            writer.write(cookie)
            writer.write(limit)
        case .plain(.open(let path, let mode)) where mode == .read || mode == .write:
            writer.write(UInt32(3))
            writer.write(based: path)
            writer.write(mode != .read)
        case .plain(.read(let handle, let offset, let length)):
            writer.write(UInt32(4))
            writer.write(handle.rawValue)
            writer.write(offset)
            writer.write(length)
        case .plain(.write(let handle, let offset)):
            writer.write(UInt32(5))
            writer.write(handle.rawValue)
            writer.write(offset)
        case .plain(.sync(let handle)):
            writer.write(UInt32(6))
            writer.write(handle.rawValue)
        case .plain(.flush(let handle)):
            writer.write(UInt32(7))
            writer.write(handle.rawValue)
        case .plain(.close(let handle, let abandon)):
            writer.write(UInt32(8))
            writer.write(handle.rawValue)
            writer.write(abandon)
        case .plain(.batch(let batch)):
            writer.write(UInt32(9))
            writer.write(batch)
        case .plain(.readFiles(let paths)):
            writer.write(UInt32(10))
            writer.write(UInt32(paths.count))
            for path in paths { writer.write(based: path) }
        case .plain(.sequenced(let inner, let mark)):
            writer.write(UInt32(11))
            writer.write(mark)
            writer.write(StreamedOperation.plain(inner))
        case .plain(.mount(.inView(let view, let inner))):
            writer.write(UInt32(12))
            writer.write(view)
            writer.write(StreamedOperation.plain(inner))
        case .plain(.locate(let request)):
            writer.write(UInt32(13))
            writer.write(request)
        case .plain(let other): preconditionFailure("\(other.name) goes as a document")
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let tag = try reader.uint32()
        if tag == 12 {
            let view = try reader.uint64()
            guard case .plain(let inner) = try StreamedOperation(tag: try reader.uint32(), from: &reader) else {
                throw .badValue(what: "query of a view", value: 0)
            }
            self = .plain(.mount(.inView(view, inner)))
            return
        }
        guard tag == 11 else {
            try self.init(tag: tag, from: &reader)
            return
        }
        let mark: SequenceMark = try reader.value()
        guard case .plain(let inner) = try StreamedOperation(tag: try reader.uint32(), from: &reader) else {
            throw .badValue(what: "sequenced operation", value: 0)
        }
        self = .plain(.sequenced(inner, mark))
    }

    private init(tag: UInt32, from reader: inout XDRReader) throws(XDRError) {
        switch tag {
        case 0: self = .document(Array(try reader.opaque()))
        case 1: self = .plain(.stat(path: try reader.basedPath(), followLinks: try reader.bool()))
        case 2: self = .plain(.list(path: try reader.basedPath(), cookie: try reader.uint64(), limit: try reader.uint32()))
        case 3: self = .plain(.open(path: try reader.basedPath(), mode: try reader.bool() ? .write : .read))
        case 4:
            self = .plain(.read(handle: HandleID(try reader.uint64()), offset: try reader.uint64(), length: try reader.uint32()))
        case 5: self = .plain(.write(handle: HandleID(try reader.uint64()), offset: try reader.uint64()))
        case 6: self = .plain(.sync(handle: HandleID(try reader.uint64())))
        case 7: self = .plain(.flush(handle: HandleID(try reader.uint64())))
        case 8: self = .plain(.close(handle: HandleID(try reader.uint64()), abandon: try reader.bool()))
        case 9: self = .plain(.batch(try reader.value()))
        case 10:
            var paths: [FilePath] = []
            for _ in 0..<(try reader.count()) { paths.append(try reader.basedPath()) }
            self = .plain(.readFiles(paths))
        case 13: self = .plain(.locate(try reader.value()))
        case let other: throw .badValue(what: "operation that is known here", value: UInt64(other))
        }
    }
}

extension StreamedAnswer {
    /// See `FileFailure.encodingReason`.
    package func encodingReasons(_ encodes: Bool) -> StreamedAnswer {
        switch self {
        case .failed(let failure): return .failed(failure.encodingReason(encodes))
        case .batch(var result, let cost, let waits):
            result.failure = result.failure?.encodingReason(encodes)
            return .batch(result, cost, waits)
        default: return self
        }
    }
}

extension StreamedAnswer: XDRCodable {
    package func encode(to writer: inout XDRWriter) {
        switch self {
        case .plain(let result, let handle, let cost, let waits):
            writer.write(UInt32(1))
            writer.write(result.withoutBirth)
            writer.write(handle != nil)
            if let handle { writer.write(handle.rawValue) }
            writer.write(cost, waits)
        case .document(let json):
            writer.write(UInt32(2))
            writer.write(opaque: json)
        case .failed(let failure):
            writer.write(UInt32(3))
            writer.write(failure)
        case .batch(let result, let cost, let waits):
            writer.write(UInt32(4))
            writer.write(result)
            writer.write(cost, waits)
        case .slices(let slices, let cost, let waits):
            writer.write(UInt32(5))
            writer.write(UInt32(slices.count))
            for slice in slices { writer.write(slice) }
            writer.write(cost, waits)
        case .layouts(let layouts):
            writer.write(UInt32(6))
            writer.write(layouts)
        }
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        switch try reader.uint32() {
        case 1:
            let result: FileResult = try reader.value()
            let handle = try reader.bool() ? HandleID(try reader.uint64()) : nil
            self = .plain(result, handle: handle, try reader.cost(), try reader.knownTimeParts())
        case 2: self = .document(Array(try reader.opaque()))
        case 3: self = .failed(try reader.failureOfAnyVersion())
        case 4: self = .batch(try reader.value(), try reader.cost(), try reader.knownTimeParts())
        case 5:
            var slices: [FileSlice?] = []
            for _ in 0..<(try reader.count(limit: FileSlice.limit)) { slices.append(try reader.optional(FileSlice.self)) }
            self = .slices(slices, try reader.cost(), try reader.knownTimeParts())
        case 6: self = .layouts(try reader.value())
        case let other: throw .badValue(what: "answer that is known here", value: UInt64(other))
        }
    }
}

extension XDRWriter {
    /// A path with where it begins.
    mutating func write(based path: FilePath) {
        write(path.base)
        write(path)
    }

    fileprivate mutating func write(_ cost: OperationCost, _ waits: [TimePart]) {
        write(cost.wideAreaRoundTrips)
        write(cost.wideAreaBytes)
        write(cost.chunksFromRegion)
        write(cost.chunksFromAfar)
        write(waits.prefix(TimePart.limit))
    }
}

extension XDRReader {
    /// A code that only a newer node knows becomes `ioError`.
    mutating func failureOfAnyVersion() throws(XDRError) -> FileFailure {
        try FileFailure(from: &self, unknownCode: .ioError)
    }

    fileprivate mutating func cost() throws(XDRError) -> OperationCost {
        OperationCost(
            wideAreaRoundTrips: try uint32(), wideAreaBytes: try uint64(), chunksFromRegion: try uint32(), chunksFromAfar: try uint32())
    }

    mutating func basedPath() throws(XDRError) -> FilePath {
        let base: InodeID = try value()
        let path: FilePath = try value()
        return FilePath(base: base, components: path.components)
    }

    /// Those of a cause that is not known here are left out: a newer node tells more.
    fileprivate mutating func knownTimeParts() throws(XDRError) -> [TimePart] {
        var parts: [TimePart] = []
        for _ in 0..<(try count(limit: TimePart.limit)) {
            let cause = TimePart.Cause(rawValue: try string(limit: 64))
            let (region, count, microseconds): (RegionID, UInt32, UInt32) = (try value(), try uint32(), try uint32())
            if let cause { parts.append(TimePart(cause, in: region, count: count, microseconds: microseconds)) }
        }
        return parts
    }
}
