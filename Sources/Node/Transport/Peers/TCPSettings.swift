internal import Glibc

/// The kernel's TCP settings in this process's network namespace. They apply to IPv6 too.
package enum TCPSettings {
    /// Whether a connection shrinks its congestion window after it has been idle for a retransmission timeout (RFC 5681 §4.1).
    /// No socket option turns that off, but BBR ignores the setting. Nil if the kernel does not show its settings.
    package static var restartsSlowStart: Bool? {
        guard let restarts = setting("tcp_slow_start_after_idle"), let algorithm = setting("tcp_congestion_control") else { return nil }
        return restarts != "0" && !algorithm.hasPrefix("bbr")
    }

    private static func setting(_ name: String) -> String? {
        let file: Int32 = open("/proc/sys/net/ipv4/" + name, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var bytes = [UInt8](repeating: 0, count: 64)
        let count: Int = bytes.withUnsafeMutableBytes { Glibc.read(file, $0.baseAddress, $0.count) }
        guard count > 0 else { return nil }
        return String(decoding: bytes.prefix(count).filter { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
    }
}
