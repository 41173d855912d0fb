import FileAPI
import Primitives

/// What a volume's session has staged since its last commit, so that another node can stage it again where the one that
/// has the session ends. It lasts as long as the mount's process.
struct SessionJournal {
    /// Bytes of content that are kept in memory; the rest goes to the spool.
    static let memoryLimit = 128 << 20
    /// Beyond that, and beyond what the spool takes, the journal gives up until the next commit.
    static let (entryLimit, writeLimit) = (200_000, 1_000_000)

    struct Entry {
        var change: Change
        /// Objects whose state it makes, by the numbers that the mount shows.
        var subjects: [InodeID]
        /// A commit has left it out, and published the time of its directory all the same.
        var wasLeftOut = false
    }

    enum Change {
        case operation(FileOperation)
        /// `make` and what it gave.
        case made(FilePath, NewObject, InodeID)
        /// What was written to a file between two flushes.
        case content(InodeID, [KeptWrite])
        /// Where something was that an earlier commit has published: another session knows it by another number. Later it may have
        /// another name, or none.
        case known(InodeID, FilePath)
    }

    private(set) var entries: [Entry] = []
    private var (bytes, writeCount) = (0, 0)
    /// Writes beyond `memoryLimit` that nobody has taken to the spool yet.
    private var surplus: [KeptWrite] = []
    /// Something that was staged is not in here.
    private(set) var isTorn = false
    /// The session's own numbers that whoever goes through the entries learns.
    private var told: Set<InodeID> = []

    /// `place` tells where something is as long as the change does not show.
    mutating func append(_ change: Change, _ subjects: [InodeID], _ place: (InodeID) -> FilePath?) {
        guard !isTorn else { return }
        for number in change.references where ShownNumbers.isSessionsOwn(number) && told.insert(number).inserted {
            if let path = place(number) { entries.append(Entry(change: .known(number, path), subjects: [])) }
        }
        if case .made(_, _, let number) = change { told.insert(number) }
        if case .content(_, let writes) = change {
            writeCount += writes.count
            for write in writes where write.isInMemory {
                if bytes + write.length <= Self.memoryLimit { bytes += write.length } else { surplus.append(write) }
            }
        }
        guard entries.count < Self.entryLimit, writeCount <= Self.writeLimit else { return tear() }
        entries.append(Entry(change: change, subjects: subjects))
    }

    /// Whether it writes only to files that it creates. Writes to other files would mix with what a later version holds there.
    var fitsAnyVersion: Bool {
        var made: Set<InodeID> = []
        for entry in entries {
            if case .made(_, _, let number) = entry.change { made.insert(number) }
            if entry.change.isCopy || entry.change.isOfContent && !entry.subjects.allSatisfy(made.contains) { return false }
        }
        return true
    }

    mutating func takeSurplus() -> [KeptWrite] {
        defer { surplus = [] }
        return surplus
    }

    mutating func tear() {
        self = SessionJournal()
        isTorn = true
    }

    /// A commit has published what was staged until here, but for `left`: the files that were open for writing. Of those that
    /// the session made nothing was published, of others their names.
    mutating func committed(leavingOut left: Set<InodeID>, _ place: (InodeID) -> FilePath?) {
        guard !left.isEmpty else {
            self = SessionJournal()
            return
        }
        guard !isTorn else { return }
        let names = names
        var found: Set<InodeID> = []
        let kept = entries.flatMap { entry -> [Entry] in
            guard entry.subjects.contains(where: left.contains) else { return [] }
            guard case .made(_, let object, let number) = entry.change else { return entry.change.isOfContent ? [entry] : [] }
            // By the name that it has now: under the one that it was made with another may lie, and be published.
            guard found.insert(number).inserted, let paths = names[number], let first = paths.first else { return [] }
            let links = paths.dropFirst().map { FileOperation.link(existing: FilePath(base: number, components: []), new: $0) }
            return [Entry(change: .made(first, object, number), subjects: [number])]
                + links.map { Entry(change: .operation($0), subjects: [number]) }
        }
        // The file that was copied from may be another by now.
        guard !kept.contains(where: \.change.isCopy) else { return tear() }
        self = SessionJournal()
        for entry in kept { append(entry.change, entry.subjects, place) }
        for index in entries.indices { entries[index].wasLeftOut = true }
    }
}

extension SessionJournal {
    /// The names that the objects have by now which the session made. A directory that is moved keeps its number, by which the
    /// paths of its entries begin.
    fileprivate var names: [InodeID: [FilePath]] {
        var names: [InodeID: [FilePath]] = [:]
        var places: [FilePath: InodeID] = [:]
        func take(_ path: FilePath) -> InodeID? {
            guard let number = places.removeValue(forKey: path) else { return nil }
            names[number]?.removeAll { $0 == path }
            return number
        }
        func put(_ number: InodeID?, _ path: FilePath) {
            guard let number, places[path] != number else { return }
            _ = take(path)
            places[path] = number
            names[number, default: []].append(path)
        }
        for entry in entries {
            switch entry.change {
            case .made(let path, _, let number): put(number, path)
            case .operation(.link(let existing, let new)): put(existing.components.isEmpty ? existing.base : places[existing], new)
            case .operation(.remove(let path, _)): _ = take(path)
            // Two names of one file stay as they are (rename(2)).
            case .operation(.rename(let from, let to, _)) where places[from] == nil || places[from] != places[to]:
                let number = take(from)
                _ = take(to)
                put(number, to)
            case .operation(.exchange(let one, let other)):
                let (first, second) = (take(one), take(other))
                put(first, other)
                put(second, one)
            default: break
            }
        }
        return names
    }
}

extension SessionJournal.Change {
    /// The directory in which it makes a name.
    var directory: FilePath? {
        switch self {
        case .made(let path, _, _), .operation(.link(_, let path)): FilePath(base: path.base, components: path.components.dropLast())
        default: nil
        }
    }

    fileprivate var isCopy: Bool {
        if case .operation(.copyRange) = self { true } else { false }
    }

    /// Content or attributes, which a commit leaves out of files that are open for writing; names it does not.
    fileprivate var isOfContent: Bool {
        switch self {
        case .content: true
        case .operation(let operation):
            switch operation {
            case .setAttributes, .setXattr, .removeXattr, .zeroRange, .copyRange: true
            default: false
            }
        case .made, .known: false
        }
    }

    /// The objects that it names by number.
    fileprivate var references: [InodeID] {
        switch self {
        case .operation(let operation): operation.paths.map(\.base)
        case .made(let path, _, _): [path.base]
        case .content(let number, _): [number]
        case .known: []
        }
    }
}
