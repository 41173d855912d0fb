import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// How long a client of NFS waits for other regions beside a node of its own region: counted with the compounds that Linux 6.1 sends, through
/// the node's server and whole nodes under virtual time (docs/internals/nfs-client-model.md).
@Suite struct NearServerTests {
    private let cluster: TestCluster
    private let filesystem: FilesystemID
    private let root: SessionID

    init() throws {
        cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 12)
        try #require(cluster.settle())
        filesystem = try cluster.create(.nfs, "s", region: "us", on: 0)
        root = try cluster.open(filesystem, on: 0)
        try makeDirectory("d", mode: 0o777)
    }

    private func makeDirectory(_ name: String, mode: UInt32) throws {
        _ = try cluster.perform(.makeDirectory(path: FilePath(name)!, mode: mode, parents: false), root, on: 0)
        _ = try cluster.perform(.setAttributes(path: FilePath(name)!, changes: AttributeChanges(mode: mode)), root, on: 0)
    }

    /// As others write a file.
    private func put(_ name: String, _ text: String, mode: UInt32 = 0o644) throws {
        let open = FileOperation.open(path: FilePath(name)!, mode: .create(mode: mode, exclusive: false, truncate: true))
        guard case .opened(let handle, _) = try cluster.perform(open, root, on: 0).outcome.value else { throw NFSCompoundClient.Wrong() }
        _ = try cluster.perform(.write(handle: handle, offset: 0), root, on: 0, bytes: Array(text.utf8))
        _ = try cluster.perform(.close(handle: handle, abandon: false), root, on: 0)
    }

    /// A client beside a node, which has opened something before: the first open registers it with the file system. And the directory `d`.
    private func client(on node: Int) throws -> (NFSCompoundClient, directory: [UInt8]) {
        let client = try NFSCompoundClient(cluster, filesystem, on: node, distance: cluster.roundTrip(0, 1), user: 1_000)
        let directory = try client.lookup("d", in: try client.root().handle).handle
        #expect(try client.close(client.open("first of \(node)", of: directory, creates: true)).status == 0)
        return (client, directory)
    }

    private let content = [UInt8](repeating: UInt8(ascii: "a"), count: 4_096)

    @Test func smallFilesOfAFarRegion() throws {
        let (client, directory) = try client(on: 1)
        let made = try client.open("a", of: directory, writes: true, creates: true, truncates: true)
        #expect(made.status == 0 && made.waits == 1, "the name is looked for and the file is made at the same time")
        let written = try client.write(content, to: made)
        #expect(written.status == 0 && written.waits == 1, "the bytes go with their COMMIT, which tells what the file is then")
        let closed = try client.close(made)
        #expect(closed.status == 0 && closed.waits == 0, "nothing is left to write, and the server was told of the file a moment ago")
        #expect(written.size == 4_096 && closed.size == 4_096 && closed.change == written.change)

        let opened = try client.open("a", of: directory)
        #expect(opened.status == 0 && opened.waits == 1, "what the file is comes with its OPEN")
        #expect(opened.change == written.change, "the client may keep what it wrote")
        let read = try client.read(8_192, of: opened)
        #expect(read.data == content && read.waits == 1, "the bytes")
        #expect(try client.close(opened).waits == 0, "nothing was changed")
        let again = try client.open(nil, of: opened.handle)
        #expect(again.status == 0 && again.waits == 1, "what others did since is seen with each OPEN (close-to-open)")
        #expect(try client.close(again).waits == 0)

        let unstable = try client.open("b", of: directory, writes: true, creates: true)
        #expect(try client.write(content, to: unstable, isStable: false).waits == 0, "it need not be durable yet")
        #expect(try client.commit(unstable).waits == 1, "the bytes and their COMMIT")
        #expect(try client.close(unstable).waits == 0)
    }

    @Test func namesOfAFarRegion() throws {
        let (client, directory) = try client(on: 1)
        #expect(try client.attributes(directory).waits == 1, "ACCESS and GETATTR are answered by the same attributes")
        let made = try client.makeDirectory("e", in: directory)
        #expect(made.status == 0 && made.waits == 1, "the right to it, the change, and what was made")
        let changed = try client.setMode(of: made.handle)
        #expect(changed.status == 0 && changed.waits == 1, "whether it is the client's is looked at where it is set")
        let found = try client.lookup("e", in: directory)
        #expect(found.status == 0 && found.waits == 1, "stat: the directory that is searched comes with the name")
        let listed = try client.list(directory)
        #expect(listed.names.sorted() == ["e", "first of 1"] && listed.waits == 1, "the directory comes with its entries")
        let missing = try client.lookup("f", in: directory)
        #expect(missing.status == 2 && missing.waits == 1)
        let renamed = try client.rename("e", to: "f", in: directory)
        #expect(renamed.status == 0 && renamed.waits == 1, "both directories are told with the change")
        let removed = try client.remove("f", from: directory)
        #expect(removed.status == 0 && removed.waits == 1)

        try put("d/old", "old", mode: 0o666)
        let created = try client.open("old", of: directory, writes: true, creates: true)
        #expect(created.status == 0 && created.size == 3 && created.waits == 1, "O_CREAT of what is there")
        #expect(try client.close(created).waits == 0)
        let known = try client.open(nil, of: created.handle, writes: true)
        let emptied = try client.cut(known)
        #expect(emptied.status == 0 && emptied.size == 0 && emptied.waits == 1, "the right to it is the open's")
        #expect(try client.close(known).waits == 0)
        try put("d/old", "old again", mode: 0o666)
        let cut = try client.open("old", of: directory, writes: true, creates: true, truncates: true)
        #expect(cut.status == 0 && cut.size == 0 && cut.waits == 2, "it is cut once the client's right to it is known")
    }

    /// Beside the leader: what is asked of the node, and what becomes an entry of the log with its sync.
    @Test func entriesOfTheLog() throws {
        let (client, directory) = try client(on: 0)
        let group = try #require(cluster.hosts[0].state.node.group(of: filesystem))
        var last: UInt64 = 0
        func entries() -> UInt64 {
            let applied = cluster.hosts[0].state.node.groups.with(group) { $0.applied } ?? 0
            defer { last = applied }
            return applied - last
        }
        // The group's replicas have settled by then, which is an entry too.
        cluster.run(for: .seconds(5))
        _ = entries()
        let made = try client.open("a", of: directory, writes: true, creates: true, truncates: true)
        #expect(made.asked == ["lookup"] && made.waits == 0)
        #expect(entries() == 1, "the name must last when OPEN is answered")
        #expect(try client.write(content, to: made).asked == ["write", "sync"])
        #expect(entries() == 1, "the bytes are in it")
        #expect(try client.close(made).asked == ["close"], "behind the client's back")
        cluster.run(for: .seconds(1))
        #expect(entries() == 0, "nothing was changed by closing it")
        let known = try client.open("a", of: directory, writes: true, creates: true)
        #expect(known.status == 0 && known.size == 4_096)
        #expect(entries() == 0, "nothing was changed by opening it with O_CREAT")
        #expect(try client.close(known).status == 0)
        cluster.run(for: .seconds(1))
        #expect(entries() == 0)
        #expect(try client.remove("a", from: directory).asked == ["remove"])
        #expect(entries() == 1)
    }

    /// change_info4 is atomic: Linux goes on to believe its right to search a directory, and the names in it, after its own changes.
    @Test(arguments: [0, 1]) func aDirectoryIsToldFromWhatItWasChanged(node: Int) throws {
        let (client, directory) = try client(on: node)
        var known = try client.attributes(directory).change
        func follows(_ results: NFSCompoundClient.Results, count: Int = 1) throws {
            let now = try client.attributes(directory).change
            let info = NFSCompoundClient.ChangeInfo(isAtomic: true, before: known, after: now)
            #expect(results.status == 0 && results.changes == Array(repeating: info, count: count) && now > known)
            known = now
        }
        try follows(client.open("a", of: directory, writes: true, creates: true))
        try follows(client.makeDirectory("e", in: directory))
        try follows(client.rename("e", to: "f", in: directory), count: 2)
        try follows(client.remove("f", from: directory))
        let opened = try client.open("a", of: directory, creates: true)
        #expect(opened.changes == [.init(isAtomic: true, before: known, after: known)], "nothing was made")

        // The client can tell that somebody else was there.
        try put("d/x", "x")
        let removed = try client.remove("x", from: directory)
        #expect(removed.changes.first?.isAtomic == true && removed.changes.first?.before != known)
    }

    @Test func rightsAreLookedAtOnTheWay() throws {
        try makeDirectory("d/closed", mode: 0o700)
        try put("d/secret", "x", mode: 0o600)
        let (client, directory) = try client(on: 1)
        let closed = try client.lookup("closed", in: directory).handle
        for results in [
            try client.lookup("x", in: closed), try client.open("x", of: closed), try client.open("x", of: closed, creates: true),
            try client.open("secret", of: directory), try client.open("secret", of: directory, writes: true, creates: true),
            try client.remove("x", from: closed), try client.list(closed),
        ] {
            #expect(results.status == 13 && results.waits == 1)
        }
        cluster.run(for: .seconds(1))
        let open = cluster.hosts[1].state.remoteFiles.clients.values.reduce(0) { $0 + $1.handles.count }
        #expect(open == 0, "what was opened and refused is closed")
    }

    @Test func whatOthersWriteIsSeenWithTheNextOpen() throws {
        try put("d/f", "old")
        let (client, directory) = try client(on: 1)
        let first = try client.open("f", of: directory)
        #expect(try client.read(100, of: first).data == Array("old".utf8))
        #expect(try client.close(first).change == first.change)
        try put("d/f", "newer")
        let second = try client.open(nil, of: first.handle)
        #expect(second.change > first.change && second.size == 5)
        #expect(try client.read(100, of: second).data == Array("newer".utf8))
    }

    /// The same seam serves volumes, from what the node has.
    @Test func namesOfVolumes() throws {
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        cluster.run(for: .seconds(5))
        let session = try cluster.open(volume, on: 1)
        func lookup(_ opening: Opening) throws -> FoundName {
            let outcome = try cluster.perform(.lookup(path: FilePath("x")!, opening: opening), session, on: 1).outcome
            #expect(outcome.cost.wideAreaRoundTrips == 0)
            guard case .found(let found) = outcome.value else { throw NFSCompoundClient.Wrong() }
            return found
        }
        func making(_ user: UInt32) -> Opening {
            .making(NewObject(.file, mode: 0o600, owner: user, group: user), by: ActingUser(user: user, group: user), write: true)
        }
        #expect(try lookup(.file(write: true)).object == nil)
        #expect(throws: FileFailure.self) { try lookup(making(7)) }
        let made = try lookup(making(0))
        #expect(made.isNew && made.handle != nil && made.directory.size == 1)
        let found = try lookup(making(0))
        #expect(!found.isNew && found.handle != nil && found.object?.inode == made.object?.inode)
        #expect(try lookup(.nothing).handle == nil)
    }
}
