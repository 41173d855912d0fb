/// Derives the findings from the histories of a file system's paths.
///
/// A path gets only the findings that add something: a lock file or a database is also edited and read, but that is not reported.
struct FindingRules {
    private struct Match {
        let kind: MigrationFinding.Kind
        var index: Int
        var involved: [Int]
        var isConcurrent = true
    }

    private let filesystem: RecordedFilesystem
    private var histories: [RecordedPath] { filesystem.histories }
    private var hosts: [RecordedHost] { filesystem.hosts }

    /// For each history, the hosts that used a name in that directory.
    private let visitors: [Set<Int>]

    init(_ filesystem: RecordedFilesystem) {
        var visitors = [Set<Int>](repeating: [], count: filesystem.histories.count)
        for history in filesystem.histories {
            if let parent = history.parent { visitors[parent].formUnion(history.uses.map(\.host)) }
        }
        self.filesystem = filesystem
        self.visitors = visitors
    }

    var findings: [MigrationFinding] {
        var members = [[Int]](repeating: [], count: histories.count)
        for index in histories.indices { members[database(of: index) ?? index].append(index) }
        var all: [Match] = []
        for index in histories.indices where !members[index].isEmpty {
            if members[index].count > 1 || database(of: index) != nil, let match = databaseMatch(index, files: members[index]) {
                all.append(match)
            } else {
                all += members[index].flatMap(matches)
            }
        }
        let keepsName: [MigrationFinding.Kind] = [.lock, .lockFile, .claim]
        for position in all.indices where !keepsName.contains(all[position].kind) {
            all[position].index = finalName(of: all[position].index)
        }
        return MigrationFinding.Kind.allCases.flatMap { kind in merged(all.filter { $0.kind == kind }) }
    }

    /// A temporary name and its final name can have the same finding.
    private func merged(_ matches: [Match]) -> [MigrationFinding] {
        var distinct: [Match] = []
        for match in matches.sorted(by: { histories[$0.index].path < histories[$1.index].path }) {
            guard let last = distinct.indices.last, distinct[last].index == match.index else {
                distinct.append(match)
                continue
            }
            distinct[last].involved += match.involved
            if match.isConcurrent { distinct[last].isConcurrent = true }
        }
        return distinct.map { match in
            let involved = Set(match.involved).sorted()
            let path = histories[match.index].path
            return MigrationFinding(
                kind: match.kind, path: path.isEmpty ? "." : path, isConcurrent: match.isConcurrent, hostCount: involved.count,
                hosts: involved.prefix(MigrationFinding.namedHostsMax).map { hosts[$0].name })
        }
    }

    /// The name to which all who wrote the file renamed it; otherwise its own.
    private func finalName(of index: Int) -> Int {
        let targets = histories[index].uses.filter(\.hasEdited).map(\.finalName)
        guard let first = targets.first, let target = first, targets.allSatisfy({ $0 == target }) else { return index }
        return target
    }

    private func matches(_ index: Int) -> [Match] {
        let history = histories[index]
        func all(_ test: (RecordedPath.Use) -> Bool) -> [Int] { history.uses.filter(test).map(\.host) }
        let (users, editors) = (history.uses.map(\.host), all(\.hasEdited))
        if history.isLockFile, let match = shared(.lockFile, index, by: all(\.hasClaimed), with: users) { return [match] }
        var found: [Match] = []
        if let match = shared(.lock, index, by: all(\.hasLockedExclusively), with: users) {
            // The file exists only to be locked.
            guard history.isFilled else { return [match] }
            found.append(match)
        }
        var writers: [Int] = []
        if let match = shared(.append, index, by: all(\.hasAppended), with: editors) {
            found.append(match)
            if match.isConcurrent { writers = match.involved }
        }
        if writers.isEmpty {
            writers = overlapping(editors, editors)
            if !writers.isEmpty { found.append(Match(kind: .edit, index: index, involved: writers)) }
        }
        let (winners, losers) = contest(index)
        if !losers.isEmpty { found.append(Match(kind: .claim, index: index, involved: winners + losers)) }
        if let match = staleRead(index, except: writers + losers) { found.append(match) }
        return found
    }

    /// The hosts of either list that were mounted at the same time as another host of the other list.
    private func overlapping(_ some: [Int], _ others: [Int]) -> [Int] {
        func meets(_ host: Int, _ list: [Int]) -> Bool { list.contains { $0 != host && hosts[host].overlaps(hosts[$0]) } }
        return some.filter { meets($0, others) } + others.filter { meets($0, some) }
    }

    /// For operations that exist to coordinate hosts. They are reported even if this run happened to have no concurrent hosts.
    private func shared(_ kind: MigrationFinding.Kind, _ index: Int, by actors: [Int], with users: [Int]) -> Match? {
        guard !actors.isEmpty else { return nil }
        let concurrent = overlapping(actors, users)
        guard concurrent.isEmpty else { return Match(kind: kind, index: index, involved: concurrent) }
        return actors.count > 1 || hosts.count == 1 ? Match(kind: kind, index: index, involved: actors, isConcurrent: false) : nil
    }
}

