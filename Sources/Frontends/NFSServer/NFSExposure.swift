import NFSProtocol
import Primitives

extension NFSServerConfiguration {
    /// Whether any host that reaches the listener at `address` is served, whatever its own address and without a certificate.
    func isOpenExport(at address: String) -> Bool {
        let isLoopback = ["127.0.0.0/8", "::1"].contains { IPNetwork($0)?.contains(address) == true }
        guard !isLoopback, !requiresCertificate else { return false }
        let isIPv6 = address.contains(":")
        // A listener on :: accepts IPv4 too.
        if !isIPv6 || address == "::", admitsUnlistedHosts(from: "0.0.0.0", to: "255.255.255.255") { return true }
        return isIPv6 && admitsUnlistedHosts(from: "::", to: "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff")
    }

    /// Looks at the first rule that covers the whole address family.
    private func admitsUnlistedHosts(from lowest: String, to highest: String) -> Bool {
        rules.first { $0.matches(lowest) && $0.matches(highest) }?.access != NFSRule.Access.none
    }
}
