import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// Changes of names by the rights of a front end's user, with what they lead to: one way to the leader.
@Suite struct CheckedChangeTests {
    @Test func oneWayToTheLeader() throws {
        let cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 12)
        try #require(cluster.settle())
        let filesystem = try cluster.create(.nfs, "f", region: "us", on: 0)
        let root = try cluster.open(filesystem, on: 0)
        func make(_ name: String, _ mode: UInt32, group: UInt32) throws -> InodeID {
            let path = FilePath(name)!
            _ = try cluster.perform(.makeDirectory(path: path, mode: mode, parents: false), root, on: 0)
            let changes = AttributeChanges(mode: mode, group: group)
            let value = try cluster.perform(.setAttributes(path: path, changes: changes), root, on: 0).outcome.value
            guard case .attributes(let made) = value else {
                throw FileFailure(.ioError, operation: "make", object: name, cause: "\(value)")
            }
            return made.inode
        }
        let (open, shared, closed) = (
            try make("open", 0o777, group: 0), try make("shared", 0o770, group: 9), try make("closed", 0o755, group: 0)
        )

        // A server of another region, and its user 7.
        var options = SessionOptions(userID: 7, groupID: 7, attributeCache: .zero)
        options.asksOnce = true
        let far = try cluster.open(filesystem, on: 1, options: options)
        func place(_ name: String, _ directory: InodeID) -> FilePath { FilePath(base: directory, components: [Array(name.utf8)]) }
        func change(_ operation: FileOperation, groups: [UInt32] = [], telling: [FilePath]) throws -> [FileAttributes] {
            let outcome = try cluster.perform(
                .checked(operation, by: ActingUser(user: 7, group: 7, groups: groups), telling: telling), far, on: 1
            ).outcome
            #expect(outcome.cost.wideAreaRoundTrips == 1, "\(operation.name)")
            guard case .checked(_, let told) = outcome.value else {
                throw FileFailure(.ioError, operation: operation.name, object: "", cause: "\(outcome.value)")
            }
            return told
        }
        func makes(_ name: String, in directory: InodeID, groups: [UInt32] = []) -> FileFailure.Code? {
            let operation = FileOperation.makeDirectory(path: place(name, directory), mode: 0o700, parents: false)
            let telling = [place(name, directory), FilePath(base: directory, components: [])]
            do {
                let told = try change(operation, groups: groups, telling: telling)
                #expect(told.map(\.owner) == [7, 0] && told.map(\.inode)[1] == directory)
                return nil
            } catch { return (error as? FileFailure)?.code }
        }
        #expect(makes("d", in: open) == nil && makes("d", in: open) == .exists)
        #expect(makes("d", in: closed) == .permissionDenied)
        #expect(makes("d", in: shared) == .permissionDenied && makes("d", in: shared, groups: [9]) == nil)

        let moved = try change(
            .rename(from: place("d", open), to: place("e", open), noReplace: false), telling: [place("e", open), place("d", open)])
        // What is not there is not told; the change was made all the same.
        #expect(moved.count == 1 && moved.first?.owner == 7)
        #expect(try change(.remove(path: place("e", open), recursive: false), telling: [FilePath(base: open, components: [])]).count == 1)
        let opened = try change(
            .open(path: place("f", open), mode: .create(mode: 0o600, exclusive: true, truncate: false)),
            telling: [FilePath(base: open, components: [])])
        #expect(opened.map(\.size) == [1])
        #expect(throws: FileFailure.self) {
            try change(.remove(path: place("open", .root), recursive: false), telling: [])
        }
    }
}
