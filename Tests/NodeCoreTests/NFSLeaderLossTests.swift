import Primitives
import Testing

/// A file system's leader is lost behind a node's NFS server, under virtual time, while a client writes, commits and reads. It behaves as a
/// kernel's: it keeps what it has written until that is said to be durable, sends it again where the verifier has changed or it is told to come
/// again (NFS4ERR_DELAY), and takes any other error for its program's.
@Suite struct NFSLeaderLossTests {
    private static let delay: UInt32 = 10_008
    private static let denied: UInt32 = 10_010
    private static let block = 4_096

    /// What a client has of a file: eight blocks.
    private struct Pages {
        var dirty = Set(0..<8)
        /// Written, and under which verifier.
        var unstable: [Int: [UInt8]] = [:]
        var isDurable: Bool { dirty.isEmpty && unstable.isEmpty }

        mutating func written(_ block: Int, _ results: NFSCompoundClient.Results) {
            guard results.status == 0 else { return }
            dirty.remove(block)
            unstable[block] = results.isDurable ? nil : results.verifier
        }

        /// What was written when the COMMIT was sent.
        mutating func committed(_ blocks: [Int: [UInt8]], _ results: NFSCompoundClient.Results) {
            guard results.status == 0 else { return }
            for (block, verifier) in blocks where unstable[block] == verifier {
                unstable[block] = nil
                if verifier != results.verifier { dirty.insert(block) }
            }
        }
    }

    private static func content(_ block: Int) -> [UInt8] { [UInt8](repeating: UInt8(block + 1), count: Self.block) }

    /// `after`: microseconds from the moment when a COMMIT, WRITEs of both kinds and a READ are sent at once.
    @Test(arguments: [0, 400, 800, 1_200, 1_600, 2_000, 2_500, 3_000, 4_000, 6_000, 9_000])
    func losesNothingThatWasAcknowledged(after: Int) throws {
        let cluster = TestCluster([.init(name: "us", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 5)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "s", region: "us", on: 0)
        try #require(cluster.run(for: .seconds(30)) { cluster.leader(of: id) != nil })
        let leader = try #require(cluster.leader(of: id))
        let trip = cluster.roundTrip(0, 1)
        let client = try NFSCompoundClient(cluster, id, on: (leader + 1) % 3, distance: trip, user: 0, name: "a")
        let other = try NFSCompoundClient(cluster, id, on: (leader + 2) % 3, distance: trip, user: 0, name: "b")

        let root = try client.root().handle
        var file = try client.open("f", of: root, writes: true, creates: true)
        // The same owner reads too, which its one stateid says from then on.
        file.state = try client.open(nil, of: file.handle).state
        let lock = try client.lock(file)
        #expect(file.status == 0 && lock.status == 0)

        var pages = Pages()
        func write(_ block: Int, isStable: Bool) -> NFSCompoundClient.Sent {
            let offset = UInt64(block * Self.block)
            return client.begin(
                NFSCompoundClient.write(Self.content(block), to: file, at: offset, isStable: isStable), slot: block % 4 + 1)
        }
        func expectNoError(_ results: NFSCompoundClient.Results, _ what: String) {
            #expect([0, Self.delay].contains(results.status), "\(what) ended with \(results.status)")
        }
        for block in 0..<4 { pages.written(block, try client.finish(write(block, isStable: false))) }
        #expect(pages.unstable.count == 4)

        let unstable = pages.unstable
        let commit = client.begin(NFSCompoundClient.commit(file))
        let writes = (4..<8).map { ($0, write($0, isStable: $0 % 2 == 0)) }
        let read = client.begin(NFSCompoundClient.read(UInt32(Self.block), of: file), slot: 5)
        client.run(for: .microseconds(after))
        cluster.fail(leader)
        let committed = try client.finish(commit)
        expectNoError(committed, "COMMIT")
        for (block, sent) in writes {
            let results = try client.finish(sent)
            expectNoError(results, "WRITE")
            pages.written(block, results)
        }
        expectNoError(try client.finish(read), "READ")
        pages.committed(unstable, committed)

        for _ in 0..<100 where !pages.isDurable {
            for block in pages.dirty.sorted() {
                let results = try client.finish(write(block, isStable: false))
                expectNoError(results, "WRITE again")
                pages.written(block, results)
            }
            let unstable = pages.unstable
            let committed = try client.finish(client.begin(NFSCompoundClient.commit(file)))
            expectNoError(committed, "COMMIT again")
            pages.committed(unstable, committed)
            client.run(for: .milliseconds(100))
        }
        #expect(pages.isDurable, "\(pages)")

        // Through another node, which the client's lock still holds off.
        let same = try other.open("f", of: try other.root().handle, writes: true, creates: true)
        #expect(try other.lock(same).status == Self.denied)
        let reading = try other.open(nil, of: same.handle)
        let found = try other.read(UInt32(8 * Self.block), of: reading).data
        let isWhole = found == (0..<8).flatMap(Self.content)
        let blocks = stride(from: 0, to: found.count, by: Self.block).map { found[$0] }
        #expect(isWhole, "what was said to be durable is not in the file: its blocks begin with \(blocks)")
    }
}
