import NIOCore

/// Acknowledged writes that the node does not have yet. Adjacent writes are merged into one request. Requests in flight never overlap, so
/// their order does not matter. `FileWriter.drain` waits until none is left.
/// Gaps between writes are never filled from the cache, because another host may be writing them.
struct WriteBehind: Sendable {
    /// Bytes of one request, and requests under way.
    static let (gathered, underWayLimit) = (1 << 20, 4)

    struct Outgoing: Sendable {
        let number: UInt64
        let offset: UInt64
        let bytes: ByteBuffer
    }

    enum Next {
        /// The write was taken, or nothing is left.
        case done
        /// To be sent; then ask again.
        case send(Outgoing)
        /// Something must end first.
        case wait(Flight)
    }

    private var run: (offset: UInt64, bytes: ByteBuffer)?
    private var underWay: [UInt64: Range<UInt64>] = [:]
    private var next: UInt64 = 0
    /// Ends when one of those under way does.
    private var ending = Flight()

    var isIdle: Bool { run == nil && underWay.isEmpty }

    mutating func take(_ offset: UInt64, _ bytes: ByteBuffer) -> Next {
        // Not held by a name of its own meanwhile: its bytes would be copied at each write.
        let known = run.map { (end: $0.offset + UInt64($0.bytes.readableBytes), count: $0.bytes.readableBytes) }
        if let known, known.end == offset, known.count + bytes.readableBytes <= Self.gathered {
            run!.bytes.writeImmutableBuffer(bytes)
            return .done
        }
        guard run == nil else { return sendRun() }
        run = (offset, bytes)
        return .done
    }

    /// A request that is as long as one may be, where there is room for it now.
    mutating func full() -> Outgoing? { run?.bytes.readableBytes ?? 0 >= Self.gathered ? ready() : nil }

    /// The same, however short it is.
    mutating func ready() -> Outgoing? { if case .send(let outgoing) = sendRun() { outgoing } else { nil } }

    /// Towards nothing being left.
    mutating func settle() -> Next {
        if run != nil { return sendRun() }
        guard underWay.isEmpty else { return .wait(ending) }
        return .done
    }

    private mutating func sendRun() -> Next {
        guard let run else { return .done }
        let range = run.offset..<run.offset + UInt64(run.bytes.readableBytes)
        guard underWay.count < Self.underWayLimit, !underWay.values.contains(where: { $0.overlaps(range) }) else { return .wait(ending) }
        next += 1
        underWay[next] = range
        self.run = nil
        return .send(Outgoing(number: next, offset: run.offset, bytes: run.bytes))
    }

    /// Returns the flight that its waiters wait for.
    mutating func ended(_ outgoing: Outgoing) -> Flight {
        underWay[outgoing.number] = nil
        return exchange(&ending, with: Flight())
    }
}
