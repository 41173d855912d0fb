import Console
import Foundation
import PacketRouter

/// Ports of loopback that nobody uses. They are taken below the range from which the kernel takes
/// the ports of outgoing connections, so that they are still free at the next start.
package enum FreePorts {
    private static let range = 20_000..<32_000
    /// They are given away by blocks that are free as a whole: where a node of a cluster is down, the others keep its ports for it.
    private static let block = 48

    /// As many distinct ports, each free for TCP and for UDP.
    package static func take(_ count: Int) throws -> [Int] {
        let blocks = range.count / block
        var ports: [Int] = []
        let first = Int(getpid())
        for place in first..<first + blocks where ports.count < count {
            let start = range.lowerBound + place % blocks * block
            let found = start..<start + block
            if found.allSatisfy({ isFree($0, SOCK_STREAM) && isFree($0, SOCK_DGRAM) }), claim(start) { ports += found }
        }
        guard ports.count >= count else {
            throw CommandFailure("up", "ports", "no \(count) free ports between \(range.lowerBound) and \(range.upperBound)")
        }
        return Array(ports.prefix(count))
    }

    /// Nothing holds the ports until the nodes listen. An abstract socket, which ends with this process, keeps others from choosing them.
    private static func claim(_ block: Int) -> Bool {
        let file = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        // A sandbox may forbid Unix sockets.
        guard file >= 0 else { return true }
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: "\0atoll-ports-\(block)".utf8) }
        let isBound = withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(file, $0, socklen_t(MemoryLayout<sockaddr_un>.size)) == 0 }
        }
        guard !isBound else { return true }
        defer { close(file) }
        return errno != EADDRINUSE
    }

    private static func isFree(_ port: Int, _ type: __socket_type) -> Bool {
        let file = socket(AF_INET, Int32(type.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard file >= 0 else { return false }
        defer { close(file) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(port).bigEndian
        address.sin_addr.s_addr = inet_addr("127.0.0.1")
        return withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(file, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0 }
        }
    }
}

/// Where new nodes listen: on ports of loopback that are free, or on an address of their own in their region's namespace.
struct NodeAddresses {
    private let network: ClusterFile.Network
    private var ports: [Int] = []

    init(_ network: ClusterFile.Network, count: Int) throws {
        self.network = network
        if network == .loopback { ports = try FreePorts.take(count * 5) }
    }

    /// For the node of that number (from 1) in the region at that place of the cluster's list.
    mutating func next(region: Int, node: Int) throws -> (peer: String, gossip: String, http: String, nfs: String, s3: String) {
        switch network {
        case .loopback:
            func address() -> String { "127.0.0.1:\(ports.removeLast())" }
            return (address(), address(), address(), address(), address())
        case .namespaces(let subnet):
            guard node <= Subnet.nodeLimit else {
                throw CommandFailure(
                    "up", "node \(node) of a region", "a region of network namespaces has \(Subnet.nodeLimit) addresses, each used once",
                    hint: "make a new cluster in another --data-dir")
            }
            let host = subnet.node(region: region, node: node)
            return ("\(host):7400", "\(host):7400", "\(host):7480", "\(host):2049", "\(host):7490")
        }
    }
}
