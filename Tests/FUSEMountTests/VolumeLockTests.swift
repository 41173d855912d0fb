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

    private func makeMount(refusesLocks: Bool = false) -> MountedFiles {
        var options = MountOptions(kind: .volume, source: "volume/test")
        options.refusesLocks = refusesLocks
        return MountedFiles(endpoint: FileOfBytes([]), options: options)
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
        let found = try await mount.test(LockKey(node: 2, kind: .process, owner: 8), through: 8, whole, exclusive: false)
        #expect(found == RangeLock(range: high, exclusive: true))
        await mount.releaseLocks(2, ofProcess: 7)
        #expect(await request(mount, .process, 8, whole, exclusive: true) == nil)
        #expect(await request(mount, .file, 10, whole, exclusive: false) == .wouldBlock)
        await mount.releaseLocks(2, through: 9)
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
                    await mount.releaseLocks(2, through: owner)
                }
            }
        }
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
