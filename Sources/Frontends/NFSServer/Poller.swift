import Glibc
import NFSProtocol
import NIOCore
import NIOPosix
import Primitives
import Synchronization

/// Keeps an event loop from sleeping while `PollPolicy` says so. A loop of NIO's looks at its sockets only when it has no task left, so that a
/// task which comes again and again would shut them out: a byte goes round through a pipe instead, which the loop finds beside them.
final class Poller: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    // Everything but `spent` is touched on the loop only.
    private var policy: PollPolicy
    private var context: ChannelHandlerContext?
    private let byte = ByteBuffer(bytes: [0])
    /// Since when the byte goes round.
    private var began: Instant?
    private let spent = Atomic<Int64>(0)

    init(window: Duration) { policy = PollPolicy(window: window) }

    /// In all, with what the loop has done meanwhile.
    var time: Duration { .nanoseconds(spent.load(ordering: .relaxed)) }

    /// Until then, and where this fails, the loop sleeps whenever it can.
    func start(on loop: any EventLoop) async throws {
        // Sockets, for Glibc's module has no pipe that is closed by exec from the start.
        var ends: [Int32] = [-1, -1]
        guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0 else {
            throw IOError(errnoCode: errno, reason: "socketpair")
        }
        _ = try await NIOPipeBootstrap(group: loop)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 16))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(self) }
            }
            .takingOwnershipOfDescriptors(input: ends[0], output: ends[1]).get()
    }

    func stop() { context?.close(promise: nil) }

    func requested(bytes: Int) { policy.requested(bytes: bytes, at: NFSLoop.now) }
    func replied(bytes: Int) { policy.replied(bytes: bytes, at: NFSLoop.now) }

    /// The server has done what it can for now.
    func idle() {
        guard began == nil, let context else { return }
        let now = NFSLoop.now
        guard policy.polls(at: now) else { return }
        began = now
        context.writeAndFlush(wrapOutboundOut(byte), promise: nil)
    }

    func channelActive(context: ChannelHandlerContext) { self.context = context }
    func channelInactive(context: ChannelHandlerContext) { self.context = nil }
    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let start = NFSLoop.now
        if policy.polls(at: start) { sched_yield() }
        let now = NFSLoop.now
        policy.yielded(from: start, to: now)
        if let began { spent.wrappingAdd(now.nanoseconds - began.nanoseconds, ordering: .relaxed) }
        began = nil
        idle()
    }
}
