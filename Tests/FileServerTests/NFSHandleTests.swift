import Primitives
import Testing

@testable import FileAPI
@testable import FileServer

@Suite struct NFSHandleTests {
    @Test func aWriteWaitsForEarlierOnesOfTheSameBytesOnly() {
        var handle = NFSHandle(id: HandleID(1), path: .root, mode: .write, inode: .root, size: 0)
        for (buffer, range) in [(1, 0..<10), (2, 10..<20), (3, 9..<11), (4, 5..<6)] as [(UInt64, Range<UInt64>)] {
            handle.underWay.append(WriteUnderWay(payload: BufferID(buffer), range: range))
        }
        func going() -> [UInt64] { handle.underWay.map(\.payload.rawValue).filter { handle.maySend(BufferID($0)) } }
        #expect(going() == [1, 2])
        handle.underWay.removeFirst()
        #expect(going() == [2, 4])
        handle.underWay.removeFirst()
        #expect(going() == [3, 4])
    }
}
