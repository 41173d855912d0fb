import Catalog
import FileAPI
import Primitives
import Testing

@testable import Consensus
@testable import NodeCore

@Suite struct CloneImageRequestTests {
    /// A clone was attempted twice, and the leader has only the image of the first attempt. Each entry arrives in its own append.
    @Test(arguments: [false, true])
    func aFollowerRequestsEveryImageThatItsLeaderNames(isReversed: Bool) throws {
        let cluster = TestCluster([.init(name: "us", nodes: 3)], roundTrip: ClusterTests.roundTrip, seed: 1)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "copy", region: "us", on: 0)
        cluster.run(for: .seconds(10))
        let group = try #require(cluster.catalog.filesystems[id]).group
        let digests = [SHA256.hash([1]), SHA256.hash([2])]
        let items = digests.enumerated().map { number, digest in
            let name = CloneImageName(digest: digest, request: 1, files: 1)
            let payload = FilesCommand(stamp: nil, at: WallTime(nanoseconds: 0), body: .adoptImage(name)).xdrBytes
            let entry = RaftEntry(index: UInt64(10 + number), term: 1, kind: .command, payload: payload)
            let append = RaftMessage.Append(
                term: 1, previousIndex: entry.index - 1, previousTerm: 1, commit: 0, stamp: 0, lease: 0, entries: [entry])
            return RaftBatch.Item(group: group, message: .append(append))
        }
        var requested: [Digest] = []
        cluster.stalls = { _, message in
            if case .call(_, .image(_, let digest)) = message { requested.append(digest) }
            return false
        }
        let batch = RaftBatch(items: isReversed ? Array(items.reversed()) : items)
        for _ in 0..<2 { cluster.handle(.message(from: cluster.hosts[0].id, .raft(batch), attachment: nil), on: 1) }
        cluster.run(for: .milliseconds(100))
        #expect(requested.sorted() == digests.sorted())
    }
}
