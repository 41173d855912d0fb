import FileAPI
import NodeCore
import Primitives
import Testing

/// Two sessions in different regions take the same name away. If the later commit is conditional, it fails.
@Suite struct ConditionalRemovalTests {
    enum Change: CaseIterable {
        case remove, rename, removeDirectory

        fileprivate var operation: FileOperation {
            switch self {
            case .remove: .remove(path: FilePath("queue/job")!, recursive: false)
            case .rename: .rename(from: FilePath("queue/job")!, to: FilePath("taken")!, noReplace: false)
            case .removeDirectory: .remove(path: FilePath("queue")!, recursive: true)
            }
        }
    }

    /// Returns the failure of the later commit.
    private func race(_ first: FileOperation, _ second: FileOperation, isConditional: Bool = true, hasLink: Bool = false)
        throws -> FileFailure.Code?
    {
        let cluster = TestCluster(ClusterTests.world, roundTrip: ClusterTests.roundTrip, seed: 4)
        try #require(cluster.settle())
        let volume = try cluster.create(.volume, "v", region: "us", on: 0)
        let earlier = try cluster.open(volume, on: 0)
        for name in ["queue/job", "queue/other"] { try cluster.put([1], as: name, earlier, on: 0) }
        if hasLink { _ = try cluster.perform(.link(existing: FilePath("queue/job")!, new: FilePath("link")!), earlier, on: 0) }
        _ = try cluster.perform(.commit(CommitOptions(wait: .all)), earlier, on: 0)
        let later = try cluster.open(volume, on: 1)
        _ = try cluster.perform(first, earlier, on: 0)
        _ = try cluster.perform(second, later, on: 1)
        _ = try cluster.perform(.commit(CommitOptions(ifUnchanged: true)), earlier, on: 0)
        do { _ = try cluster.perform(.commit(CommitOptions(ifUnchanged: isConditional)), later, on: 1) } catch let failure as FileFailure {
            #expect(cluster.hosts[0].state.version(of: volume) == VersionID(2))
            return failure.code
        }
        return nil
    }

    @Test(arguments: Change.allCases, Change.allCases) func onlyOneWins(first: Change, second: Change) throws {
        for hasLink in [false, true] { #expect(try race(first.operation, second.operation, hasLink: hasLink) == .conflict) }
    }

    @Test func anUnconditionalRemovalSucceeds() throws {
        #expect(try race(Change.remove.operation, Change.remove.operation, isConditional: false) == nil)
    }

    @Test func removalsOfDifferentFilesSucceed() throws {
        #expect(try race(Change.remove.operation, .remove(path: FilePath("queue/other")!, recursive: false)) == nil)
    }
}
