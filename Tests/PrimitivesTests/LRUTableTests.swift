import Primitives
import Testing

@Suite struct LRUTableTests {
    /// The model is an array with the least recently used entry first. Few keys make the table empty often.
    @Test(arguments: [1, 2, 3, 8, 50])
    func matchesAnArrayInOrderOfUse(keys: Int) {
        var random = SeededGenerator(seed: UInt64(keys))
        var table = LRUTable<Int, Int>()
        var model: [(key: Int, value: Int)] = []
        for step in 0..<2_000 {
            let (copy, copiedModel) = (table, model)
            let key = random.below(keys)
            let index = model.firstIndex { $0.key == key }
            let old = index.map { model[$0].value }
            #expect(table[key] == old)
            #expect(table.contains(key) == (old != nil))
            switch random.below(6) {
            case 0:
                table.insert(key, step)
                if let index { model.remove(at: index) }
                model.append((key, step))
            case 1:
                table[key] = step
                if let index { model[index].value = step } else { model.insert((key, step), at: 0) }
            case 2:
                let used = table.use(key)
                #expect(used == old)
                if let index {
                    let entry = model.remove(at: index)
                    model.append(entry)
                }
            case 3:
                let removed = table.remove(key)
                #expect(removed == old)
                if let index { model.remove(at: index) }
            case 4:
                table[key] = nil
                if let index { model.remove(at: index) }
            default: break
            }
            #expect(table.count == model.count)
            #expect(table.oldest?.key == model.first?.key)
            #expect(table.map { [$0.key, $0.value] } == model.map { [$0.key, $0.value] })
            #expect(copy.map { [$0.key, $0.value] } == copiedModel.map { [$0.key, $0.value] })
        }
    }

    @Test func removalReleasesTheValue() {
        final class Value {}
        var value = Value()
        var table = LRUTable<Int, Value>()
        table.insert(1, value)
        table.remove(1)
        let isReleased = withExtendedLifetime(table) { isKnownUniquelyReferenced(&value) }
        #expect(isReleased)
    }
}
