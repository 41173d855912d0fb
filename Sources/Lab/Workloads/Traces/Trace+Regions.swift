package import FileTrace
package import Primitives

// A trace names the regions in which it was recorded; elsewhere its clients are put into other ones.
extension Trace {
    /// A region of the trace, and where its clients are put.
    package struct Move: Hashable, Sendable, CustomStringConvertible {
        package var from: String
        package var to: RegionID
        package init(from: String, to: RegionID) {
            self.from = from
            self.to = to
        }
        package var description: String { "\(from) → \(to)" }
    }

    /// Why the clients of a trace have no place.
    package struct MoveError: Error, Hashable, Sendable, CustomStringConvertible {
        /// What was wished, such as `north=mars`; empty where it is the trace itself.
        package let object: String
        package let description: String
        package let hint: String
    }

    /// Regions that are named, the file system's own first, then in order of first use; `home`, `near` and `far` fit every map.
    package var regions: [String] {
        var out = home.map { [$0] } ?? []
        for client in clients where !["home", "near", "far"].contains(client.region) && !out.contains(client.region) {
            out.append(client.region)
        }
        return out
    }

    /// Where each region of the trace is on a cluster that has `present`, the primary region first. What is wished holds; a region
    /// that is there stays; the others take, in their order, those of the cluster that are left.
    package func moves(to present: [RegionID], wished: [Move] = []) throws(MoveError) -> [Move] {
        let known = present.map(\.name)
        for (place, wish) in wished.enumerated() {
            let object = "\(wish.from)=\(wish.to)"
            guard regions.contains(wish.from) else {
                throw MoveError(
                    object: object, description: "the trace \(name) has no region \(wish.from)",
                    hint: regions.isEmpty
                        ? "it names no regions: home, near and far fit every map" : Suggestion.sentence(for: wish.from, among: regions))
            }
            guard present.contains(wish.to) else {
                throw MoveError(
                    object: object, description: "\(wish.to) is not among the regions here",
                    hint: Suggestion.sentence(for: wish.to.name, among: known))
            }
            guard !wished[..<place].contains(where: { $0.from == wish.from }) else {
                throw MoveError(
                    object: object, description: "\(wish.from) is already mapped", hint: "name each region of the trace once")
            }
        }
        func fixed(_ region: String) -> RegionID? { wished.first { $0.from == region }?.to ?? present.first { $0.name == region } }
        let taken = regions.compactMap(fixed)
        var free = present.filter { !taken.contains($0) }
        let homeless = regions.filter { fixed($0) == nil }
        guard homeless.count <= free.count else {
            let last = homeless.last ?? ""
            throw MoveError(
                object: "",
                description:
                    "its regions \(regions.joined(separator: ", ")) outnumber the available regions: \(known.joined(separator: ", "))",
                hint: "map several to one, such as `--map-region \(last)=\(known.last ?? "")`, or name more with --regions")
        }
        return regions.map { region in Move(from: region, to: fixed(region) ?? free.removeFirst()) }
    }

    package func moved(_ moves: [Move]) -> Trace {
        var copy = self
        if let move = moves.first(where: { $0.from == home }) { copy.home = move.to.name }
        for place in clients.indices {
            if let move = moves.first(where: { $0.from == clients[place].region }) { copy.clients[place].region = move.to.name }
        }
        return copy
    }
}
