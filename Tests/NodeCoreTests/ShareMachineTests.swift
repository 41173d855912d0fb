import Catalog
import FileAPI
import FileServer
import Namespace
import Primitives
import Testing

@testable import NodeCore

/// Share reservations, and what a client of 4.0 forfeits, as entries of a file system's log.
@Suite struct ShareMachineTests {
    private struct Log {
        struct Wrong: Error {}
        var machine: GroupMachine
        private var index: UInt64 = 0
        private(set) var file = InodeID(0)

        init() throws {
            let cluster = TestCluster([.init(name: "us", nodes: 1)], roundTrip: { _, _ in 1 }, seed: 3)
            try #require(cluster.settle())
            let id = try cluster.create(.nfs, "n", region: "us", on: 0)
            machine = GroupMachine(files: try #require(cluster.hosts[0].state.catalog.filesystems[id]))
            let making = NamespaceCommand(
                .creating([97], in: .root, mode: 0o644, exclusive: true), context: CommandContext(time: WallTime(nanoseconds: 0)))
            guard case .attributes(let made) = try apply(.namespace(making)) else { throw Wrong() }
            file = made.inode
        }

        private mutating func apply(_ body: FilesCommand.Body) throws -> FilesResult {
            var adopted: [ChunkReference] = []
            index += 1
            let command = FilesCommand(stamp: nil, at: WallTime(nanoseconds: 10_000_000_000), body: body)
            return try FilesResult(xdr: machine.apply(command.xdrBytes, index: index, adopting: &adopted))
        }

        /// How it fails.
        mutating func ask(_ request: NFSClientRequest, of node: UInt64) throws -> FileFailure? {
            if case .failed(let failure) = try apply(.client(NodeID(node), request)) { failure } else { nil }
        }

        mutating func register(_ name: UInt8, of node: UInt64, start: UInt64 = 1, denies: Bool = false) throws -> UInt64 {
            var identity = NFSClientIdentity(
                owner: [name], verifier: 1, flavor: 1, user: 0, minor: 0, address: "", clientID: start << 32 | UInt64(name),
                mayReclaim: true)
            identity.denies = denies
            guard case .registered(let made) = try apply(.client(NodeID(node), .register(identity))) else { throw Wrong() }
            return made.number
        }

        func reserving(_ client: UInt64, access: UInt32, deny: UInt32 = 0, reclaim: Bool = false) -> NFSClientRequest {
            .share(.reserve(client: client, ShareReservation(inode: file, number: index, access: access, deny: deny), reclaim: reclaim))
        }

        /// The format that it had.
        mutating func passThroughSnapshot() throws -> UInt8 {
            var bytes: [UInt8] = []
            machine.encodeSnapshot { bytes += $0 }
            machine = try GroupMachine(snapshot: bytes, group: GroupID(3))
            return bytes[7]
        }
    }

    @Test func aDenialOutlivesASnapshotAndEndsWithItsClient() throws {
        var log = try Log()
        let (denier, other) = (try log.register(1, of: 1, denies: true), try log.register(2, of: 2))
        #expect(try log.passThroughSnapshot() == 4)
        #expect(try log.ask(.share(.tell(client: other, [])), of: 2) == nil)
        #expect(try log.ask(log.reserving(denier, access: 1, deny: 2), of: 1) == nil)
        #expect(try log.passThroughSnapshot() == 5)
        #expect(try log.ask(log.reserving(other, access: 2), of: 2)?.code == .wouldBlock)
        #expect(try log.ask(.delegate(log.file, NFSDelegationName(client: other, number: 1), writes: false), of: 2)?.code == .busy)
        #expect(try log.ask(.share(.stopTelling(client: other)), of: 2)?.code == .busy)
        #expect(try log.ask(.end(denier), of: 1) == nil)
        #expect(try log.ask(log.reserving(other, access: 2), of: 2) == nil)
        #expect(try log.ask(.share(.stopTelling(client: other)), of: 2) == nil)
        #expect(try log.passThroughSnapshot() == 4, "older programs read it again")
    }

    @Test func aClientReclaimsItsDenialAtAnotherNode() throws {
        var log = try Log()
        let before = try log.register(1, of: 1, denies: true)
        #expect(try log.ask(log.reserving(before, access: 3, deny: 3), of: 1) == nil)
        let (moved, other) = (try log.register(1, of: 2, start: 2, denies: true), try log.register(2, of: 2, start: 2))
        #expect(try log.ask(log.reserving(other, access: 1, reclaim: true), of: 2)?.code == .wouldBlock)
        #expect(try log.ask(log.reserving(moved, access: 3, deny: 3), of: 2)?.code == .wouldBlock)
        #expect(try log.ask(log.reserving(moved, access: 3, deny: 3, reclaim: true), of: 2) == nil)
    }

    @Test func aDelegationIsWantedBackUntilItIsForfeited() throws {
        var log = try Log()
        let (holder, denier) = (try log.register(1, of: 1), try log.register(2, of: 2, denies: true))
        #expect(try log.ask(.delegate(log.file, NFSDelegationName(client: holder, number: 1), writes: false), of: 1) == nil)
        let again = try log.register(1, of: 1, start: 2)
        #expect(try log.ask(log.reserving(denier, access: 1, deny: 1), of: 2)?.has(.recall) == true)
        #expect(try log.ask(.forfeit(again), of: 1) == nil)
        #expect(try log.ask(log.reserving(denier, access: 1, deny: 1), of: 2) == nil)
    }
}
