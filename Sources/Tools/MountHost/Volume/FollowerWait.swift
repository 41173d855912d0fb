package import APISchema
import Console
import Primitives

/// `volume tag --wait followers`, and the table of `volume status`.
package enum FollowerWait {
    package static let standardLimit = Duration.seconds(120)
    private static let namedLimit = 20

    /// Repeats `ask`, which may wait for the given time, until every follower of `position` has moved or `end` has come.
    package static func run(for position: TagPosition, until end: ContinuousClock.Instant, _ ask: (Duration) async throws -> FollowerList)
        async throws -> FollowerList
    {
        do {
            while true {
                let list = try await ask(min(max(.zero, end - .now), .seconds(10)))
                if list.isComplete(on: position.version) || .now >= end { return list }
            }
        } catch {
            Terminal.error("the tag '\(position.name)' is on \(position.version), but its followers cannot be listed")
            throw error
        }
    }

    /// Throws unless all followers have moved, and names the others.
    package static func require(_ list: FollowerList, at position: TagPosition) throws {
        guard !list.isComplete(on: position.version) else { return }
        let late = list.followers.filter { !$0.rests(on: position.version) }
        var causes = late.prefix(namedLimit).map {
            "\($0.name) in \($0.region) \($0.version == position.version ? "has not seen the move" : "is on \($0.version)")"
        }
        if late.count > namedLimit { causes.append("\(late.count - namedLimit) more have not moved") }
        if !list.unknownRegions.isEmpty { causes.append(unknown(list)) }
        throw CommandFailure(
            "volume tag", "'\(position.name)'", "it was moved to \(position.version), but \(causes.joined(separator: "; "))",
            hint: "see `atoll volume status`")
    }

    static func show(_ list: FollowerList) {
        guard !list.followers.isEmpty else { return }
        var table = Table("Follower", "Region", "Follows", ">Version", ">Reported s ago")
        for follower in list.followers {
            table.add(
                Terminal.escaped(follower.name), Terminal.escaped(follower.region.name), follower.tag ?? "every version",
                "\(follower.version)", "\(follower.ageMilliseconds / 1_000)")
        }
        Terminal.line("")
        table.show()
        if !list.unknownRegions.isEmpty { Terminal.line("The list may be incomplete: \(unknown(list)).") }
    }

    private static func unknown(_ list: FollowerList) -> String {
        "the followers in \(list.unknownRegions.joined(separator: ", ")) are unknown"
    }
}
