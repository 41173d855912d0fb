package import FileAPI
internal import Primitives

/// The API's connection for many operations (docs/formats/wire.md#operations-connection).
package enum OperationStream {
    /// What a request for it names in the header `Upgrade`, with the version of all that is said there.
    package static let upgrade = "atoll-operations/1"
    package static let path = "/v1/operations"
    /// Bytes of content that one connection may have under way at once: those of writes, and those that reads ask for.
    package static let bytesUnderWay = 64 << 20
}

extension FileOperation {
    /// How much of `OperationStream.bytesUnderWay` it takes.
    package func contentBytes(payload: Int) -> Int {
        switch self {
        case .read(_, _, let length): Int(length)
        case .readFiles(let paths): min(paths.count * ChangeBatch.fileLimit, ChangeBatch.contentLimit)
        default: payload
        }
    }
}

extension StreamedOperation {
    package init(_ operation: FileOperation) {
        guard !operation.hasForm else {
            self = .plain(operation)
            return
        }
        var writer = JSONWriter()
        operation.write(to: &writer)
        self = .document(writer.bytes)
    }

    /// Within the bounds that hold for every operation of the API.
    package func checked() throws(FileFailure) -> FileOperation {
        switch self {
        case .plain(.read(_, _, let length)) where length > APILimits.windowBytes:
            throw JSON.invalid("length", "must be at most 4 MiB per read")
        case .plain(.list(_, _, let limit)) where !(1...10_000).contains(limit): throw JSON.invalid("limit", "must be 1 to 10000")
        case .plain(.sequenced(let inner, let mark)): return .sequenced(try StreamedOperation.plain(inner).checked(), mark)
        case .plain(.mount(.inView(let view, let inner))): return .mount(.inView(view, try StreamedOperation.plain(inner).checked()))
        case .plain(let operation): return operation
        case .document(let bytes): return try FileOperation(json: try JSON.document(bytes, of: "operation", values: 100_000))
        }
    }
}

extension StreamedAnswer {
    package init(_ outcome: FileOutcome) {
        func document() -> StreamedAnswer {
            var writer = JSONWriter()
            outcome.write(to: &writer)
            return .document(writer.bytes)
        }
        func plain(_ result: FileResult, _ handle: HandleID? = nil) -> StreamedAnswer {
            // Only the JSON has room for the directories.
            outcome.directories.isEmpty ? .plain(result, handle: handle, outcome.cost, outcome.waits) : document()
        }
        switch outcome.value {
        case .done: self = plain(.done)
        case .attributes(let found): self = plain(.attributes(found))
        case .opened(let handle, let found): self = plain(.attributes(found), handle)
        case .entries(let entries, let next): self = plain(.entries(entries, nextCookie: next))
        case .data(let length, let endOfFile): self = plain(.data(length: length, endOfFile: endOfFile))
        case .extents(let found): self = plain(.extents(found))
        case .batch(let result): self = .batch(result, outcome.cost, outcome.waits)
        case .slices(let slices): self = .slices(slices, outcome.cost, outcome.waits)
        case .layouts(let layouts): self = .layouts(layouts)
        default: self = document()
        }
    }

    package func outcome() throws(FileFailure) -> FileOutcome {
        switch self {
        case .failed(let failure), .plain(.failed(let failure), _, _, _): throw failure
        case .document(let bytes): return try FileOutcome(json: try JSON.document(bytes, of: "outcome", values: 2_000_000))
        case .batch(let result, let cost, let waits): return FileOutcome(value: .batch(result), cost: cost, waits: waits)
        case .slices(let slices, let cost, let waits): return FileOutcome(value: .slices(slices), cost: cost, waits: waits)
        case .layouts(let layouts): return FileOutcome(value: .layouts(layouts), cost: OperationCost())
        case .plain(let result, let handle, let cost, let waits):
            let value: FileValue
            switch (result, handle) {
            case (.done, nil): value = .done
            case (.attributes(let found), nil): value = .attributes(found)
            case (.attributes(let found), let handle?): value = .opened(handle, found)
            case (.entries(let entries, let next), nil): value = .entries(entries, nextCookie: next)
            case (.data(let length, let endOfFile), nil): value = .data(length: length, endOfFile: endOfFile)
            case (.extents(let found), nil): value = .extents(found)
            default: throw FileFailure(.ioError, operation: "decode", object: "outcome", cause: "its type is unknown to this client")
            }
            return FileOutcome(value: value, cost: cost, waits: waits)
        }
    }
}

extension JSON {
    package static func document(_ bytes: [UInt8], of what: String, values: Int) throws(FileFailure) -> JSON {
        do throws(JSONError) { return try JSONParser.parse(bytes, valueLimit: values) } catch {
            throw FileFailure(
                .invalid, operation: "decode", object: what, cause: "invalid JSON: \(error)", hint: FileFailure.ReleasedText.seeSchema,
                reason: .malformedRequest)
        }
    }
}
