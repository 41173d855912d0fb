import Foundation
import Synchronization

/// The published versions of a volume, read without a mount.
final class HostVolume: Sendable {
    private struct History: Decodable {
        struct Entry: Decodable {
            let version: Int
        }

        let versions: [Entry]
    }

    let name: String
    private let run: ScenarioRun
    private let lastInspected = Atomic(0)

    var source: String { "volume/\(name)" }

    /// Creates the volume. It keeps every version, because descriptors stay open across many commits.
    init(_ run: ScenarioRun, _ options: [String] = []) throws {
        self.run = run
        name = run.uniqueName(run.scenario.rawValue)
        try run.cluster.require(["volume", "create", name, "--home", "home", "--keep-versions", "100000"] + options)
    }

    /// Downloads a version, by default the newest, and passes its directory to `body`. No version may have a hidden name.
    func inspect(version: Int? = nil, _ body: (String) throws -> Void) throws {
        let directory = "\(run.directory)/\(run.uniqueName("published"))"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        try run.cluster.retryingAfterFaults {
            try? FileManager.default.removeItem(atPath: directory)
            let selection = version.map { ["--at", "\($0)"] } ?? []
            let outcome = try run.cluster.attempt(["volume", "get", name, "/", directory, "--region", "home"] + selection)
            guard outcome.status == 0 else { throw MountViolation("\(outcome)") }
        }
        try run.step(version.map { "in published version \($0)" } ?? "in the newest published version") {
            let paths = try FileManager.default.subpathsOfDirectory(atPath: directory)
            if let hidden = paths.first(where: { $0.contains(".atoll-open-") }) { throw MountViolation("found the hidden name \(hidden)") }
            run.count()
            try body(directory)
        }
    }

    /// Inspects each version that was published since the last call.
    func inspectNewVersions(_ body: (String) throws -> Void) throws {
        let output = try run.cluster.require(["volume", "history", name, "--limit", "200", "--region", "home", "--json"])
        let versions = try JSONDecoder().decode(History.self, from: Data(output.utf8)).versions.map(\.version)
        for version in versions.sorted() where version > lastInspected.load(ordering: .relaxed) {
            try inspect(version: version, body)
            lastInspected.store(version, ordering: .relaxed)
        }
    }

    /// Requires the newest version to have `content` under a name, or not to have that name.
    func expect(_ content: StampedContent?, named name: String, _ reader: HostReader) throws {
        try inspect { directory in
            if let content { return try reader.expect(content, in: HostFile("\(directory)/\(name)"), by: .pread) }
            guard access("\(directory)/\(name)", F_OK) != 0 else { throw MountViolation("the removed file \(name) exists") }
        }
    }
}
