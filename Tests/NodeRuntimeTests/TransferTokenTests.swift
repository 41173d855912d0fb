import Primitives
import Testing

@testable import NodeRuntime

@Suite struct TransferTokenTests {
    @Test func aTokenNamesItsGroupOrNone() {
        let counter: UInt64 = 123_456_789
        #expect(TransferToken.group(of: TransferToken.bits(of: GroupID(7)) | counter) == GroupID(7))
        #expect(TransferToken.group(of: counter) == nil, "the token of an older peer")
        #expect(TransferToken.group(of: DataMessage.backgroundBit | counter) == nil)
        #expect(TransferToken.bits(of: GroupID(8_388_609)) == 0, "it must not be mistaken for group 1")
    }
}
