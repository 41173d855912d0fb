import Comparison
import FUSEMount
import FileAPI
import FileService
import Foundation
import MountHost
import NIOCore
import Primitives
import Synchronization
import Workloads

/// Mounts the file systems of a running cluster for workloads.
struct WorkloadMounts: MountSource {
    let cluster: LiveCluster
    let primary: RegionID

    /// Mounts `existing` or a temporary file system. A container or a security policy can forbid that although /dev/fuse opens.
    func check(nonce: UInt64, on existing: FilesystemID?) async throws {
        try MountPoint.requireFUSE()
        let name = "compare-trial-\(String(nonce, radix: 16))"
        let filesystem = if let existing { existing } else { try await cluster.createFilesystem(named: name, kind: .nfs, primary: primary) }
        let trial = await Task { try await mount(filesystem, for: WorkloadTask(kind: .nfs, region: primary, part: .prepare)).close() }
            .result
        if existing == nil { try? await cluster.deleteFilesystem(filesystem) }
        try trial.get()
    }

    func mount(_ filesystem: FilesystemID, for task: WorkloadTask) async throws -> any TimedSession {
        let (place, scratch) = (try cluster.place(task.region), try ProgramMount.makeScratch())
        let mount = ProgramMount(cluster: cluster, place: place, filesystem: filesystem, path: scratch + "/mount")
        do {
            // A lock that holds only within one mount would pass for a very fast one.
            let server = try await mount.start(task.kind == .volume ? ["--refuse-locks"] : [])
            return WorkloadMount(mount, server, in: scratch, task: task, isRemote: task.kind == .nfs && task.region != primary)
        } catch {
            rmdir(scratch)
            throw error
        }
    }
}

/// One client's mount. It times each operation on the thread that makes the system calls, and then asks the mount for its cost.
private final class WorkloadMount: TimedSession {
    private typealias Measured = (reply: Result<FileReply, FileFailure>, took: Duration)

    private struct State {
        var calls: SystemCalls
        var cost: MountCost?
        /// Where and when the last operation ended, if it was a large read or write.
        var transfer: (handle: HandleID, end: UInt64, at: ContinuousClock.Instant)?
        var paths: [HandleID: FilePath] = [:]
        /// How far each file has been read in sequence. Reading that part again transfers nothing.
        var cachedEnds: [FilePath?: UInt64] = [:]
    }

    private let mount: ProgramMount
    private let server: SupervisedProcess
    private let scratch: String
    /// Each refusal then costs a round trip to another region.
    private let isRemote: Bool
    private let state: Mutex<State>

    init(_ mount: ProgramMount, _ server: SupervisedProcess, in scratch: String, task: WorkloadTask, isRemote: Bool) {
        (self.mount, self.server, self.scratch, self.isRemote) = (mount, server, scratch, isRemote)
        state = Mutex(State(calls: SystemCalls(root: mount.path, task: task)))
    }

    func perform(_ operation: FileOperation, payload: ByteBuffer?) async -> (reply: Result<FileReply, FileFailure>, took: Duration) {
        await withTaskCancellationHandler {
            await onThread { self.measure(operation, payload, &$0) }
        } onCancel: {
            // A blocked system call returns when the mount's process ends.
            Task { await self.server.stop() }
        }
    }

    func close() async {
        await onThread { $0.calls.closeAll() }
        await mount.stop(server, gracefully: true)
        rmdir(scratch)
    }

    /// A pool would make clients wait for each other's blocked calls.
    private func onThread<Value: Sendable>(_ body: @escaping @Sendable (inout State) -> Value) async -> Value {
        await withCheckedContinuation { done in Thread { done.resume(returning: self.state.withLock { body(&$0) }) }.start() }
    }

    private func measure(_ operation: FileOperation, _ payload: ByteBuffer?, _ state: inout State) -> Measured {
        let transfer: (handle: HandleID, offset: UInt64, length: Int)? =
            switch operation {
            case .read(let handle, let offset, let length) where length >= 1 << 20 && offset >= state.cachedEnds[state.paths[handle]] ?? 0:
                (handle, offset, Int(length))
            case .write(let handle, let offset) where payload?.readableBytes ?? 0 >= 1 << 20: (handle, offset, payload?.readableBytes ?? 0)
            default: nil
            }
        var began = ContinuousClock.now
        do {
            let before = try state.cost.take() ?? MountTold.cost(at: mount.path)
            began = .now
            // Readahead and write-behind go on between two calls, so that time counts as well.
            if let last = state.transfer.take(), last.handle == transfer?.handle, last.end == transfer?.offset { began = last.at }
            let (value, data) = try state.calls.perform(operation, payload)
            let ended = ContinuousClock.now
            state.transfer = transfer.map { ($0.handle, $0.offset + UInt64($0.length), ended) }
            if case .open(let path, _) = operation, case .opened(let handle, _) = value { state.paths[handle] = path }
            if case .read = operation, let last = state.transfer { state.cachedEnds[state.paths[last.handle]] = last.end }
            let after = try MountTold.cost(at: mount.path)
            state.cost = after
            let trips = after.roundTrips - before.roundTrips + (isRemote ? after.refusals - before.refusals : 0)
            let cost = OperationCost(wideAreaRoundTrips: UInt32(clamping: trips), wideAreaBytes: after.wideAreaBytes - before.wideAreaBytes)
            return (.success((FileOutcome(value: value, cost: cost), data)), ended - began)
        } catch {
            let code = (error as? SystemError)?.code ?? .ioError
            let failure = error as? FileFailure ?? FileFailure(code, operation: operation.name, object: operation.object, cause: "\(error)")
            return (.failure(failure), .now - began)
        }
    }
}
