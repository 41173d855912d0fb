import Console
import Experiments
import FUSEMount
import Foundation
import MountHost
import Primitives

/// What programs do with a tree of small files, each step with what it asked of the mount, of nodes and of other regions: the tree is made in the region
/// where its file system lives, and then looked at from another one, which has seen nothing of it.
struct TreeWalk: Sendable {
    struct Step: Sendable {
        var region: String
        var name: String
        /// Those that the step is about.
        var files: Int
        var seconds: Double
        /// What the kernel asked of the mount, and the mount of its node.
        var requests: UInt64
        var operations: UInt64
        /// Sequential waits for another region, and bytes between regions.
        var roundTrips: UInt64
        var wideAreaBytes: UInt64
    }

    static let perDirectory = 50
    private static let fileBytes = 1_000
    /// New files of a network file system wait for the far region one after the other: few tell what one costs.
    private static let mostFromAfar = 100

    let mount: BenchedMount
    let region: String
    let files: Int
    /// A directory of the local disk, for git's own files.
    let folder: String
    let isVolume: Bool
    let stop: StopFlag

    private var root: String { mount.path + "/tree" }

    /// Where the file system lives. Blocks its thread.
    func make() throws -> [Step] {
        var steps = [try step("copy in", files) { try copyIn(files, to: root) }]
        if hasGit {
            try git("init", "-q")
            steps.append(try step("git add (reads all)", files) { try git("add", "-A") })
        } else {
            Terminal.error("git not found: skipping the git steps")
        }
        if isVolume { steps.append(try step("commit", files, commit)) }
        return steps
    }

    /// From another region. Blocks its thread.
    func visit() throws -> [Step] {
        var steps = [try step("walk, all attributes", files, walk)]
        if hasGit { steps.append(try step("git status", files) { try git("status", "--porcelain") }) }
        let more = isVolume ? files : min(files, Self.mostFromAfar)
        steps.append(try step("copy in more", more) { try copyIn(more, to: mount.path + "/more") })
        if isVolume { steps.append(try step("commit", more, commit)) }
        return steps
    }

    private var hasGit: Bool { MountPoint.run(["git", "--version"]) == 0 }

    private func step(_ name: String, _ files: Int, _ body: () throws -> Void) throws -> Step {
        try stop.check()
        if Terminal.errorIsTerminal { Terminal.errorPart("\r\u{1b}[K\(mount.path): \(name)…") }
        let before = try mount.told().all
        let lap = try Lap.measure(body)
        // What a program does not wait for, such as the end of a close, belongs to it too.
        var after = try mount.told()
        for _ in 0..<200 where after.underWay > 0 {
            usleep(5_000)
            after = try mount.told()
        }
        let cost = after.all - before
        return Step(
            region: region, name: name, files: files, seconds: lap.wallSeconds, requests: cost.requests, operations: cost.operations,
            roundTrips: cost.roundTrips,
            wideAreaBytes: cost.wideAreaBytes)
    }

    private func copyIn(_ files: Int, to root: String) throws {
        guard mkdir(root, 0o755) == 0 else { throw LocalFiles.failure("bench mount: mkdir", root) }
        var chance = SeededGenerator(seed: 11)
        for index in 0..<files {
            try stop.check()
            let directory = "\(root)/d\(index / Self.perDirectory)"
            if index % Self.perDirectory == 0, mkdir(directory, 0o755) != 0 { throw LocalFiles.failure("bench mount: mkdir", directory) }
            let path = "\(directory)/f\(index)"
            let content = (0..<Self.fileBytes).map { _ in UInt8(truncatingIfNeeded: chance.next()) }
            let file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o644)
            guard file >= 0 else { throw LocalFiles.failure("bench mount: create", path) }
            let written = Foundation.write(file, content, content.count)
            guard close(file) == 0, written == content.count else { throw LocalFiles.failure("bench mount: write", path) }
        }
    }

    private func walk() throws {
        var seen = 0
        var waiting = [root]
        while let directory = waiting.popLast() {
            try stop.check()
            for name in try LocalFiles.names(directory, "bench mount: list") {
                var status = stat()
                let path = directory + "/" + name
                guard lstat(path, &status) == 0 else { throw LocalFiles.failure("bench mount: stat", path) }
                if status.st_mode & S_IFMT == S_IFDIR { waiting.append(path) } else { seen += 1 }
            }
        }
        guard seen == files else { throw CommandFailure("bench mount", root, "a walk found \(seen) of \(files) files") }
    }

    private func git(_ words: String...) throws {
        let all = ["git", "--git-dir", folder + "/git", "--work-tree", root, "-C", root] + words
        guard MountPoint.run(all) == 0 else {
            throw CommandFailure("bench mount", root, "`\(all.joined(separator: " "))` failed", hint: "run it manually to see why")
        }
    }

    private func commit() throws {
        let directory = open(mount.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0 else { throw LocalFiles.failure("bench mount: open", mount.path) }
        defer { close(directory) }
        guard fsync(directory) == 0 else { throw LocalFiles.failure("bench mount: commit", mount.path) }
    }
}
