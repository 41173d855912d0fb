import Catalog
import FileAPI
import Namespace
import Primitives
import Testing

@testable import NodeCore

/// Sessions whose staged changes somebody keeps: what NFS clients change in a volume.
@Suite struct VolumeJournalTests {
    private let cluster: TestCluster
    private let volume: FilesystemID

    init() throws {
        cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 12)
        try #require(cluster.settle())
        volume = try cluster.create(.volume, "v", region: "us", on: 0)
    }

    private struct Wrong: Error {}

    /// A front end on the first node, with its disk.
    private final class Keeper {
        let cluster: TestCluster
        let volume: FilesystemID
        private(set) var session = SessionID(0)
        private(set) var entries: [[UInt8]] = []
        private var place: JournalPart.Place?
        var isDiskFailing = false

        init(_ cluster: TestCluster, _ volume: FilesystemID) throws {
            (self.cluster, self.volume) = (cluster, volume)
            try begin()
        }

        func begin() throws {
            var options = SessionOptions()
            options.journal = entries
            session = try cluster.open(volume, on: 0, options: options)
            place = nil
            keep()
        }

        func keep() {
            guard let part = cluster.hosts[0].state.journalToWrite(of: session, after: place)?.part else { return }
            guard !isDiskFailing else { return place = nil }
            entries = part.beginsAnew ? part.entries : entries + part.entries
            place = part.end
        }

        @discardableResult
        func ask(_ operation: FileOperation, _ bytes: [UInt8]? = nil) throws -> FileValue {
            defer { keep() }
            if case .commit = operation, let value = try beginCommit(operation) { return value }
            return try cluster.perform(operation, session, on: 0, bytes: bytes).outcome.value
        }

        /// Nil if the commit is in the journal now, and the next call proposes it.
        func beginCommit(_ operation: FileOperation) throws -> FileValue? {
            do { return try cluster.perform(operation, session, on: 0).outcome.value } catch let failure as FileFailure
                where failure.code == .busy
            {
                keep()
                keep()
                return nil
            }
        }

        /// The node is killed, and comes back.
        func loseTheNode() throws {
            cluster.fail(0)
            cluster.run(for: .seconds(2))
            cluster.restart(0)
            cluster.run(for: .seconds(20))
            try begin()
        }

        func attributes(_ path: FilePath) throws -> FileAttributes {
            guard case .attributes(let found) = try ask(.stat(path: path, followLinks: false)) else { throw Wrong() }
            return found
        }

        func write(_ path: String, _ text: String) throws {
            guard
                case .opened(let handle, _) = try ask(
                    .open(path: FilePath(path)!, mode: .create(mode: 0o644, exclusive: false, truncate: true)))
            else { throw Wrong() }
            try ask(.write(handle: handle, offset: 0), Array(text.utf8))
            try ask(.sync(handle: handle))
            try ask(.close(handle: handle, abandon: false))
        }

        func text(_ path: FilePath) throws -> String {
            guard case .opened(let handle, _) = try ask(.open(path: path, mode: .read)) else { throw Wrong() }
            defer { _ = try? ask(.close(handle: handle, abandon: false)) }
            return try read(handle)
        }

        func read(_ handle: HandleID) throws -> String {
            let operation = FileOperation.read(handle: handle, offset: 0, length: 1 << 20)
            return String(decoding: try cluster.perform(operation, session, on: 0).data ?? [], as: UTF8.self)
        }
    }

    private func object(_ number: InodeID) -> FilePath { FilePath(base: number, components: []) }

    @Test(arguments: [false, true]) func aJournalIsCommittedWhileItsVolumeIsInTheTrash(restarts: Bool) throws {
        cluster.run(for: .seconds(10))
        let keeper = try Keeper(cluster, volume)
        let content = ClusterDriver.bytes(200_000, seed: 1)
        try cluster.put(content, as: "file", keeper.session, on: 0)
        keeper.keep()
        _ = try cluster.change(.trashFilesystem(volume), on: 0).get()
        if restarts { try keeper.loseTheNode() }

        let refusal = #expect(throws: FileFailure.self) { try cluster.openFile("file", .read, keeper.session, on: 0) }
        #expect(refusal?.has(.inTrash) == true)
        let withoutJournal = #expect(throws: FileFailure.self) { try Keeper(cluster, volume) }
        #expect(withoutJournal?.has(.inTrash) == true)
        try keeper.ask(.commit(CommitOptions()))

        _ = try cluster.change(.undeleteFilesystem(volume, as: nil), on: 0).get()
        let reader = try cluster.open(volume, on: 0)
        let (handle, _) = try cluster.openFile("file", .read, reader, on: 0)
        #expect(try cluster.perform(.read(handle: handle, offset: 0, length: 200_000), reader, on: 0).data == content)
        _ = try cluster.openFile("file", .read, keeper.session, on: 0)
    }

    @Test func replayIgnoresAQuotaThatWasLoweredSince() throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.write("/a", "acknowledged")
        try keeper.write("/b", "acknowledged")
        try keeper.ask(.configureQuota(QuotaChange(bytes: 1, files: 1)))
        try keeper.loseTheNode()
        #expect(try keeper.attributes(FilePath("/b")!).size == 12)
        let failure = #expect(throws: FileFailure.self) { try keeper.write("/c", "refused") }
        #expect(failure?.code == .quotaExceeded)
    }

    /// What was staged is there again after the node, by the same numbers, and is published then; so are the numbers of what was published.
    @Test func nothingIsLostWithTheNode() throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.ask(.makeDirectory(path: FilePath("d")!, mode: 0o755, parents: false))
        try keeper.write("d/published", "one")
        let published = try keeper.attributes(FilePath("d/published")!).inode
        try keeper.ask(.commit(CommitOptions()))
        #expect(try keeper.attributes(FilePath("d/published")!).inode == published)
        // Of more bytes than are kept beside the names.
        let long = String(repeating: "long ", count: 2_000)
        try keeper.write("d/staged", long)
        try keeper.ask(.rename(from: FilePath("d/published")!, to: FilePath("d/moved")!, noReplace: false))
        let staged = try keeper.attributes(FilePath("d/staged")!).inode

        for _ in 0..<2 {
            try keeper.loseTheNode()
            #expect(try keeper.attributes(FilePath("d/staged")!).inode == staged && keeper.text(object(staged)) == long)
            #expect(try keeper.attributes(FilePath("d/moved")!).inode == published && keeper.text(object(published)) == "one")
        }
        // Nothing new is mistaken for something old.
        try keeper.write("d/new", "new")
        #expect(try ![staged, published].contains(keeper.attributes(FilePath("d/new")!).inode))
        guard case .receipt(let receipt) = try keeper.ask(.commit(CommitOptions())) else { throw Wrong() }
        #expect(receipt.conflicts.isEmpty && receipt.version == VersionID(2))
        #expect(try keeper.text(object(staged)) == long && keeper.attributes(FilePath("d/staged")!).inode == staged)

        let other = try cluster.open(volume, on: 1)
        guard
            case .entries(let entries, _) = try cluster.perform(.list(path: FilePath("d")!, cookie: 0, limit: 10), other, on: 1).outcome
                .value
        else { throw Wrong() }
        #expect(Set(entries.map { String(decoding: $0.name, as: UTF8.self) }) == ["staged", "moved", "new"])
        #expect(entries.allSatisfy { !$0.attributes.inode.isProvisional })
    }

    @Test func contentIsKeptWhileTheJournalOnDiskRefersToIt() throws {
        let keeper = try Keeper(cluster, volume)
        let text = String(repeating: "long ", count: 2_000)
        let chunk = SHA256.hash(Array(text.utf8))
        func collect(_ id: UInt64) {
            cluster.run(for: .seconds(10))
            cluster.post(.chunks(.collect(CollectionRequest(id: id, idle: .zero))), to: 0, after: .zero)
            #expect(cluster.run(for: .seconds(120)) { cluster.hosts[0].state.lastCollection?.id == id })
        }
        try keeper.write("x", text)
        keeper.isDiskFailing = true
        try keeper.ask(.remove(path: FilePath("x")!, recursive: false))
        collect(1)
        #expect(cluster.hosts[0].chunks[chunk] != nil)

        keeper.isDiskFailing = false
        for _ in 0..<2 { keeper.keep() }
        collect(2)
        #expect(cluster.hosts[0].chunks[chunk] == nil)
    }

    /// A file that is open for reading is read as it is now, under the number that it had.
    @Test func readersGoOn() throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.write("x", "one")
        let number = try keeper.attributes(FilePath("x")!).inode
        guard case .opened(let reader, _) = try keeper.ask(.open(path: object(number), mode: .read)) else { throw Wrong() }
        try keeper.ask(.commit(CommitOptions()))
        let other = try cluster.open(volume, on: 0)
        guard case .opened(let writer, _) = try cluster.perform(.open(path: FilePath("x")!, mode: .write), other, on: 0).outcome.value
        else {
            throw Wrong()
        }
        _ = try cluster.perform(.write(handle: writer, offset: 0), other, on: 0, bytes: Array("two".utf8))
        _ = try cluster.perform(.close(handle: writer, abandon: false), other, on: 0)
        _ = try cluster.perform(.commit(CommitOptions()), other, on: 0)
        #expect(try keeper.read(reader) == "one")
        try keeper.ask(.reload(.latest, discard: false))
        #expect(try keeper.read(reader) == "two" && keeper.attributes(FilePath("x")!).inode == number)
    }

    /// Changes are made by the rights of the one who asks, and what is made is theirs.
    @Test func rightsAreThoseOfTheUser() throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.ask(.makeDirectory(path: FilePath("open")!, mode: 0o755, parents: false))
        try keeper.ask(.setAttributes(path: FilePath("open")!, changes: AttributeChanges(mode: 0o770, group: 9)))
        let open = try keeper.attributes(FilePath("open")!).inode
        func make(in directory: InodeID, _ groups: [UInt32]) throws -> [FileAttributes] {
            let path = FilePath(base: directory, components: [[0x64]])
            let operation = FileOperation.makeDirectory(path: path, mode: 0o700, parents: false)
            let user = ActingUser(user: 7, group: 8, groups: groups)
            guard case .checked(_, let told) = try keeper.ask(.checked(operation, by: user, telling: [path, FilePath("none")!])) else {
                throw Wrong()
            }
            return told
        }
        func code(in directory: InodeID) -> FileFailure.Code? {
            do { _ = try make(in: directory, []) } catch { return (error as? FileFailure)?.code }
            return nil
        }
        #expect(code(in: .root) == .permissionDenied && code(in: open) == .permissionDenied)
        let told = try make(in: open, [9])
        #expect(told.map(\.owner) == [7] && told.map(\.group) == [8])
    }

    private func text(_ path: String) throws -> String? {
        let session = try cluster.open(volume, on: 2)
        guard case .opened(let handle, _)? = try? cluster.perform(.open(path: FilePath(path)!, mode: .read), session, on: 2).outcome.value
        else { return nil }
        return String(
            decoding: try cluster.perform(.read(handle: handle, offset: 0, length: 100), session, on: 2).data ?? [], as: UTF8.self)
    }

    private static let commit = FileOperation.commit(CommitOptions(message: "on n1"))

    private func rename(_ from: String, _ to: String) -> FileOperation {
        .rename(from: FilePath(from)!, to: FilePath(to)!, noReplace: false)
    }

    /// Restarts the node, and publishes all that its journal has.
    private func replay(_ keeper: Keeper) throws {
        cluster.restart(0)
        cluster.run(for: .seconds(20))
        try keeper.begin()
        for _ in 0..<2 { try keeper.ask(Self.commit) }
    }

    @Test(arguments: [false, true]) func aReplayDoesNotUndoLaterCommits(hasOpenFile: Bool) throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.ask(.makeDirectory(path: FilePath("p")!, mode: 0o755, parents: false))
        for name in ["edited", "removed", "source", "target", "p/f"] { try keeper.write(name, "base") }
        try keeper.ask(Self.commit)
        try keeper.ask(.makeDirectory(path: FilePath("d")!, mode: 0o755, parents: false))
        for name in ["edited", "new", "d/new", "untouched", "deleted"] { try keeper.write(name, "first") }
        for change in [.remove(path: FilePath("removed")!, recursive: false), rename("source", "target"), rename("p", "q")] {
            try keeper.ask(change)
        }
        if hasOpenFile { try keeper.ask(.open(path: FilePath("open")!, mode: .create(mode: 0o644, exclusive: true, truncate: false))) }
        var options = CommitOptions(message: "on n1")
        options.leavesOutOpenFiles = true
        try #require(try keeper.beginCommit(.commit(options)) == nil)
        _ = try cluster.perform(.commit(options), keeper.session, on: 0)
        cluster.fail(0)
        cluster.run(for: .seconds(20))

        let (other, changed) = (try cluster.open(volume, on: 2), ["edited", "new", "d/new", "removed", "source", "target"])
        for name in changed { try cluster.put(Array("second".utf8), as: name, other, on: 2) }
        for change in [.remove(path: FilePath("deleted")!, recursive: false), rename("q", "r")] {
            _ = try cluster.perform(change, other, on: 2)
        }
        _ = try cluster.commit(other, on: 2)
        try replay(keeper)
        #expect(try changed.map(text) == changed.map { _ in "second" })
        #expect(try ["untouched", "deleted", "r/f", "open"].map(text) == ["first", nil, "base", hasOpenFile ? "" : nil])
    }

    /// The later changes undo the commit, so the journal's last tree alone does not show them.
    @Test(arguments: [false, true]) func changesAfterACommitOfUnknownOutcomeSurviveARestart(isPublished: Bool) throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.write("b", "base")
        try keeper.ask(Self.commit)
        for name in ["lock", "part"] { try keeper.write(name, name) }
        try keeper.ask(rename("b", "b.bak"))
        try #require(try keeper.beginCommit(Self.commit) == nil)
        for change in [.remove(path: FilePath("lock")!, recursive: false), rename("b.bak", "b"), rename("part", "final")] {
            try keeper.ask(change)
        }
        if isPublished { _ = try cluster.perform(Self.commit, keeper.session, on: 0) }
        cluster.fail(0)
        cluster.run(for: .seconds(20))
        try replay(keeper)
        #expect(try ["lock", "part", "b.bak", "b", "final"].map(text) == [nil, nil, nil, "base", "part"])
    }

    @Test func aCommitWaitsForItsJournal() throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.write("f", "staged")
        keeper.isDiskFailing = true
        #expect { try keeper.ask(Self.commit) } throws: { ($0 as? FileFailure)?.code == .busy }
        #expect(try text("f") == nil)
        keeper.isDiskFailing = false
        try keeper.ask(Self.commit)
        #expect(try text("f") == "staged")
    }

    @Test func aNodeThatLosesItsReplicaPublishesWhatItHasAcknowledged() throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.write("closed", "kept")
        let create = OpenMode.create(mode: 0o644, exclusive: true, truncate: false)
        guard case .opened(let handle, _) = try keeper.ask(.open(path: FilePath("open")!, mode: create)) else { throw Wrong() }
        try keeper.ask(.write(handle: handle, offset: 0), [1])
        _ = cluster.join("us")
        cluster.run(for: .seconds(30))
        _ = try cluster.change(.drainNode(cluster.hosts[0].id), on: 2).get()
        try #require(cluster.run(for: .seconds(120)) { cluster.hosts[0].state.namespace(of: volume) == nil })
        #expect { try keeper.write("late", "refused") } throws: { ($0 as? FileFailure)?.code == .readOnly }
        guard case .session(let status) = try keeper.ask(.sessionStatus) else { throw Wrong() }
        #expect(status.staged > 0)
        var options = CommitOptions()
        options.leavesOutOpenFiles = true
        _ = try? keeper.ask(.commit(options))
        #expect(try text("closed") == "kept" && text("open") != nil)
        #expect { try keeper.ask(.sessionStatus) } throws: { ($0 as? FileFailure)?.code == .stale }
    }

    /// What can not be made again is refused, rather than served in part.
    @Test func aDamagedJournalIsRefused() throws {
        let keeper = try Keeper(cluster, volume)
        try keeper.write("x", "one")
        func code(_ entries: [[UInt8]]) -> FileFailure.Code? {
            var options = SessionOptions()
            options.journal = entries
            do { _ = try cluster.open(volume, on: 0, options: options) } catch { return (error as? FileFailure)?.code }
            return nil
        }
        let entries = keeper.entries
        #expect(code(entries) == nil)
        #expect(code(Array(entries.dropFirst())) == .corrupt)
        #expect(code(entries + [entries[0]]) == .corrupt)
        #expect(code(entries + [Array(entries.last!.dropLast(4))]) == .corrupt)
        // There is no such name.
        let change = NamespaceCommand(.unlink(parent: .root, name: [1]), context: CommandContext(time: WallTime(nanoseconds: 0)))
        #expect(code(entries + [[0, 0, 0, 3] + change.xdrBytes]) == .corrupt)
        // A version that this node has not heard of.
        var early = entries
        early[0][15] = 99
        #expect(code(early) == .unavailable)
    }

    @Test func aLongJournalBeginsAnew() {
        let session = NamespaceState(settings: NamespaceSettings(salt: 1), time: WallTime(nanoseconds: 0)).session()
        var journal = VolumeJournal(start: session)
        let change = NamespaceCommand(.unlink(parent: .root, name: [1]), context: CommandContext(time: WallTime(nanoseconds: 0)))
        for count in 1..<UInt64(8_192) { journal.append(change, session, count: count) }
        #expect(journal.generation == 1 && journal.changes.count == 8_191)
        journal.append(change, session, count: 8_192)
        #expect(journal.generation == 2 && journal.changes.isEmpty)
        for count in 0..<UInt64(10_000) { journal.append(change, session, count: 40_000 + count) }
        #expect(journal.generation == 2 && journal.changes.count == 10_000)
    }
}
