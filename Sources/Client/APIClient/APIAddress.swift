package import APISchema
package import FileAPI
internal import Primitives

/// The address of a node's API as text: `HOST:PORT` for plain HTTP, `https://HOST:PORT` for HTTPS.
package enum APIAddress {
    private static let securePrefix = "https://"

    /// Normalizes what a user typed. Nil if it is not an address. The port of an HTTPS address defaults to 443.
    package static func parse(_ text: String) -> String? {
        var rest = text.dropFirst(isSecure(text) ? securePrefix.count : text.hasPrefix("http://") ? "http://".count : 0)
        if rest.hasSuffix("/") { rest.removeLast() }
        guard !rest.contains("/") else { return nil }
        guard isSecure(text) else { return HostPort(String(rest)) == nil ? nil : String(rest) }
        return (HostPort(String(rest)) ?? HostPort("\(rest):443")).map { secure($0.description) }
    }

    /// Normalizes one address, or several that are separated by commas. A list must not mix HTTPS and plain HTTP: an attacker who blocks
    /// the HTTPS endpoints could otherwise make the client send its token in clear text.
    package static func parseList(_ text: String) throws(FileFailure) -> [String] {
        func invalid(_ cause: String) -> FileFailure { FileFailure(.invalid, operation: "connect", object: "", cause: cause) }
        var addresses: [String] = []
        for (position, item) in text.split(separator: ",", omittingEmptySubsequences: false).enumerated() {
            let word = String(item.drop { position > 0 && $0 == " " })
            guard let address = parse(word) else { throw invalid("\"\(word)\" is not a valid host:port") }
            if !addresses.contains(address) { addresses.append(address) }
        }
        guard Set(addresses.map(isSecure)).count == 1 else {
            throw invalid("the list mixes HTTPS and plain HTTP; begin every address with https://, or none")
        }
        return addresses
    }

    package static func isSecure(_ address: String) -> Bool { address.hasPrefix(securePrefix) }

    package static func secure(_ hostPort: String) -> String { securePrefix + hostPort }

    /// The scheme and authority of the address's URLs.
    package static func origin(_ address: String) -> String { isSecure(address) ? address : "http://\(address)" }

    /// The address of another node, for a client that was given `address`. Plain HTTP is only for a node without HTTPS, and never for a
    /// client that was given HTTPS.
    package static func choose(from endpoints: [Endpoint], like address: String) -> String? {
        let https = endpoints.first { $0.name == "https" }.map { secure($0.address) }
        return https ?? (isSecure(address) ? nil : endpoints.first { $0.name == "http" }?.address)
    }

    /// Whether `address` is one of these endpoints.
    package static func isAmong(_ endpoints: [Endpoint], _ address: String) -> Bool {
        endpoints.contains { $0.name == (isSecure(address) ? "https" : "http") && $0.address == authority(address) }
    }

    /// `HOST:PORT`.
    static func authority(_ address: String) -> String { String(address.dropFirst(isSecure(address) ? securePrefix.count : 0)) }
}
