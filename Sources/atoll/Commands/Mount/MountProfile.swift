import ArgumentParser
import Console
import FUSEMount
import Foundation
import MountHost

/// `atoll mount profile`: which programs keep a mount busy, and with what.
struct MountProfileVerb: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mount profile", abstract: "Show the requests that take the most time, by process.",
        discussion:
            "Covers the time since mounting, or the period set by --during. The mount tracks the 256 busiest pairs of process and request.")

    @Option(help: ArgumentHelp("Profile only this many seconds, starting now.", valueName: "seconds"))
    var during: Double?
    @Option(help: ArgumentHelp("Number of lines to print (default 20).", valueName: "lines"))
    var top = 20
    @Argument(help: ArgumentHelp("Mount point, or a file in the mount.", valueName: "mountpoint"))
    var mountPoint: String

    func validate() throws {
        if let during, !(0.1...3_600).contains(during) { throw ValidationError("--during takes 0.1 to 3600 seconds") }
        guard top >= 1 else { throw ValidationError("--top takes 1 or more") }
    }

    private struct Key: Hashable {
        var process: Int32
        var request: String
    }

    func run() async throws {
        var before: [Key: MountProfile.Row] = [:]
        if let during {
            for row in try look().rows { before[Key(process: row.process, request: row.request)] = row }
            try await Task.sleep(for: .seconds(during))
        }
        let rows = try look().rows.map { row in
            // One that was dropped and came back is counted from its return.
            guard let old = before[Key(process: row.process, request: row.request)], old.requests <= row.requests else { return row }
            var row = row
            row.requests -= old.requests
            row.microseconds -= min(row.microseconds, old.microseconds)
            row.bytes -= min(row.bytes, old.bytes)
            row.roundTrips -= min(row.roundTrips, old.roundTrips)
            return row
        }
        var table = Table(">PID", "PROGRAM", "REQUEST", ">COUNT", ">TIME", ">EACH", ">BYTES", ">FAR")
        for row in rows.filter({ $0.requests > 0 }).sorted(by: { $0.microseconds > $1.microseconds }).prefix(top) {
            let milliseconds = Double(row.microseconds) / 1_000
            table.add(
                "\(row.process)", row.name, row.request, "\(row.requests)", Show.figure(milliseconds) + " ms",
                Show.figure(milliseconds / Double(row.requests)) + " ms", Show.bytes(row.bytes), "\(row.roundTrips)")
        }
        guard !table.rows.isEmpty else { return Terminal.error("the mount received no requests") }
        table.show()
    }

    private func look() throws -> MountProfile { try MountTold.read(.profile, mountPoint, "mount profile", as: MountProfile.self) }
}
