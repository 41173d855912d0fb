import Foundation

/// One host of a network file system links, renames, replaces and removes files. Another uses them by names that its kernel has cached.
///
/// Each open or rename must reach the file that has the name at that time, whatever the same thread has looked up or failed to open before.
struct ChangingNames {
    private static let names = (0..<6).map { "name-\($0)" }
    private static let steps = 100

    private let run: ScenarioRun
    private let changer: HostMount
    private let opener: HostMount
    private var random: HostRandom
    private var directory = ""
    /// The index in `contents` of each name's file.
    private var files: [String: Int] = [:]
    private var contents: [StampedContent] = []
    /// The round's steps, for messages.
    private var history: [String] = []

    init(_ run: ScenarioRun) throws {
        (self.run, random) = (run, run.newRandom())
        let source = try run.createNetworkFilesystem()
        changer = try run.mount(source, as: "changer", in: .home)
        opener = try run.mount(source, as: "opener", in: .away, ["--attribute-cache", "600"])
    }

    func check() throws {
        var model = self
        let reader = try HostReader(run)
        try run.rounds(atLeast: 2) { try model.play(round: $0, reader) }
    }

    private mutating func play(round: Int, _ reader: HostReader) throws {
        (directory, files, contents, history) = ("\(round)/", [:], [], [])
        try HostFile.makeDirectory(changer[directory])
        do {
            for _ in 0..<Self.steps {
                try run.checkpoint()
                let name = random.pick(Self.names)
                switch random.below(10) {
                case 0..<5: try change(name)
                case 5..<7: try look(at: name)
                case 7: if random.oneIn(2) { try borrow(name) } else { try look(at: name) }
                default: try open(name, reader)
                }
                run.count()
            }
            for name in Self.names { try expect(name, on: changer, reader) }
        } catch {
            throw MountViolation("\(error), after: \(history.suffix(30).joined(separator: ", "))")
        }
    }

    private mutating func change(_ name: String) throws {
        let other = random.pick(Self.names)
        let (path, otherPath) = (changer[directory + name], changer[directory + other])
        guard let file = files[name], !random.oneIn(6) else {
            history.append("replace \(name)")
            contents.append(StampedContent(size: 8 + random.below(200)))
            files[name] = contents.count - 1
            return try HostFile.replace(path, with: contents[contents.count - 1])
        }
        if files[other] == file || random.oneIn(5) {
            history.append("remove \(name)")
            files[name] = nil
            try HostFile.remove(path)
        } else if files[other] == nil, !random.oneIn(4) {
            history.append("link \(name) as \(other)")
            files[other] = file
            try SystemCallFailure.require("link", path) { link(path, otherPath) }
        } else {
            history.append("rename \(name) to \(other)")
            (files[other], files[name]) = (file, nil)
            try HostFile.move(path, to: otherPath)
        }
    }

    /// Fills the kernel's cache. The results may be stale.
    private mutating func look(at name: String) throws {
        if random.oneIn(8) {
            history.append("list")
            _ = try FileManager.default.contentsOfDirectory(atPath: opener[directory])
        } else {
            history.append("access \(name)")
            _ = access(opener[directory + name], F_OK)
        }
    }

    /// Renames a file and renames it back. Meanwhile `stat` of the new name must show the file that has moved.
    private mutating func borrow(_ name: String) throws {
        history.append("borrow \(name)")
        let (path, borrowed) = (opener[directory + name], opener[directory + "borrowed"])
        do { try HostFile.move(path, to: borrowed) } catch let failure as SystemCallFailure {
            guard failure.code == ENOENT && files[name] == nil || failure.code == ESTALE && run.faultInterval != nil else { throw failure }
            return
        }
        var (seen, moved) = (stat(), stat())
        try SystemCallFailure.require("stat", borrowed) { stat(borrowed, &seen) }
        try HostFile.move(borrowed, to: path)
        try SystemCallFailure.require("stat", name) { stat(changer[directory + name], &moved) }
        guard seen.st_ino == moved.st_ino else { throw MountViolation("\(borrowed) is not the file that was renamed to it") }
    }

    private mutating func open(_ name: String, _ reader: HostReader) throws {
        do {
            if random.oneIn(3) {
                history.append("write \(name)")
                let content = StampedContent(size: 8 + random.below(200))
                try HostFile.store(content, at: opener[directory + name])
                if let file = files[name] {
                    contents[file] = content
                } else {
                    files[name] = contents.count
                    contents.append(content)
                }
            } else {
                history.append("read \(name)")
                try expect(name, on: opener, reader)
            }
        } catch let failure as SystemCallFailure where failure.call == "open" && failure.code == ESTALE && run.faultInterval != nil {
            // The kernel retries an open only once, and a failover can use that up.
            history.append("ESTALE")
        }
    }

    private func expect(_ name: String, on host: HostMount, _ reader: HostReader) throws {
        let file: HostFile
        do {
            file = try HostFile(host[directory + name])
        } catch let failure as SystemCallFailure where failure.code == ENOENT && files[name] == nil {
            return
        }
        guard let index = files[name] else { throw MountViolation("\(file.path) could be opened after its removal") }
        try reader.expect(contents[index], in: file, by: .read)
    }
}
