import FileAPI
import Primitives
import Synchronization

// Memory that processes share through a file (MAP_SHARED in mmap(2)) is that of one kernel. SQLite in WAL mode has its index in such a file,
// `DATABASE-shm` (https://sqlite.org/walformat.html), and the locks on it hold between hosts: two of them would let each other in, each with an
// index of its own, and write over what the other has committed.
//
// So whoever opens such a file to write has it for his mount until the last one there closes it, and others are told that it is busy, of which
// SQLite makes "unable to open database file". Those who read are refused as well: SQLite does with a file that it can read what it would do
// with one that it can write.

extension MountedFiles {
    enum SharedMemory {
        /// This mount has it, by the lock of a handle.
        case held(HandleID)
        /// That is being asked for, or given back.
        case changing(Flight)
    }

    private enum Step {
        case done
        case wait(Flight)
        case ask(Flight)
    }

    /// Where no program locks anything.
    private static let claim = LockRange(start: 1 << 62, length: 1)

    /// To be called by whoever has the object open, or is about to.
    func shareMemory(_ number: UInt64, writes: Bool) async throws(FileFailure) {
        guard options.kind == .nfs else { return }
        while true {
            let step = state.withLock { state -> Step in
                guard state.nodes[number]?.place?.name.suffix(4).elementsEqual("-shm".utf8) ?? false else { return .done }
                switch state.memories[number] {
                case .held: return .done
                case .changing(let flight): return .wait(flight)
                case nil:
                    let flight = Flight()
                    if writes { state.memories[number] = .changing(flight) }
                    return .ask(flight)
                }
            }
            switch step {
            case .done: return
            case .wait(let flight):
                await flight.wait()
                if Task.isCancelled { throw .refused(.wouldBlock, "open", "interrupted") }
            case .ask(let flight) where writes: return try await claimMemory(number, flight)
            case .ask: return try await lookForClaim(number)
            }
        }
    }

    private func claimMemory(_ number: UInt64, _ flight: Flight) async throws(FileFailure) {
        defer { flight.end() }
        do throws(FileFailure) {
            let handle = try await openToLock(number)
            do throws(FileFailure) { try await ask(.lock(handle: handle, range: Self.claim, exclusive: true, wait: false)) } catch {
                // Its answer alone may have been lost.
                await release(Locker(handle: handle, open: 0), of: number)
                throw error.code == .wouldBlock ? Self.isElsewhere : error
            }
            state.withLock { $0.memories[number] = .held(handle) }
        } catch {
            state.withLock { $0.memories[number] = nil }
            throw error
        }
    }

    private func lookForClaim(_ number: UInt64) async throws(FileFailure) {
        let handle = try await openToLock(number)
        let operation = FileOperation.testLock(handle: handle, range: Self.claim, exclusive: true)
        let answer: Result<FileValue, FileFailure>
        do throws(FileFailure) { answer = .success(try await ask(operation)) } catch { answer = .failure(error) }
        _ = try? await ask(.close(handle: handle, abandon: true))
        guard case .lock(let found) = try answer.get() else { throw unexpected(operation) }
        if found != nil { throw Self.isElsewhere }
    }

    private static var isElsewhere: FileFailure {
        .refused(
            .busy, "open", "another host shares memory through this file, as SQLite does in WAL mode, which works only within one host")
    }

    func hasMemory(_ number: UInt64) -> Bool { state.withLock { $0.hasMemory(number) } }

    /// Nobody here has the object open any more.
    func endSharedMemory(_ number: UInt64) async {
        let flight = Flight()
        let held = state.withLock { state -> HandleID? in
            guard case .held(let handle) = state.memories[number], state.nodes[number]?.opens ?? 0 == 0 else { return nil }
            state.memories[number] = .changing(flight)
            return handle
        }
        guard let held else { return }
        await release(Locker(handle: held, open: 0), of: number)
        state.withLock { $0.memories[number] = nil }
        flight.end()
    }
}

extension MountedFiles.State {
    /// No other host writes to it.
    func hasMemory(_ number: UInt64) -> Bool { if case .held = memories[number] { true } else { false } }
}
