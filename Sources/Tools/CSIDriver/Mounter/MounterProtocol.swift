import Foundation
import NIOCore
import NIOPosix

// A connection from the driver to the mounter carries one line of JSON each way. A mounter outlives upgrades of the driver, and stores
// `MountOrder` on disk, so these types may only gain optional fields.

struct PodReference: Codable, Sendable, CustomStringConvertible {
    let namespace: String
    let name: String
    let uid: String

    var description: String { "pod \(namespace)/\(name)" }
}

/// An event that the driver shall record.
struct PodNotice: Codable, Sendable {
    let pod: PodReference
    let reason: String
    let message: String
    var isWarning = true
}

/// Everything but the token that is needed to mount a volume, and to mount it again.
struct MountOrder: Codable, Sendable {
    let target: String
    /// Equal for repetitions of one NodePublishVolume call.
    let identity: [String: String]
    /// `volume/NAME`, for messages.
    let label: String
    let endpoint: String
    /// The source and the options of `atoll mount`.
    let arguments: [String]
    let pod: PodReference?
    /// Whether the mount is exclusive and takes the volume over when it first starts. `arguments` then have neither option.
    var isExclusive: Bool?

    var needsCache: Bool { arguments.contains("--passthrough") || arguments.contains("--warm") }
}

struct MounterRequest: Codable, Sendable {
    enum Action: Codable, Sendable {
        /// Succeeds if the target is published already, whose mount then gets `token`. Fails with `notFound` if it is unknown.
        case confirm(target: String, identity: [String: String], token: String)
        case publish(order: MountOrder, token: String)
        case unpublish(target: String)
        case statistics(target: String)
        /// Takes the notices that have arisen since the last such request.
        case notices
    }

    /// A pod that is about to mount a volume for writing.
    struct Writer: Codable, Sendable {
        /// `volume/ID`.
        let source: String
        let namespace: String?
        let token: String
        /// The targets whose unpublish call has failed. The mounter may not have received it.
        let endedTargets: [String]
    }

    let action: Action
    /// The driver's CA file. It comes with every request, so that mounts follow a change of CA.
    let authorities: String?
    /// If set, the mounter first makes the last commits of that volume's ended pods.
    var writer: Writer?
}

struct MounterReply: Codable, Sendable {
    struct Usage: Codable, Sendable {
        let available: UInt64
        let total: UInt64
        let used: UInt64
    }

    var error: RPCError?
    /// Set if `error` means that this pod's changes are not committed.
    var pod: PodReference?
    var bytes: Usage?
    var inodes: Usage?
    /// Why the volume's condition is abnormal.
    var problem: String?
    var notices: [PodNotice]?
}

enum MounterSocket {
    private typealias Connection = NIOAsyncChannel<ByteBuffer, ByteBuffer>

    private static let lineLimit = 4 << 20
    /// Longer than any action takes.
    private static let lifetime = TimeAmount.seconds(600)

    static func listen(at path: String, _ handler: @escaping @Sendable (MounterRequest) async -> MounterReply) async throws -> any Channel {
        try await UnixSocket.listen(at: path) { channel in
            let connection = try wrap(channel)
            Task {
                try await connection.executeThenClose { inbound, _ in
                    try await write(await handler(try await read(MounterRequest.self, from: inbound)), to: channel)
                }
            }
        }
    }

    static func send(_ request: MounterRequest, to path: String) async throws -> MounterReply {
        do {
            let connection = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup).connect(unixDomainSocketPath: path) {
                channel in channel.eventLoop.makeCompletedFuture { try wrap(channel) }
            }
            return try await connection.executeThenClose { inbound, _ in
                try await write(request, to: connection.channel)
                return try await read(MounterReply.self, from: inbound)
            }
        } catch {
            throw RPCError(.unavailable, "the Atoll mounter on this machine does not respond; check that its pod is running")
        }
    }

    private static func wrap(_ channel: any Channel) throws -> Connection {
        let timeout = channel.eventLoop.scheduleTask(in: lifetime) { channel.close(promise: nil) }
        channel.closeFuture.whenComplete { _ in timeout.cancel() }
        return try Connection(wrappingChannelSynchronously: channel)
    }

    private static func write(_ value: some Encodable, to channel: any Channel) async throws {
        try await channel.writeAndFlush(ByteBuffer(bytes: try JSONEncoder().encode(value) + [UInt8(ascii: "\n")]))
    }

    private static func read<Value: Decodable>(_ type: Value.Type, from inbound: NIOAsyncChannelInboundStream<ByteBuffer>) async throws
        -> Value
    {
        var line = Data()
        for try await part in inbound {
            line.append(contentsOf: part.readableBytesView)
            if line.last == UInt8(ascii: "\n") || line.count > lineLimit { break }
        }
        return try JSONDecoder().decode(type, from: line)
    }
}
