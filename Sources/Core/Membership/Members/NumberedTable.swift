/// What lies in a `NumberedTable`. Different objects may have one number.
protocol Numbered: AnyObject, Sendable {
    var number: UInt64 { get }
}

/// Objects by their numbers, such as members by their ids. Each lies where its number ends, or soon behind. Ids are given
/// out in order, so that mostly the first look finds it, in one table and without a hash. Its owner keeps columns beside it,
/// by the same places, and moves them when it arranges the table anew.
struct NumberedTable<Item: Numbered>: Sendable {
    private(set) var items: [Item?]
    private var count = 0
    /// How far behind the place where its number ends an object lies at most.
    private var reach = 0

    /// `size` is a power of two.
    init(size: Int) { items = Array(repeating: nil, count: size) }

    subscript(place: Int) -> Item {
        get {
            guard let item = items[place] else { preconditionFailure("nothing lies there") }
            return item
        }
        set { items[place] = newValue }
    }

    func place(_ number: UInt64, where isIt: (Item) -> Bool) -> Int? {
        var place = Int(truncatingIfNeeded: number) & (items.count - 1)
        for _ in 0...reach {
            if let item = items[place], isIt(item) { return place }
            place = (place + 1) & (items.count - 1)
        }
        return nil
    }

    /// Where it lies now; nil where it would be far from its number's end though a larger table may help.
    mutating func insert(_ item: Item) -> Int? {
        var place = Int(truncatingIfNeeded: item.number) & (items.count - 1)
        for distance in 0..<items.count {
            guard distance <= 8 || count * 4 <= items.count else { return nil }
            if items[place] == nil {
                items[place] = item
                count += 1
                reach = max(reach, distance)
                return place
            }
            place = (place + 1) & (items.count - 1)
        }
        return nil
    }

    /// Where everything went that lay at a place, by that place.
    struct Moves {
        fileprivate let places: [Int?]
        fileprivate let size: Int
        subscript(place: Int) -> Int? { places[place] }

        func column<Value>(_ old: [Value], empty: Value) -> [Value] {
            var new = Array(repeating: empty, count: size)
            for (place, value) in zip(places, old) { if let place { new[place] = value } }
            return new
        }
    }

    /// Lays all out anew but what is at `removed`, in a larger table if need be.
    mutating func arrange(isLarger: Bool, without removed: Int? = nil) -> Moves {
        if let removed { items[removed] = nil }
        var size = isLarger ? 2 * items.count : items.count
        while true {
            var table = NumberedTable(size: size)
            let places = items.map { item in item.flatMap { table.insert($0) } }
            if table.count == items.count(where: { $0 != nil }) {
                self = table
                return Moves(places: places, size: size)
            }
            size *= 2
        }
    }
}
