import FileAPI
import Primitives
import Synchronization
import Testing

@testable import FUSEMount

/// `flock` and `fcntl` locks within one mount of a volume.
@Suite struct VolumeLockTests {
    private final class Reports: Sendable {
        let processes = Mutex<[Int32]>([])
    }

    private let whole = LockRange(start: 0, length: .max)

    /// Its file has the node id 2.
    private func makeMount(refusesLocks: Bool = false, localLocks: Bool = false) -> MountedFiles {
        var options = MountOptions(kind: .volume, source: "volume/test")
        (options.refusesLocks, options.localLocks) = (refusesLocks, localLocks)
        let mount = MountedFiles(endpoint: FileOfBytes([]), options: options)
        mount.inodes.with { $0.give(InodeID(7), .file, at: nil) }
        return mount
    }

    /// Nil if the lock is granted. Each owner has its own open file, with the owner's number.
    private func request(
        _ mount: MountedFiles, _ kind: LockKey.Kind, _ owner: UInt64, _ range: LockRange, exclusive: Bool, waitsUntil: Flight? = nil
    ) async -> FileFailure.Code? {
        let key = LockKey(node: 2, kind: kind, owner: owner)
        do throws(FileFailure) {
            try await mount.lock(key, through: owner, range, exclusive: exclusive, waitsUntil: waitsUntil, by: Int32(owner))
        } catch { return error.code }
        return nil
    }

    @Test func rangesConflictUntilUnlockedOrClosed() async throws {
        let mount = makeMount()
        let (low, high) = (LockRange(start: 0, length: 10), LockRange(start: 10, length: 10))
        #expect(await request(mount, .process, 7, LockRange(start: 0, length: 20), exclusive: true) == nil)
        #expect(await request(mount, .process, 8, low, exclusive: false) == .wouldBlock)
        // flock and fcntl locks are independent.
        #expect(await request(mount, .file, 9, whole, exclusive: true) == nil)
        try await mount.unlock(LockKey(node: 2, kind: .process, owner: 7), low)
        #expect(await request(mount, .process, 8, low, exclusive: false) == nil)
        let probe = LockRequest(key: LockKey(node: 2, kind: .process, owner: 8), open: 8, range: whole, exclusive: false)
        let found = try await mount.locks.test(probe)?.lock
        #expect(found == RangeLock(range: high, exclusive: true))
        await mount.locks.release(LockKey(node: 2, kind: .process, owner: 7))
        #expect(await request(mount, .process, 8, whole, exclusive: true) == nil)
        #expect(await request(mount, .file, 10, whole, exclusive: false) == .wouldBlock)
        await mount.locks.release(through: 9)
        #expect(await request(mount, .file, 10, whole, exclusive: false) == nil)
    }

    /// The first to upgrade drops its shared lock and waits, so the second is granted; its close then wakes the first.
    @Test func twoReadersUpgradeWithoutDeadlock() async {
        let mount = makeMount()
        let owners: [UInt64] = [7, 8]
        for owner in owners { #expect(await request(mount, .file, owner, whole, exclusive: false) == nil) }
        await withTaskGroup(of: Void.self) { group in
            for owner in owners {
                group.addTask {
                    let failure = await request(mount, .file, owner, whole, exclusive: true, waitsUntil: Flight())
                    #expect(failure == nil)
                    await mount.locks.release(through: owner)
                }
            }
        }
    }

    @Test(.timeLimit(.minutes(1))) func withLocalLocksADeadlockIsAnError() async {
        let mount = makeMount(localLocks: true)
        let ranges = [LockRange(start: 0, length: 1), LockRange(start: 1, length: 1)]
        for index in 0..<2 { #expect(await request(mount, .process, UInt64(7 + index), ranges[index], exclusive: true) == nil) }
        let refusals = await withTaskGroup(of: Bool.self) { group in
            for index in 0..<2 {
                group.addTask {
                    let owner = UInt64(7 + index)
                    let failure = await request(mount, .process, owner, ranges[1 - index], exclusive: true, waitsUntil: Flight())
                    await mount.locks.release(through: owner)
                    return failure != nil
                }
            }
            return await group.reduce(0) { $0 + ($1 ? 1 : 0) }
        }
        #expect(refusals == 1)
    }

    @Test func aSignalEndsTheWait() async {
        let mount = makeMount()
        #expect(await request(mount, .file, 7, whole, exclusive: true) == nil)
        let interruption = Flight()
        let waiting = Task { await request(mount, .file, 8, whole, exclusive: true, waitsUntil: interruption) }
        interruption.end()
        #expect(await waiting.value == .wouldBlock)
    }

    @Test(arguments: [false, true]) func onlyTheFirstLockIsReported(refusesLocks: Bool) async {
        let mount = makeMount(refusesLocks: refusesLocks)
        let reports = Reports()
        mount.onFirstLock { process in reports.processes.withLock { $0.append(process) } }
        let expected: FileFailure.Code? = refusesLocks ? .notSupported : nil
        #expect(await request(mount, .file, 7, whole, exclusive: false) == expected)
        #expect(await request(mount, .process, 8, whole, exclusive: false) == expected)
        let reported: [Int32] = reports.processes.withLock { $0 }
        let wanted: [Int32] = refusesLocks ? [] : [7]
        #expect(reported == wanted)
    }
}
