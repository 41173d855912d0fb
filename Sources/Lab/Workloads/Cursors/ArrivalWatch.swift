package import FileAPI
package import Primitives

/// A client that polls for a new file, and then reads all of it. On a volume it polls by local reloads, which move only to versions whose
/// content its region holds.
package struct ArrivalWatch: ClientCursor {
    private static let interval = Duration.milliseconds(20)
    private static let readLength: UInt32 = 1 << 20

    private enum Stage {
        case opening, reloading, looking, pausing, openingFile
        case reading(HandleID, offset: UInt64)
        case closingFile(HandleID)
        case closing, finished
    }

    package let task: WorkloadTask
    package let title = "replication"
    package let mountRoot: FilePath? = .root
    package private(set) var gaveUp: FileFailure?
    /// When it had read the last byte.
    package private(set) var arrived: Instant?
    private let path: FilePath
    private let size: UInt64
    private let deadline: Instant
    private var stage = Stage.opening

    package init(_ path: FilePath, size: UInt64, on kind: FilesystemKind, in region: RegionID, until deadline: Instant) {
        task = WorkloadTask(kind: kind, region: region, part: .cell(repetition: 0))
        (self.path, self.size, self.deadline) = (path, size, deadline)
    }

    package mutating func takeSamples() -> [Sample] { [] }

    package mutating func next(now: Instant) -> WorkloadStep {
        switch stage {
        case .opening: .openSession(SessionOptions(readOnly: true))
        case .reloading: .perform(.reload(.local, discard: false), payload: nil)
        case .looking: .perform(.stat(path: path, followLinks: false), payload: nil)
        case .pausing: .pause(Self.interval)
        case .openingFile: .perform(.open(path: path, mode: .read), payload: nil)
        case .reading(let handle, let offset): .perform(.read(handle: handle, offset: offset, length: Self.readLength), payload: nil)
        case .closingFile(let handle): .perform(.close(handle: handle, abandon: false), payload: nil)
        case .closing: .closeSession
        case .finished: .finished
        }
    }

    package mutating func complete(_ result: StepResult, took: Duration, now: Instant) {
        let value: FileValue? = if case .done(let outcome) = result { outcome.value } else { nil }
        switch (stage, result) {
        case (.closing, _), (.finished, _): stage = .finished
        case (.looking, .failed(let failure)) where failure.code == .notFound && now < deadline: stage = .pausing
        case (_, .failed(let failure)): (gaveUp, stage) = (failure, .closing)
        case (.opening, _), (.pausing, _): stage = task.kind == .volume ? .reloading : .looking
        case (.reloading, _): stage = .looking
        case (.looking, _): stage = .openingFile
        case (.openingFile, _):
            guard case .opened(let handle, _)? = value else { return giveUp("the open returned no handle") }
            stage = .reading(handle, offset: 0)
        case (.reading(let handle, let offset), _):
            guard case .data(let length, _)? = value, length > 0 else { return giveUp("the file ends after \(offset) bytes") }
            let end = offset + UInt64(length)
            (arrived, stage) = end < size ? (nil, .reading(handle, offset: end)) : (now, .closingFile(handle))
        case (.closingFile, _): stage = .closing
        }
    }

    private mutating func giveUp(_ cause: String) {
        (gaveUp, stage) = (FileFailure(.corrupt, operation: "read", object: path.description, cause: cause), .closing)
    }
}
