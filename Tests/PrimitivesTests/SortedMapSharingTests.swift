import Primitives
import Testing

@Suite struct SortedMapSharingTests {
    private static func map(_ count: UInt32) -> TestMap { TestMap(sorted: (0..<count).map { (TestKey($0), TestValue($0)) }, salt: 3) }

    @Test func threadsDigestAndCompareSharedPages() async {
        let shared = Self.map(5_000)
        let expected = Self.map(5_000).digest
        await withTaskGroup(of: Bool.self) { group in
            for number in 0..<UInt32(8) {
                group.addTask {
                    let key = TestKey(number * 600)
                    var changed = shared
                    changed.updateValue(TestValue(.max), forKey: key)
                    return changed.digest != expected && shared.digest == expected && changed.differences(from: shared).map(\.key) == [key]
                }
            }
            for await agrees in group { #expect(agrees) }
        }
    }

    /// A scan searches from the root again each time it has finished the leaves of one parent.
    @Test func scansCrossInnerPages() {
        let map = Self.map(40_000)
        #expect(map.root.height >= 3)
        #expect(IteratorSequence(map.scan(from: TestKey(777))).elementsEqual(777..<UInt32(40_000)) { $0.key.value == $1 })
    }
}
