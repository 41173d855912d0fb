import FileAPI
import Primitives
import Synchronization

/// Gives a file named `*-shm` to one mount at a time.
///
/// SQLite in WAL mode shares its index through a mapping of such a file (https://sqlite.org/walformat.html). Two hosts would each have an
/// index of their own, and overwrite each other's commits. So the first mount that opens it for writing keeps it until its last close.
/// Other mounts get EBUSY, even for reading, because SQLite uses a file that it can only read in the same way.
///
/// The mount also takes a shared lock on an open database's `*-wal` file. If it loses its locks, its writes to that log then fail, instead of
/// overwriting the commits of the next host.
///
/// The open is refused, not SQLite's locks: SQLite would retry a lock for 10 s and then report a misleading error.
final class SharedMemory: Sendable {
    private enum Claim {
        /// By the lock of this handle.
        case held(HandleID, exclusive: Bool)
        /// It is being taken or released.
        case changing(Flight)
    }

    /// A byte that no program locks.
    private static let range = LockRange(start: 1 << 62, length: 1)
    /// The pauses before a conflict is reported. close(2) on another host returns before its mount has released the file.
    private static let pauses: [Duration] = [.milliseconds(20), .milliseconds(80), .milliseconds(200)]
    private static let isElsewhere = FileFailure.refused(
        .busy, "open", "another host shares memory through this file, as SQLite does in WAL mode, which works only within one host")

    private let handles: LockHandles
    private let inodes: Inodes
    /// By node. This lock is taken before that of `inodes`.
    private let claims = Mutex<[UInt64: Claim]>([:])

    /// The `-shm` files whose database and log have not been refreshed since the claim.
    private let unrefreshed = Mutex<Set<UInt64>>([])

    init(_ handles: LockHandles, _ inodes: Inodes) { (self.handles, self.inodes) = (handles, inodes) }

    /// The range to lock for a program. A lock of the whole file ends before the byte of a claim, or the program would wait for its own mount.
    func lockable(_ range: LockRange, of number: UInt64) -> LockRange {
        let suffix = inodes[number]?.place.map { String(decoding: $0.name.suffix(4), as: UTF8.self) }
        guard suffix == "-shm" || suffix == "-wal" || claims.withLock({ $0[number] != nil }), range.start < Self.range.start else {
            return range
        }
        return LockRange(start: range.start, length: min(range.length, Self.range.start - range.start))
    }

    /// Whether no other host can write the file.
    func isHeld(_ number: UInt64) -> Bool { if case .held(_, exclusive: true) = claims.withLock({ $0[number] }) { true } else { false } }

    /// The open database and log of a `-shm` file, unless they have been refreshed since this mount claimed it. SQLite opens them earlier,
    /// and takes no further lock on them, so the mount may have cached them while another host was still writing.
    func outdatedFiles(of number: UInt64) -> [UInt64] {
        guard !isHeld(number) || unrefreshed.withLock({ $0.contains(number) }) else { return [] }
        return inodes.with { table in
            guard let place = table[number]?.place, place.name.suffix(4).elementsEqual("-shm".utf8) else { return [] }
            let database = Array(place.name.dropLast(4))
            let files = [database, database + "-wal".utf8].compactMap { table.node(at: Place(parent: place.parent, name: $0)) }
            return files.filter { $0.opens > 0 }.map(\.number)
        }
    }

    func didRefresh(_ number: UInt64) { unrefreshed.withLock { _ = $0.remove(number) } }

    /// Call for a file that is open or being opened.
    func share(_ number: UInt64, writes: Bool) async throws(FileFailure) {
        let isLog = writes && isLog(number)
        while isLog || inodes[number]?.place?.name.suffix(4).elementsEqual("-shm".utf8) == true {
            let own = Flight()
            let found = claims.withLock { claims -> Claim? in
                defer { if writes, claims[number] == nil { claims[number] = .changing(own) } }
                return claims[number]
            }
            switch found {
            case .held: return
            case .changing(let flight): try await flight.wait(to: "open")
            case nil: return writes ? try await claim(number, exclusive: !isLog, own) : try await requireUnclaimed(number)
            }
        }
    }

    func didClose(_ number: UInt64) async {
        let held = claims.withLock { claims -> (HandleID, Flight)? in
            guard case .held(let handle, _) = claims[number], inodes[number]?.opens ?? 0 == 0 else { return nil }
            let flight = Flight()
            claims[number] = .changing(flight)
            return (handle, flight)
        }
        guard let (handle, flight) = held else { return }
        await handles.release(handle, of: number)
        didRefresh(number)
        claims.withLock { $0[number] = nil }
        flight.end()
    }

    private func claim(_ number: UInt64, exclusive: Bool, _ flight: Flight) async throws(FileFailure) {
        var claim: Claim?
        defer {
            claims.withLock { [claim] in $0[number] = claim }
            flight.end()
        }
        let handle = try await handles.open(number)
        do throws(FileFailure) { try await lock(handle, exclusive: exclusive) } catch {
            // Only its reply may have been lost.
            await handles.release(handle, of: number)
            throw error.code == .wouldBlock ? Self.isElsewhere : error
        }
        if exclusive { unrefreshed.withLock { _ = $0.insert(number) } }
        claim = .held(handle, exclusive: exclusive)
    }

    private func isLog(_ number: UInt64) -> Bool {
        inodes.with { table in
            guard let place = table[number]?.place, place.name.suffix(4).elementsEqual("-wal".utf8) else { return false }
            return table.node(at: Place(parent: place.parent, name: place.name.dropLast(4)))?.opens ?? 0 > 0
        }
    }

    private func lock(_ handle: HandleID, exclusive: Bool) async throws(FileFailure) {
        var pauses = Self.pauses[...]
        while true {
            do throws(FileFailure) {
                try await handles.calls.ask(.lock(handle: handle, range: Self.range, exclusive: exclusive, wait: false))
                return
            } catch {
                guard error.code == .wouldBlock, let pause = pauses.popFirst(), (try? await Task.sleep(for: pause)) != nil else {
                    throw error
                }
            }
        }
    }

    private func requireUnclaimed(_ number: UInt64) async throws(FileFailure) {
        let handle = try await handles.open(number)
        var failure: FileFailure?
        do throws(FileFailure) {
            if try await handles.test(handle, Self.range, exclusive: true) != nil { failure = Self.isElsewhere }
        } catch { failure = error }
        _ = try? await handles.calls.ask(.close(handle: handle, abandon: true))
        if let failure { throw failure }
    }
}
