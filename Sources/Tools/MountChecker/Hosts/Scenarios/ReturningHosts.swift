import Foundation

/// A service's host dies or hangs with synced changes, another host replaces it, and the first returns. The old changes must never
/// replace or join newer ones, and must stay readable. An exclusive successor starts with them if their node still has them.
///
/// Like `MountEndings`, it restarts nodes itself and ignores `--faults`.
final class ReturningHosts {
    private enum Course: String, CaseIterable {
        case replaced = "the host died, and its successor wrote in the same directory"
        case bypassed = "the host died, and its successor wrote in another directory"
        case anticipated = "the host died, and was recovered before its successor had written"
        case tidied = "the host changed the mode of a file that another host had replaced"
        /// Its node restarts, and so cannot commit for it.
        case fenced = "an exclusive writer hung, and was taken over"
        case takenOver = "an exclusive writer died, and was taken over"

        var isExclusive: Bool { self == .takenOver || self == .fenced }
    }

    private struct Conflicts: Decodable {
        struct Entry: Decodable {
            let index: Int
            let losingVersion: Int
        }

        let conflicts: [Entry]
    }

    private typealias Files = [String: StampedContent]

    private let run: ScenarioRun
    private let volume: HostVolume
    private let reader: HostReader
    private var random: HostRandom

    init(_ run: ScenarioRun) throws {
        self.run = run
        random = run.newRandom()
        volume = try HostVolume(run)
        reader = try HostReader(run)
    }

    func check() throws {
        try run.rounds(atLeast: Course.allCases.count, injectsFaults: false) { number in
            let course = Course.allCases[number % Course.allCases.count]
            try run.step(course.rawValue) { try play(course, isFirst: number == 0) }
        }
    }

    private func play(_ course: Course, isFirst: Bool) throws {
        let options = HostMount.manualCommits + (course.isExclusive ? ["--exclusive"] : [])
        var first = try run.mount(volume.source, as: "first", in: .away, options)
        for directory in ["service", "other"] where isFirst { try HostFile.makeDirectory(first[directory]) }
        var current: Files = [:]
        for name in ["service/data", "service/log", "other/file"] { current[name] = try write(name, in: first) }
        try first.commitOnce()
        guard course != .tidied else { return try tidy(first, &current) }
        var old = current
        old["service/log"] = try write("service/log", in: first)

        let node = first.servingNode
        if course == .fenced { first.process.send(SIGSTOP) } else { first.kill() }
        if course == .fenced || course != .takenOver && random.oneIn(2) { try run.restart(node) }
        let second = try run.mount(volume.source, as: "second", in: .home, options + (course.isExclusive ? ["--take-over"] : []))
        if course == .takenOver { try run.step("in the successor") { try expect(old, in: second.path) } }
        let name = course == .bypassed ? "other/file" : "service/data"
        if course == .anticipated { try run.cluster.require(["unmount", first.path]) }
        current[name] = try write(name, in: second)
        try second.unmount()
        guard course != .anticipated else {
            _ = try first.waitForExit()
            try volume.inspect { try expect(current, in: $0) }
            return try expectSetAside(old)
        }
        let isKept = course == .bypassed || course == .takenOver
        if isKept { current["service/log"] = old["service/log"] }

        var expectedStatus: Int32 = isKept ? 0 : 1
        if course == .fenced {
            first.process.send(SIGCONT)
        } else if random.oneIn(2) {
            first = try run.mount(volume.source, as: "first", in: .away, options)
            try run.step("in a new mount at the same path") { try expect(current, in: first.path) }
            expectedStatus = 0
        }
        let outcome = try run.cluster.attempt(["unmount", first.path])
        guard outcome.status == expectedStatus else { throw MountViolation("expected exit code \(expectedStatus), but \(outcome)") }
        _ = try first.waitForExit()
        try volume.inspect { try expect(current, in: $0) }
        try expectSetAside(isKept ? nil : old)
    }

    private func tidy(_ first: HostMount, _ current: inout Files) throws {
        let second = try run.mount(volume.source, as: "second", in: .home, HostMount.manualCommits)
        current["service/data"] = try write("service/data", in: second)
        try second.unmount()
        guard chmod(first["service/data"], random.oneIn(2) ? 0o600 : 0o640) == 0 else {
            throw MountViolation("chmod failed: errno \(errno)")
        }
        try first.unmount()
        try volume.inspect { try expect(current, in: $0) }
        try expectSetAside(nil)
    }

    private func write(_ name: String, in mount: HostMount) throws -> StampedContent {
        let content = StampedContent(size: 1 + random.below(100_000))
        try HostFile.store(content, at: mount[name])
        try HostFile(mount[name], O_WRONLY).sync()
        run.count()
        return content
    }

    private func expect(_ files: Files, in directory: String) throws {
        for (name, content) in files { try reader.expect(content, in: HostFile("\(directory)/\(name)"), by: .pread) }
    }

    /// Also discards the conflict.
    private func expectSetAside(_ files: Files?) throws {
        let output = try run.cluster.require(["volume", "conflicts", volume.name, "--region", "home", "--json"])
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let conflicts = try decoder.decode(Conflicts.self, from: Data(output.utf8)).conflicts
        guard conflicts.count == (files == nil ? 0 : 1) else { throw MountViolation("the volume has \(conflicts.count) conflicts") }
        guard let files, let conflict = conflicts.first else { return }
        try volume.inspect(version: conflict.losingVersion) { try expect(files, in: $0) }
        try run.cluster.require(["volume", "conflicts", volume.name, "--region", "home", "--resolve", "\(conflict.index)"])
    }
}
