import FileAPI
import FileService
import Testing

@testable import FUSEMount

/// `Task.immediate` runs a task until it first suspends, which fixes the order of arrival.
@Suite struct TurnTests {
    private let turns = TurnQueue()

    /// A task that holds the turn of node 1 until `release` ends, and then fails with `code`.
    private func hold(until release: Flight, failing code: FileFailure.Code) async -> Task<Void, any Error> {
        let entered = Flight()
        let task = Task { [turns] in
            try await turns.take(1) { () async throws(FileFailure) in
                entered.end()
                await release.wait()
                throw .refused(code, "flush", "test")
            }
        }
        await entered.wait()
        return task
    }

    /// Takes the turn of a node, and returns the code of its failure.
    private func arrive(at number: UInt64) async -> Task<FileFailure.Code?, Never> {
        Task.immediate { [turns] in
            do throws(FileFailure) { try await turns.take(number) {} } catch { return error.code }
            return nil
        }
    }

    @Test(arguments: [FileFailure.Code.timedOut, .noSpace])
    func waitersShareOnlyAFailureWithoutReply(code: FileFailure.Code) async {
        let release = Flight()
        let holder = await hold(until: release, failing: code)
        let waiters = [await arrive(at: 1), await arrive(at: 1)]
        #expect(turns.isTaken(1) && !turns.isTaken(2))
        #expect(await arrive(at: 2).value == nil)
        release.end()
        _ = await holder.result
        for waiter in waiters { #expect(await waiter.value == (code == .timedOut ? code : nil)) }
        #expect(await arrive(at: 1).value == nil)
        #expect(!turns.isTaken(1))
    }

    @Test func anInterruptedWaiterLeavesTheQueue() async {
        let release = Flight()
        let holder = await hold(until: release, failing: .noSpace)
        let waiter = await arrive(at: 1)
        waiter.cancel()
        #expect(await waiter.value == .wouldBlock)
        release.end()
        _ = await holder.result
        #expect(!turns.isTaken(1))
    }
}
