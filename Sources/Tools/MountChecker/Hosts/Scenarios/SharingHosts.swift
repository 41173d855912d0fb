import Foundation

/// Two hosts share files of a network file system, in turns or under locks. An open or a lock must yield the true size and content.
final class SharingHosts {
    private let run: ScenarioRun
    private let hosts: [HostMount]
    /// One for each host, which copies within its own mount.
    private let readers: [HostReader]
    private var random: HostRandom

    init(_ run: ScenarioRun, homeOptions: [String] = []) throws {
        self.run = run
        random = run.newRandom()
        let source = try run.createNetworkFilesystem()
        hosts = [try run.mount(source, as: "home", in: .home, homeOptions), try run.mount(source, as: "away", in: .away)]
        readers = try hosts.map { try HostReader(run, copyingTo: $0.path) }
    }

    /// One host rewrites a file that the other has cached. The other then opens it, or locks a descriptor that was already open.
    func checkRewrites() throws {
        var content = StampedContent(size: random.fileSize())
        try HostFile.store(content, at: hosts[0]["file"])
        try run.rounds(atLeast: 40) { _ in
            let side = random.below(2)
            let (reader, path, remotePath) = (readers[side], hosts[side]["file"], hosts[1 - side]["file"])
            let (old, new) = (content, content.successor(&random))
            content = new
            let file = try HostFile(path, random.pick([O_RDONLY, O_RDWR]))
            try reader.expect(old, in: file, by: reader.method(&random))
            try reader.expectSize(of: old, in: file)
            guard random.oneIn(2) else {
                if random.oneIn(2) { try file.close() }
                try HostFile.store(new, at: remotePath, truncating: random.oneIn(2))
                try run.step("opening after another host replaced \(old) in place") {
                    try reader.expectByAllMethods(new, at: path, &random)
                }
                return try file.close()
            }
            let mapping = random.oneIn(4) ? try HostMapping(file) : nil
            if let mapping { try reader.expect(old, in: mapping) }
            let kind = random.pick(HostLock.allCases)
            let writer = try HostFile(remotePath, O_RDWR)
            try writer.lock(kind)
            try writer.overwrite(with: new)
            // The writer neither syncs nor closes: the unlock must publish its writes.
            try writer.unlock(kind)
            try run.step("under \(kind) after another host replaced \(old) in place") {
                try file.lock(kind, shared: true)
                if let mapping { try reader.expect(new, in: mapping) }
                try reader.expectByAllMethods(new, in: file, &random)
                try file.unlock(kind)
            }
            try writer.close()
        }
    }

    private enum AppendMethod: String, CaseIterable {
        case plain = "O_APPEND"
        case direct = "O_APPEND | O_DIRECT"
        case flag = "RWF_APPEND"

        var openFlags: Int32 { self == .flag ? 0 : self == .direct ? O_APPEND | GNUCalls.direct : O_APPEND }
    }

    /// The hosts append to one log, each time after an open or under a lock. Every record must be at its offset.
    func checkAppends() throws {
        try run.rounds(atLeast: 6) { number in
            let (name, method) = ("log-\(number)", AppendMethod.allCases[number % 3])
            let lock = number / 3 % 2 == 0 ? nil : random.pick(HostLock.allCases)
            let flags = random.pick([O_WRONLY, O_RDWR]) | O_CREAT | method.openFlags
            let kept = lock == nil ? [] : try hosts.map { try HostFile($0[name], flags) }
            var log = StampedContent(size: 0)
            var side = random.below(2)
            try run.step("appending in turns with \(method.rawValue) " + (lock.map { "under \($0)" } ?? "after an open")) {
                for _ in 0..<8 {
                    if !random.oneIn(5) { side = 1 - side }
                    let file = lock == nil ? try HostFile(hosts[side][name], flags) : kept[side]
                    if let lock { try file.lock(lock) }
                    for _ in 0...random.below(3) {
                        let end = log.size
                        log.size += method == .direct ? 4_096 * (1 + random.below(3)) : 1 + random.below(random.oneIn(3) ? 20_000 : 100)
                        try file.append(log, from: end, withFlag: method == .flag)
                        run.count()
                    }
                    if let lock { try file.unlock(lock) } else { try file.close() }
                    // Only this host reads, so that the other's cached size stays old.
                    if random.oneIn(3) { try readers[side].expect(log, in: HostFile(file.path), by: readers[side].method(&random)) }
                }
                for file in kept { try file.close() }
                for side in [1 - side, side] { try readers[side].expectByAllMethods(log, at: hosts[side][name], &random) }
            }
            try HostFile.remove(hosts[side][name])
        }
    }

    /// One host replaces or removes a file that the other has open. The descriptor keeps its content, also many rounds later.
    func checkReplacements() throws {
        var content = StampedContent(size: random.fileSize())
        try HostFile.store(content, at: hosts[0]["file"])
        var kept: [(file: HostFile, side: Int, content: StampedContent)] = []
        try run.rounds(atLeast: 20) { _ in
            let side = random.below(2)
            let (file, remotePath) = (try HostFile(hosts[side]["file"]), hosts[1 - side]["file"])
            if random.oneIn(3) { try readers[side].expect(content, in: file, by: readers[side].method(&random)) }
            // The first descriptors stay to the end, beyond the lifetime of cached attributes.
            if kept.count == 8 { kept.remove(at: 2 + random.below(6)) }
            kept.append((file, side, content))
            content = content.successor(&random)
            if random.oneIn(4) {
                try HostFile.remove(remotePath)
                try HostFile.store(content, at: remotePath)
            } else {
                try HostFile.replace(remotePath, with: content)
            }
            if random.oneIn(2) {
                try run.step("opening after another host replaced the file") {
                    try readers[side].expectByAllMethods(content, at: file.path, &random)
                }
            }
            for old in [kept[kept.count - 1], random.pick(kept)] {
                try run.step("reading an open file that another host has replaced") {
                    do {
                        try readers[old.side].expectByAllMethods(old.content, in: old.file, &random)
                    } catch  where run.faultInterval != nil && isStale(old.file) {
                        // A replaced file stays readable only until the leader changes.
                    }
                }
            }
        }
    }

    /// Asks the node, bypassing the page cache.
    private func isStale(_ file: HostFile) -> Bool {
        do { _ = try readers[0].read(file, by: .direct) } catch { return (error as? SystemCallFailure)?.code == ESTALE }
        return false
    }
}
