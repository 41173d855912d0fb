import Consensus
import NodeCore
import Primitives
import ReplicaStorage
import Storage
import StorageSimulation
import Testing

/// A snapshot whose file is there and of which the log was not told: the node ended in between.
@Suite struct UnrecordedSnapshotTests {
    /// Found by `atoll simulate swarm --seed 193`: the newer file was taken up, the log lacked the entries before its end, refused
    /// what followed, and the node could never run again.
    @Test func aNodeStartsFromTheSnapshotThatItsLogNames() throws {
        let group = GroupID.catalog
        let disk = SimulatedFileSystem(seed: 1)
        let store = try ReplicaSnapshots("/data/snapshots", system: disk)
        var recovered = RecoveredGroup(group: group)
        for index in [16, 24] as [UInt64] {
            let metadata = SnapshotMetadata(index: index, term: 1, configuration: .empty)
            // The log hears of the first alone.
            let isRecorded = try store.save(group, metadata, GroupMachine()) { () throws(StorageError) in index == 16 } != nil
            #expect(isRecorded == (index == 16))
            if isRecorded { (recovered.snapshot, recovered.compactedIndex, recovered.compactedTerm) = (metadata.xdrBytes, index, 1) }
        }
        let restored = try ReplicaStorage.restore([recovered], store)
        #expect(restored.groups.first?.1.snapshot?.index == 16)
        #expect(try store.files.list(group).map(\.index) == [16, 24])
    }
}
