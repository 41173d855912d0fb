internal import FileAPI
package import FileService
internal import Foundation
package import NIOCore
internal import NIOPosix
internal import Primitives
internal import Synchronization

/// Reads the content of one volume from its holders, in parallel (docs/internals/data-path.md#direct-reads).
package final class DirectReadClient: ContentHolders {
    /// A holder serves the requests of one connection in order, so this is also the depth of this client's queue on its disk.
    private static let laneCount = 4
    /// The session may move to a node that gives layouts.
    private static let locatePause = TimeAmount.seconds(60)

    /// What the lanes share.
    final class Shared: Sendable {
        let table: Mutex<HolderTable>
        /// The token of the newest layout. The token of older layouts may have been revoked since.
        let token = Mutex<(number: UInt64, received: ContinuousClock.Instant)?>(nil)
        let origin: APIClient

        init(_ table: HolderTable, origin: APIClient) {
            self.table = Mutex(table)
            self.origin = origin
        }
    }

    private let shared: Shared
    private let lanes: [DirectReadLane]
    private let turn = Atomic<UInt>(0)

    init(like origin: APIClient, zone: String?) {
        let hosts = Set(((try? System.enumerateDevices()) ?? []).compactMap { $0.address?.ipAddress })
        let table = HolderTable { holder in
            if let host = (holder.https ?? holder.http).flatMap({ HostPort($0)?.host }), hosts.contains(host) { return .machine }
            return zone != nil && holder.zone == zone ? .zone : .region
        }
        let shared = Shared(table, origin: origin)
        self.shared = shared
        lanes = (0..<Self.laneCount).map { _ in DirectReadLane(on: MultiThreadedEventLoopGroup.singleton.next(), shared) }
    }

    deinit { shutdown() }

    /// Closes the connections. Reads then fail.
    package func shutdown() { for lane in lanes { lane.shutdown() } }

    package var areUsable: Bool { shared.table.withLock { $0.isUsable(at: .now()) } }

    package func nextExecutor() -> (any TaskExecutor)? {
        lanes[Int(turn.wrappingAdd(1, ordering: .relaxed).newValue % UInt(lanes.count))]
    }

    package func didFailToLocate() { shared.table.withLock { $0.suspend(until: .now() + Self.locatePause) } }

    package func read(_ range: Range<UInt64>, of file: LocatedFile) async throws(DirectReadFailure) -> ByteBuffer {
        precondition(file.layout.clamp(range) == range && range.count <= DirectRead.contentLimit, "the layout does not cover \(range)")
        let isCurrent = shared.token.withLock { token in
            if token.map({ $0.received < file.received }) ?? true { token = (file.permit.token, file.received) }
            return token?.number == file.permit.token
        }
        guard isCurrent else { throw .refused }
        func cost(_ lane: DirectReadLane) -> (Int, Int) { (lane.loop.inEventLoop ? 0 : 1, lane.bytesInFlight) }
        return try await lanes.min { cost($0) < cost($1) }!.read(range, of: file).get()
    }
}

extension APIClient {
    /// False if `ATOLL_DIRECT_READS` is 0. The client then keeps a volume's traffic on the address that it was given, such as a tunnel's.
    static var mayBypassEndpoint: Bool { ProcessInfo.processInfo.environment["ATOLL_DIRECT_READS"] != "0" }

    /// A reader for one volume, with this client's CAs and choice of HTTP or HTTPS. Nil unless `mayBypassEndpoint`.
    package func directReadClient() -> DirectReadClient? {
        Self.mayBypassEndpoint ? DirectReadClient(like: self, zone: ProcessInfo.processInfo.environment["ATOLL_ZONE"]) : nil
    }
}
