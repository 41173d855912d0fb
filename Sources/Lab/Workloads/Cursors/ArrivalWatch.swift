package import FileAPI
package import Primitives

/// Polls a volume until a file is readable in a region. A local reload moves only to versions whose content the region holds.
package struct ArrivalWatch: ClientCursor {
    private static let interval = Duration.milliseconds(20)
    private enum Stage { case opening, reloading, looking, pausing, closing, finished }

    package let task: WorkloadTask
    package let title = "replication"
    package private(set) var gaveUp: FileFailure?
    package private(set) var arrived: Instant?
    private let path: FilePath
    private let deadline: Instant
    private var stage = Stage.opening

    package init(_ path: FilePath, in region: RegionID, until deadline: Instant) {
        task = WorkloadTask(kind: .volume, region: region, part: .cell(repetition: 0))
        (self.path, self.deadline) = (path, deadline)
    }

    package mutating func takeSamples() -> [Sample] { [] }

    package mutating func next(now: Instant) -> WorkloadStep {
        switch stage {
        case .opening: .openSession(SessionOptions(readOnly: true))
        case .reloading: .perform(.reload(.local, discard: false), payload: nil)
        case .looking: .perform(.stat(path: path, followLinks: false), payload: nil)
        case .pausing: .pause(Self.interval)
        case .closing: .closeSession
        case .finished: .finished
        }
    }

    package mutating func complete(_ result: StepResult, took: Duration, now: Instant) {
        switch (stage, result) {
        case (.closing, _), (.finished, _): stage = .finished
        case (.looking, .failed(let failure)) where failure.code == .notFound && now < deadline: stage = .pausing
        case (_, .failed(let failure)): (gaveUp, stage) = (failure, .closing)
        case (.opening, _), (.pausing, _): stage = .reloading
        case (.reloading, _): stage = .looking
        case (.looking, _): (arrived, stage) = (now, .closing)
        }
    }
}