// Claims.
extension FindingRules {
    /// The hosts that created the name exclusively or renamed it away, and those that may have tried the same and lost.
    ///
    /// A losing attempt is recorded as a lookup, as are polling and `mkdir -p`. Only what the host did with the name sets those apart.
    private func contest(_ index: Int) -> (winners: [Int], losers: [Int]) {
        let uses = histories[index].uses
        let takers = uses.filter { $0.hasClaimed || !$0.departureTimes.isEmpty }
        var winners: Set<Int> = []
        var losers: [Int] = []
        for use in uses where !use.hasEdited && !use.hasCreated {
            let onlyLooked = !use.hasOpened && use.lastListed == nil && !visitors[index].contains(use.host)
            let rivals = takers.filter { taker in
                func follows(_ times: [Duration], at time: Duration?) -> Bool {
                    guard let time else { return false }
                    return hosts[use.host].need(toSee: times, of: hosts[taker.host], at: time) != nil
                }
                if let target = taker.finalName, histories[target].uses.contains(where: { $0.host == use.host && $0.hasOpened }) {
                    // It saw a temporary name, and read the finished file.
                    return false
                }
                if onlyLooked, follows(taker.claimTimes, at: use.lastFound) { return true }
                return use.hasGivenUp && follows(taker.departureTimes, at: use.lastMissed)
            }
            winners.formUnion(rivals.map(\.host))
            if !rivals.isEmpty { losers.append(use.host) }
        }
        return (winners.sorted(), losers)
    }
}

// Databases.
extension FindingRules {
    /// The main file of the SQLite or dbm database that the path belongs to; nil if there is none.
    private func database(of index: Int) -> Int? {
        let history = histories[index]
        guard !history.isDirectory else { return nil }
        func stem(_ suffixes: [String]) -> String? {
            suffixes.first { history.path.hasSuffix($0) }.map { String(history.path.dropLast($0.count)) }
        }
        if let main = stem(["-journal", "-wal", "-shm"]).flatMap(filesystem.index) { return main }
        if let name = stem([".dat", ".pag", ".dir", ".bak"]), filesystem.index(of: name + ".dir") != nil {
            // Python's dbm probes for the files of every back end.
            let data = [name + ".dat", name + ".pag"].compactMap(filesystem.index)
            return data.first { histories[$0].uses.contains { $0.hasEdited || $0.lastFound != nil } }
        }
        return history.hasSQLiteLock || stem([".sqlite", ".sqlite3", ".db", ".db3", ".dbm", ".gdbm"]) != nil ? index : nil
    }

    private func databaseMatch(_ index: Int, files: [Int]) -> Match? {
        let uses = files.flatMap { histories[$0].uses }
        let writers = Set(uses.filter(\.hasEdited).map(\.host)).sorted()
        return shared(.database, index, by: writers, with: Set(uses.map(\.host)).sorted())
    }
}

// Reads of other hosts' changes.
extension FindingRules {
    /// The most serious way in which a host depended on another's change. `covered` hosts already have a finding whose remedy has a reload.
    private func staleRead(_ index: Int, except covered: [Int]) -> Match? {
        let history = histories[index]
        let changers = history.uses.filter { !$0.changeTimes.isEmpty || !$0.touchTimes.isEmpty || !$0.removalTimes.isEmpty }
        let fillers = history.uses.filter { !$0.entryTimes.isEmpty }
        let movers = sequence(first: index) { histories[$0].parent }.flatMap { histories[$0].uses.filter { !$0.arrivalTimes.isEmpty } }
        var found: [Match] = []
        for reader in history.uses where !covered.contains(reader.host) {
            func check(
                _ time: Duration?, _ uses: [RecordedPath.Use], _ times: (RecordedPath.Use) -> [Duration], _ kind: MigrationFinding.Kind
            ) {
                guard let time else { return }
                for writer in uses where writer.host != reader.host {
                    guard let need = hosts[reader.host].need(toSee: times(writer), of: hosts[writer.host], at: time) else { continue }
                    let reported = need == .commit && kind != .directory ? MigrationFinding.Kind.uncommitted : kind
                    if let known = found.firstIndex(where: { $0.kind == reported }) {
                        found[known].involved += [reader.host, writer.host]
                    } else {
                        found.append(Match(kind: reported, index: index, involved: [reader.host, writer.host]))
                    }
                }
            }
            let lookup: MigrationFinding.Kind = history.isDirectory ? .directory : .read
            check(reader.lastFound, changers, \.changeTimes, lookup)
            check(reader.lastFound, movers, \.arrivalTimes, lookup)
            if !history.isDirectory { check(reader.lastFound, changers, \.touchTimes, .read) }
            check(reader.lastMissed, changers, \.removalTimes, .read)
            check(reader.lastListed, fillers, \.entryTimes, .listing)
            check(reader.lastListed, movers, \.arrivalTimes, .listing)
        }
        for kind in MigrationFinding.Kind.allCases {
            guard var match = found.first(where: { $0.kind == kind }) else { continue }
            match.involved = Set(match.involved).sorted()
            return match
        }
        return nil
    }
}
