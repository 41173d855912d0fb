package import Primitives

/// The recent moves of a volume's tags. It is empty below feature level 15.
package struct TagLog: Hashable, Sendable {
    package static let movesPerTag = 50
    /// Twice the number of tags, so that each tag can keep its last move.
    package static let capacity = 2 * VersionTag.limit

    /// Oldest first.
    package internal(set) var moves: [TagMove] = []

    /// The versions to which the existing tags can be rolled back.
    var previousVersions: [VersionID] { lastMoves.compactMap { moves[$0].from } }

    /// The index of the last move of each existing tag, descending.
    private var lastMoves: [Int] {
        var seen: Set<String> = []  // looked up only
        return moves.indices.reversed().filter { seen.insert(moves[$0].name).inserted && moves[$0].to != nil }
    }

    mutating func append(_ move: TagMove) {
        moves.append(move)
        let own = moves.indices.filter { moves[$0].name == move.name }
        if own.count > Self.movesPerTag { moves.remove(at: own[0]) }
        guard moves.count > Self.capacity else { return }
        let needed = Set(lastMoves)  // looked up only
        if let oldest = moves.indices.first(where: { !needed.contains($0) }) { moves.remove(at: oldest) }
    }

    /// After a move without a record, the earlier ones no longer lead to the tag's version.
    mutating func forget(_ name: String) { moves.removeAll { $0.name == name } }
}
