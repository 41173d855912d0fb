import Foundation
import Synchronization
import Testing

@testable import NodeRuntime

@Suite struct BoundedExecutorTests {
    private final class Flags: Sendable {
        let started = Atomic(0)
        let ended = Atomic(0)
        let isReleased = Atomic(false)
    }

    @Test func tasksRunWhileEveryProcessorHasAJob() async {
        let width = ProcessInfo.processInfo.activeProcessorCount
        let executor = BoundedExecutor(label: "test", width: width)
        let flags = Flags()
        let deadline = ContinuousClock.now + .seconds(60)
        await withCheckedContinuation { (allAreBusy: CheckedContinuation<Void, Never>) in
            for _ in 0..<width {
                executor.run {
                    if flags.started.add(1, ordering: .relaxed).newValue == width { allAreBusy.resume() }
                    while !flags.isReleased.load(ordering: .relaxed), .now < deadline {}
                    flags.ended.add(1, ordering: .relaxed)
                }
            }
        }
        let ended = await Task.detached { flags.ended.load(ordering: .relaxed) }.value
        flags.isReleased.store(true, ordering: .relaxed)
        #expect(ended == 0)
    }
}
