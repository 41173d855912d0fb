internal import Glibc
internal import NIOCore
internal import NIOPosix
internal import Primitives
internal import Synchronization

/// Turns host names into addresses for datagrams, without ever making an event loop wait: numbers are
/// parsed on the spot, names are looked up on a thread for blocking work and remembered for a while.
/// Meanwhile, and when the look-up fails, there is no address, which gossip takes as a lost packet.
final class HostResolver: Sendable {
    static let limit = 4_096
    static let lifetime: Duration = .seconds(30)

    private struct Entry {
        var address: SocketAddress?
        var until: Instant
    }
    private struct Key: Hashable {
        var host: String
        var port: Int
    }
    private let entries = Mutex<[Key: Entry]>([:])
    private let pool: NIOThreadPool

    init(pool: NIOThreadPool = .singleton) { self.pool = pool }

    /// `needsIPv4` is for a socket that cannot send to a name's IPv6 address.
    func address(host: String, port: Int, needsIPv4: Bool = false) -> SocketAddress? {
        let key = Key(host: host, port: port)
        let now = Instant.now
        let (known, isFresh) = entries.withLock { entries in
            let entry = entries[key]
            return (entry?.address, entry.map { $0.until > now } ?? false)
        }
        if isFresh { return known }
        if let address = try? SocketAddress(ipAddress: host, port: port) {
            remember(key, address, until: .distantFuture)
            return address
        }
        // Marks the look-up as begun, so that there is one of it at a time; the old answer serves on.
        remember(key, known, until: now + Self.lifetime)
        pool.submit { [self] state in
            guard case .active = state, let address = Self.lookUp(key, needsIPv4: needsIPv4) else { return }
            remember(key, address, until: .now + Self.lifetime)
        }
        return known
    }

    private static func lookUp(_ key: Key, needsIPv4: Bool) -> SocketAddress? {
        guard needsIPv4 else { return try? SocketAddress.makeAddressResolvingHost(key.host, port: key.port) }
        var hints = addrinfo()
        hints.ai_family = AF_INET
        var found: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(key.host, String(key.port), &hints, &found) == 0, let found else { return nil }
        defer { freeaddrinfo(found) }
        return SocketAddress(UnsafeRawPointer(found.pointee.ai_addr).load(as: sockaddr_in.self), host: key.host)
    }

    private func remember(_ key: Key, _ address: SocketAddress?, until: Instant) {
        entries.withLock { entries in
            if entries.count >= Self.limit, entries[key] == nil { entries.removeAll(keepingCapacity: true) }
            entries[key] = Entry(address: address, until: until)
        }
    }
}
