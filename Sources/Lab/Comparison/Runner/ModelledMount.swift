internal import FileAPI
internal import FileService
internal import NIOCore
internal import Primitives
internal import Workloads

/// `MountModel` on a session of a running node: the requests of a mount, without FUSE.
actor ModelledMount: TimedSession {
    private let session: ServerSession
    private let clock: any RunClock
    private var model: MountModel
    /// The bytes of the write in progress. The model sends each write before it reports it done.
    private var written: ByteBuffer?
    private var requestsInFlight = 0
    private var waiter: CheckedContinuation<Void, Never>?

    /// The session must have `MountModel.sessionOptions`.
    init(_ model: MountModel, on session: ServerSession, clock: any RunClock) {
        (self.model, self.session, self.clock) = (model, session, clock)
    }

    /// The model caches which blocks have arrived, not their content.
    nonisolated var returnsContent: Bool { false }

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async -> Timed {
        await perform(operation, payload: payload, programTime: nil)
    }

    func perform(_ operation: FileOperation, payload: ByteBuffer?, programTime: Instant?) async -> Timed {
        let began = clock.now()
        written = payload
        let length = payload.map { Payload.record(seed: 0, length: UInt32($0.readableBytes)) }
        model.begin(operation, payload: length, now: began, programTime: programTime)
        while !Task.isCancelled {
            switch model.next(now: clock.now()) {
            case .send(let request): send(request)
            case .pause(let span): await clock.sleep(span)
            case .wait: await nextReply()
            case .done(.done(let outcome)): return (.success((outcome, nil)), clock.now() - began)
            case .done(.failed(let failure)): return (.failure(failure), clock.now() - began)
            case .done: preconditionFailure("an operation ends with an outcome or a failure")
            }
        }
        return (.failure(FileFailure(.timedOut, operation: operation.name, object: operation.object, cause: "interrupted")), .zero)
    }

    func close() async {
        while requestsInFlight > 0, !Task.isCancelled { await nextReply() }
        await session.close()
    }

    private func nextReply() async {
        if requestsInFlight > 0 { await withCheckedContinuation { waiter = $0 } }
    }

    private func send(_ request: MountModel.Request) {
        let payload = request.payload == nil ? nil : written
        requestsInFlight += 1
        Task {
            let reply: Result<FileOutcome, FileFailure>
            do throws(FileFailure) {
                reply = .success(try await session.perform(request.operation, payload: payload).outcome)
            } catch {
                reply = .failure(error)
            }
            model.receive(reply, to: request, now: clock.now())
            requestsInFlight -= 1
            waiter.take()?.resume()
        }
    }
}
