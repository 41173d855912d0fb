import FileAPI
import Logging
import NFSProtocol
import NodeAPI
import Primitives
import Storage
import Synchronization

/// The volumes that clients of this server change.
final class WorkingCopies: Sendable {
    private let service: any NodeService
    private let node: NodeID
    /// Of their journals.
    private let directory: String
    private let commitEvery: Duration
    private let logger: Logger
    private let copies = Mutex<[FilesystemID: WorkingCopy]>([:])
    private let takingUp = Mutex<Task<Void, Never>?>(nil)

    init(service: any NodeService, node: NodeID, directory: String, commitEvery: Duration, logger: Logger) {
        self.node = node
        self.service = service
        self.directory = directory
        self.commitEvery = commitEvery
        self.logger = logger
    }

    private func copy(of volume: FilesystemID) -> WorkingCopy {
        copies.withLock { copies in
            if let known = copies[volume] { return known }
            let made = WorkingCopy(
                of: volume, on: node, service: service, journal: RecordFile("\(volume)", in: directory), commitEvery: commitEvery,
                logger: logger)
            copies[volume] = made
            return made
        }
    }

    func perform(_ operation: FileOperation, _ payload: [UInt8], on volume: FilesystemID) async throws(FileFailure) -> SeamAnswer {
        let copy = copy(of: volume)
        do throws(FileFailure) { return try await copy.perform(operation, payload) } catch {
            // A volume that is gone, or never was, is not kept in mind.
            if error.code == .stale, await copy.isGone { copies.withLock { if $0[volume] === copy { $0[volume] = nil } } }
            throw error
        }
    }

    /// The volumes that have a journal, and whether each is stalled.
    var journals: [(volume: FilesystemID, isStalled: Bool)] {
        copies.withLock { $0 }.compactMap { volume, copy in copy.health.withLock { $0.hasJournal ? (volume, $0.isStalled) : nil } }
    }

    /// What was staged when the node ended is published also where no client comes back.
    func takeUp() {
        let names: [String]
        do { names = try RecordFile.names(in: directory) } catch {
            return logger.error("cannot read the journals of volume changes made over NFS", metadata: ["cause": "\(error)"])
        }
        let volumes = names.compactMap { FilesystemID($0) }
        guard !volumes.isEmpty else { return }
        let task = Task { [self] in
            var left = volumes
            while !left.isEmpty, !Task.isCancelled {
                for volume in left { if await isTakenUp(volume) { left.removeAll { $0 == volume } } }
                try? await Task.sleep(for: .seconds(1))
            }
        }
        takingUp.withLock { $0 = task }
    }

    /// Or gone.
    private func isTakenUp(_ volume: FilesystemID) async -> Bool {
        do throws(FileFailure) {
            _ = try await perform(.sessionStatus, [], on: volume)
            return true
        } catch { return error.code == .stale }
    }

    func endAll() async {
        takingUp.withLock { $0?.cancel() }
        let all = copies.withLock { Array($0.values) }
        await withTaskGroup(of: Void.self) { group in
            for copy in all { group.addTask { await copy.end() } }
        }
    }
}
