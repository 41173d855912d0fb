import FileAPI
import FileServer
import Primitives
import Testing

@testable import NodeCore

/// What a leader says at once is what the same operation comes to on its whole way, and nothing where that might be something else.
@Suite struct LocalAnswerTests {
    private func place(_ name: String) -> FilePath { FilePath(base: .root, components: [Array(name.utf8)]) }

    @Test func aLeaderAnswersAtOnce() throws {
        let cluster = TestCluster([.init(name: "us", nodes: 3)], roundTrip: { _, _ in 1 }, seed: 5)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "s", region: "us", on: 0)
        try #require(cluster.run(for: .seconds(30)) { cluster.leader(of: id) != nil })
        let leader = try #require(cluster.leader(of: id))
        var options = SessionOptions(attributeCache: .zero)
        options.asksOnce = true
        let session = try cluster.open(id, on: leader, options: options)
        func atOnce(_ operation: FileOperation, in session: SessionID, on node: Int, after: Duration = .zero) -> LocalAnswer? {
            cluster.hosts[node].state.localAnswer(operation, in: session, now: cluster.now + after)
        }
        func atOnce(_ operation: FileOperation) -> LocalAnswer? { atOnce(operation, in: session, on: leader) }
        let root = FileOperation.stat(path: .root, followLinks: false)
        try #require(cluster.run(for: .seconds(30)) { atOnce(root) != nil })

        for (name, length) in [("small", 100), ("long", 100_000)] {
            let create = FileOperation.open(path: place(name), mode: .create(mode: 0o644, exclusive: true, truncate: false))
            guard case .opened(let handle, _) = try cluster.perform(create, session, on: leader).outcome.value else {
                Issue.record("\(name) was not opened")
                continue
            }
            let text = (0..<length).map { UInt8(truncatingIfNeeded: $0) }
            _ = try cluster.perform(.write(handle: handle, offset: 0), session, on: leader, bytes: text)
            let read = FileOperation.read(handle: handle, offset: 10, length: 200)
            // What was written is not in the tree yet.
            #expect(atOnce(read) == nil)
            _ = try cluster.perform(.sync(handle: handle), session, on: leader)
            let whole = try cluster.perform(read, session, on: leader)
            switch atOnce(read) {
            case .content(.inline(let bytes, let end), offset: 10)?:
                #expect(length == 100 && bytes == whole.data && whole.outcome.value == .data(length: 90, endOfFile: end))
            case .content(.extents(let extents, under: _, length: 200, endOfFile: false), offset: 10)?:
                #expect(length == 100_000 && !extents.isEmpty && whole.outcome.value == .data(length: 200, endOfFile: false))
            case let other: Issue.record("\(name): \(String(describing: other))")
            }
            #expect(atOnce(.read(handle: handle, offset: 1 << 20, length: 5)) == .content(.nothing(endOfFile: true), offset: 1 << 20))
            // A read of no bytes reports the end of the file only at the end.
            for offset in [0, 5, length] {
                let empty = try cluster.perform(.read(handle: handle, offset: UInt64(offset), length: 0), session, on: leader)
                #expect(empty.outcome.value == .data(length: 0, endOfFile: offset == length))
            }
        }

        let asked: [FileOperation] = [
            root, .lookup(path: place("small"), opening: .nothing), .lookup(path: place("none"), opening: .nothing),
        ]
        for operation in asked {
            let value = try cluster.perform(operation, session, on: leader).outcome.value
            #expect(atOnce(operation) == .value(value))
            // Its lease is over by then.
            #expect(atOnce(operation, in: session, on: leader, after: .seconds(60)) == nil)
        }
        // What fails, changes something or opens a file goes its whole way.
        #expect(atOnce(.stat(path: FilePath(base: InodeID(999), components: []), followLinks: false)) == nil)
        #expect(atOnce(.remove(path: place("small"), recursive: false)) == nil)
        #expect(atOnce(.lookup(path: place("small"), opening: .file(write: false))) == nil)

        // A session that believes what it was told before, and a node that does not lead.
        let other = try cluster.open(id, on: leader)
        #expect(atOnce(root, in: other, on: leader) == nil)
        let follower = (leader + 1) % 3
        let far = try cluster.open(id, on: follower, options: options)
        #expect(atOnce(root, in: far, on: follower) == nil)
    }
}
