internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import Primitives
internal import Transport

/// A browser's login: its token and an expiry, encrypted with a key derived from the admin token.
///
/// Nodes keep no state for a login. It therefore works on every node, across restarts and without a majority, and it ends when its
/// token is revoked, or when the admin token behind its key is removed.
struct LoginCookie: Sendable {
    static let lifetimeSeconds: Int64 = 12 * 3_600

    /// The first seals new cookies. Each opens the cookies that it sealed.
    let adminTokens: AdminTokens

    /// Differs between clusters, because a browser sends a host's cookies to all its ports.
    static func name(_ adminTokenHash: Digest) -> String {
        "atoll-" + SHA256.hash(Array("atoll login name \(adminTokenHash.hex)".utf8)).hex.prefix(8)
    }

    private static func key(_ adminTokenHash: Digest) -> Secret {
        Secret(SHA256.hash(Array("atoll login key \(adminTokenHash.hex)".utf8)).bytes)
    }

    /// The `Set-Cookie` value that logs in, at most `until` then. `request` shows whether a proxy received it over HTTPS.
    func setting(token: String, now: WallTime, until: WallTime? = nil, request: HTTPFields) throws(FileFailure) -> String {
        let expiry = min(now.nanoseconds + Self.lifetimeSeconds * 1_000_000_000, max(until?.nanoseconds ?? .max, now.nanoseconds))
        let hash = adminTokens.hashes[0]
        let (name, key) = (Self.name(hash), Self.key(hash))
        let nonce = (0..<PacketSeal.nonceLength).map { _ in UInt8.random(in: .min ... .max) }
        let plain = Array("\(expiry) \(token)".utf8)
        guard let sealed = try? PacketSeal.seal(plain, key: key, nonce: nonce, authenticated: Array(name.utf8)) else {
            throw FileFailure(.ioError, operation: "log in", object: "cookie", cause: "encryption failed")
        }
        let secure = request[.forwardedProtocol] == "https" ? "; Secure" : ""
        return header(name, Hex.encode(nonce + sealed), seconds: (expiry - now.nanoseconds) / 1_000_000_000) + secure
    }

    /// The `Set-Cookie` headers that log out.
    var clearing: HTTPFields {
        HTTPFields(adminTokens.hashes.map { HTTPField(name: .setCookie, value: header(Self.name($0), "", seconds: 0)) })
    }

    /// Nil if the request has no such cookie, or if it is altered or has expired.
    func login(in request: HTTPFields, now: WallTime) -> (token: String, expiry: WallTime)? {
        let cookies: [Substring] = (request[.cookie] ?? "").split { $0 == ";" || $0 == " " }
        for hash in adminTokens.hashes {
            if let login = login(among: cookies, adminTokenHash: hash, now: now) { return login }
        }
        return nil
    }

    private func login(among cookies: [Substring], adminTokenHash: Digest, now: WallTime) -> (token: String, expiry: WallTime)? {
        let (name, key) = (Self.name(adminTokenHash), Self.key(adminTokenHash))
        guard let value = cookies.first(where: { $0.hasPrefix(name + "=") })?.dropFirst(name.count + 1), value.utf8.count <= 2_048,
            let bytes = Hex.decode(String(value)),
            let plain = PacketSeal.open(
                bytes.dropFirst(PacketSeal.nonceLength), key: key, nonce: Array(bytes.prefix(PacketSeal.nonceLength)),
                authenticated: Array(name.utf8))
        else { return nil }
        let parts = String(decoding: plain, as: UTF8.self).split(separator: " ", maxSplits: 1)
        guard parts.count == 2, let expiry = Int64(parts[0]), now.nanoseconds < expiry else { return nil }
        return (String(parts[1]), WallTime(nanoseconds: expiry))
    }

    /// Lax and not Strict, so that a login link works from another site. No GET changes anything.
    private func header(_ name: String, _ value: String, seconds: Int64) -> String {
        "\(name)=\(value); Path=/; Max-Age=\(seconds); HttpOnly; SameSite=Lax"
    }
}
