import Catalog
import Consensus
import FileAPI
import Membership
import NodeCore
import Primitives

/// Bytes that nodes send each other, or find on their disks, or that clients stream to them, whatever they are: the first says as what the
/// others are read. They are refused, or read as something that is written and read the same way again; else the process ends. Fuzzers call it
/// (Tests/Fuzzing), and tests with what these have found.
enum FuzzedBytes {
    /// Whether the bytes could be read.
    @discardableResult
    static func run(_ bytes: [UInt8]) -> Bool {
        let rest = Array(bytes.dropFirst())
        return switch bytes.first {
        case 0: reads(rest, as: Message.self)
        case 1: reads(rest, as: SWIMPacket.self)
        case 2: reads(rest, as: SyncPayload.self)
        case 3: reads(rest, as: FilesCommand.self)
        case 4: reads(rest, as: FilesResult.self)
        case 5: reads(rest, as: CatalogCommand.self)
        case 6: reads(rest, as: CatalogResult.self)
        case 7: reads(rest, as: RaftEntry.self)
        case 8: reads(rest, as: HardState.self)
        case 9: reads(rest, as: SnapshotMetadata.self)
        case 10: readsSnapshot(rest)
        case 11: reads(rest, as: StreamedRequest.self)
        case 12: reads(rest, as: StreamedAnswer.self)
        default: false
        }
    }

    /// What can be read, of most kinds.
    static var samples: [[UInt8]] {
        var samples: [[UInt8]] = []
        func add(_ kind: UInt8, _ values: [some XDRCodable]) { samples += values.map { [kind] + $0.xdrBytes } }
        add(0, MessageSamples.messages)
        add(3, MessageSamples.commands)
        add(4, MessageSamples.results)
        add(11, MessageSamples.streamed)
        add(12, MessageSamples.answers)
        return samples + MessageSamples.snapshots.map { [10] + $0 }
    }

    private static func reads<Value: XDRCodable>(_ bytes: [UInt8], as _: Value.Type) -> Bool {
        guard let value = try? Value(xdr: bytes) else { return false }
        let written = value.xdrBytes
        guard let again = try? Value(xdr: written) else { preconditionFailure("\(Value.self) does not read what it has written") }
        precondition(again.xdrBytes == written, "\(Value.self) writes what it has read in another way")
        return true
    }

    private static func readsSnapshot(_ bytes: [UInt8]) -> Bool {
        guard let machine = try? GroupMachine(snapshot: bytes, group: GroupID(3)) else { return false }
        var written: [UInt8] = []
        machine.encodeSnapshot { written += $0 }
        guard let again = try? GroupMachine(snapshot: written, group: GroupID(3)) else {
            preconditionFailure("a machine does not read the snapshot that it has written")
        }
        precondition(again.digest == machine.digest, "a machine's snapshot is of another one")
        return true
    }
}
