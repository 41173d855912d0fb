/// Who is to be probed next: the first in turn when all were last looked through. Turns move back only, as members are heard of
/// and asked: until one moves forward, nobody else comes before the last of these did then.
struct Shortlist: Sendable {
    private static let length = 16
    /// In order of their turns then.
    private var indices: [Int16] = []
    private var last = PeerTurn()

    init() {}

    init(of turns: [PeerTurn]) {
        for (index, turn) in turns.enumerated() where turn.isPresent {
            if indices.count == Self.length {
                guard turn.precedes(last) else { continue }
                indices.removeLast()
            }
            let place = indices.firstIndex { turn.precedes(turns[Int($0)]) } ?? indices.count
            indices.insert(Int16(index), at: place)
            last = turns[Int(indices[indices.count - 1])]
        }
    }

    /// The first one in turn now of those that may be; nil where that may be another than these.
    func first(of turns: [PeerTurn], where mayBe: (Int) -> Bool) -> Int? {
        var first: Int?
        for index in indices.lazy.map({ Int($0) }) where !last.precedes(turns[index]) {
            if first.map({ turns[index].precedes(turns[$0]) }) ?? true, mayBe(index) { first = index }
        }
        return first
    }
}
