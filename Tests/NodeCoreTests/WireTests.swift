import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives
import Testing

@testable import Consensus
@testable import NodeCore

/// What nodes say to each other and keep: read as it was written, and harmless when damaged.
@Suite struct WireTests {
    @Test func whatIsWrittenIsRead() throws {
        for message in MessageSamples.messages {
            let again = try Message(xdr: message.xdrBytes)
            #expect("\(again)" == "\(message)")
            #expect(again.xdrBytes == message.xdrBytes)
        }
        for command in MessageSamples.commands { #expect(try FilesCommand(xdr: command.xdrBytes) == command) }
        for result in MessageSamples.results { #expect(try FilesResult(xdr: result.xdrBytes) == result) }
    }

    private func damage(_ bytes: [UInt8], _ chance: inout SeededGenerator) -> [UInt8] {
        var bytes = bytes
        if chance.below(4) == 0 { bytes.removeLast(chance.below(bytes.count)) }
        for _ in 0..<(1 + chance.below(3)) where !bytes.isEmpty {
            bytes[chance.below(bytes.count)] = UInt8(truncatingIfNeeded: chance.next() >> UInt64(chance.below(8)))
        }
        return bytes
    }

    /// Refused, or read as something that is written the same way again.
    @Test func damagedBytesAreHarmless() throws {
        var chance = SeededGenerator(seed: 41)
        var refused = 0
        for round in 0..<4_000 {
            do throws(XDRError) {
                switch round % 3 {
                case 0:
                    let value = try Message(
                        xdr: damage(MessageSamples.messages[chance.below(MessageSamples.messages.count)].xdrBytes, &chance))
                    #expect(throws: Never.self) { try Message(xdr: value.xdrBytes) }
                case 1:
                    let value = try FilesCommand(
                        xdr: damage(MessageSamples.commands[chance.below(MessageSamples.commands.count)].xdrBytes, &chance))
                    #expect(try! FilesCommand(xdr: value.xdrBytes) == value)
                default:
                    let value = try FilesResult(
                        xdr: damage(MessageSamples.results[chance.below(MessageSamples.results.count)].xdrBytes, &chance))
                    #expect(try! FilesResult(xdr: value.xdrBytes) == value)
                }
            } catch { refused += 1 }
        }
        #expect(refused > 800)
    }

    // MARK: A file system as a machine

    private func record() -> FilesystemRecord? {
        let cluster = TestCluster([.init(name: "us", nodes: 1)], roundTrip: { _, _ in 1 }, seed: 3)
        guard cluster.settle(), let id = try? cluster.create(.nfs, "n", region: "us", on: 0) else { return nil }
        return cluster.hosts[0].state.catalog.filesystems[id]
    }

    private func machine() throws -> GroupMachine {
        var machine = GroupMachine(files: try #require(record()))
        var adopted: [ChunkReference] = []
        var index: UInt64 = 0
        let context = CommandContext(time: WallTime(nanoseconds: 5))
        for number in 1...40 {
            index += 1
            let put = NamespaceOperation.putting(
                FilePath("d/f\(number)")!, .inline([UInt8](repeating: 7, count: number)), mode: 0o644, refuseExisting: false)
            let stamp = ClientStamp(client: ClientID(high: 1, low: 1), sequence: UInt64(number), acknowledged: 0, opened: 0)
            _ = try machine.apply(
                FilesCommand(stamp: stamp, at: context.time, body: .namespace(NamespaceCommand(put, context: context))).xdrBytes,
                index: index, adopting: &adopted)
        }
        let inode = try #require(try machine.files?.namespace.tree.walk(FilePath("d/f3")!, followLast: true).inode)
        for start in [0, 10, 20] {
            index += 1
            let lock = FilesCommand.Body.lock(inode, LockRange(start: UInt64(start), length: 5), exclusive: true, MessageSamples.owner)
            _ = try machine.apply(FilesCommand(stamp: nil, at: context.time, body: lock).xdrBytes, index: index, adopting: &adopted)
        }
        return machine
    }

    private func snapshot(_ machine: GroupMachine) -> [UInt8] {
        var bytes: [UInt8] = []
        machine.encodeSnapshot { piece in bytes += piece }
        return bytes
    }

    @Test func aSnapshotIsTakenUpAsItWas() throws {
        let machine = try machine()
        let bytes = snapshot(machine)
        let again = try GroupMachine(snapshot: bytes, group: GroupID(3))
        #expect(again.digest == machine.digest)
        #expect(again.files?.locks == machine.files?.locks)
        #expect(again.files?.locks.count == 3)
        #expect(again.files?.clients == machine.files?.clients)
        #expect(snapshot(again) == bytes)
        let catalog = GroupMachine()
        #expect(try GroupMachine(snapshot: snapshot(catalog), group: .catalog).digest == catalog.digest)
    }

    @Test func aDamagedSnapshotIsRefusedOrRead() throws {
        let bytes = snapshot(try machine())
        var chance = SeededGenerator(seed: 43)
        var refused = 0
        for _ in 0..<400 {
            do { _ = try GroupMachine(snapshot: damage(bytes, &chance), group: GroupID(3)) } catch { refused += 1 }
        }
        #expect(refused > 100)
        for length in 0..<64 {
            #expect(throws: MachineSnapshotError.self) { try GroupMachine(snapshot: Array(bytes.prefix(length)), group: GroupID(3)) }
        }
    }

    /// A proposal that comes out of the log twice, as after a change of leader, changes once and is
    /// answered the same both times.
    @Test func aRepeatedProposalIsAppliedOnce() throws {
        var machine = try machine()
        var adopted: [ChunkReference] = []
        let context = CommandContext(time: WallTime(nanoseconds: 9))
        let stamp = ClientStamp(client: ClientID(high: 2, low: 2), sequence: 1, acknowledged: 0, opened: 50)
        let make = NamespaceOperation.makeDirectory(parent: .root, name: Array("once".utf8), mode: 0o755)
        let command = FilesCommand(stamp: stamp, at: context.time, body: .namespace(NamespaceCommand(make, context: context))).xdrBytes
        let first = try machine.apply(command, index: 60, adopting: &adopted)
        let digest = machine.digest
        let second = try machine.apply(command, index: 61, adopting: &adopted)
        #expect(first == second)
        #expect(machine.digest == digest)
        guard case .attributes = try FilesResult(xdr: first) else {
            Issue.record("not made: \(try FilesResult(xdr: first))")
            return
        }
        let unstamped = FilesCommand(stamp: nil, at: context.time, body: .namespace(NamespaceCommand(make, context: context))).xdrBytes
        guard case .failed(let failure) = try FilesResult(xdr: machine.apply(unstamped, index: 62, adopting: &adopted)) else { return }
        #expect(failure.code == .exists)
    }

    /// Bytes in the log that this version cannot decode change nothing and are reported to the replica.
    @Test func anUnknownCommandIsNotSkipped() throws {
        var machine = try machine()
        var adopted: [ChunkReference] = []
        let digest = machine.digest
        #expect(throws: UndecodableEntry.self) { try machine.apply([0, 0, 0, 99], index: 70, adopting: &adopted) }
        #expect(machine.digest == digest)
    }
}
