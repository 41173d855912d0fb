import Foundation
import NIOCore
import Testing

@testable import AtollClient

@Suite struct JournalSpoolTests {
    @Test func isBoundedAndUsesItsRoomAgain() async throws {
        let spool = try #require(JournalSpool(in: FileManager.default.temporaryDirectory.path, limit: 3 * 8_192))
        func bytes(_ value: UInt8) -> ByteBuffer { ByteBuffer(repeating: value, count: 5_000) }
        let staying = KeptWrite(offset: 0, bytes: bytes(1))
        #expect(await spool.take([staying]))
        for round: UInt8 in 1...5 {
            let writes = (0..<3).map { KeptWrite(offset: 0, bytes: bytes(10 * round + $0)) }
            // Those of the round before are let go of by the spool's own thread.
            #expect(await eventually { await spool.take(Array(writes[..<2])) })
            #expect(await !spool.take(writes))
            #expect(writes.map(\.isInMemory) == [false, false, true])
            for (index, write) in writes.enumerated() { #expect(try await write.bytes() == bytes(10 * round + UInt8(index))) }
        }
        #expect(try await staying.bytes() == bytes(1))
    }
}
