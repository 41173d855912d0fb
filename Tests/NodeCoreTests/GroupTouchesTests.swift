import Primitives
import Testing

@testable import NodeCore

@Suite struct GroupTouchesTests {
    private let idle = GroupID(1)
    private let busy = GroupID(2)

    private func time(_ seconds: Int64) -> Instant { Instant(nanoseconds: seconds * 1_000_000_000) }
    private func chunk(_ number: UInt8) -> ChunkReference { ChunkReference(id: SHA256.hash([number]), length: 1) }

    @Test func anOverflowMarksOnlyTheLargestRecordAsIncomplete() {
        var touches = GroupTouches(capacity: 3)
        touches.record([chunk(1)], for: idle, now: time(10))
        touches.record([chunk(2), chunk(3), chunk(4)], for: busy, now: time(20))
        #expect(touches.isComplete(for: idle, since: time(5)))
        #expect(touches.untouched([chunk(1).id, chunk(2).id], by: [idle]) == [chunk(2).id])
        #expect(!touches.isComplete(for: busy, since: time(20)))
        #expect(touches.isComplete(for: busy, since: time(21)))
        touches.record([chunk(5), chunk(6), chunk(7)], for: nil, now: time(30))
        #expect(!touches.isComplete(for: idle, since: time(5)))
    }

    @Test func touchesOfAnUnconfirmedGroupDoNotExpire() {
        var touches = GroupTouches()
        touches.record([chunk(1)], for: idle, now: time(50))
        touches.record([chunk(2)], for: busy, now: time(50))
        touches.record([chunk(3)], for: nil, now: time(50))
        let all: [ChunkID] = [chunk(1).id, chunk(2).id, chunk(3).id]
        var stale = OrderedTable<GroupID, Instant>()
        stale[idle] = time(100)
        touches.expire(confirmed: time(1_000), staleSince: stale, grace: .seconds(60))
        #expect(touches.untouched(all, by: [idle, busy]) == [chunk(2).id])
        touches.expire(confirmed: time(1_100), staleSince: OrderedTable(), grace: .seconds(60))
        #expect(touches.untouched(all, by: [idle, busy]) == all)
    }
}
