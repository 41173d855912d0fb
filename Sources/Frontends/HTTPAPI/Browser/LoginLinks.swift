internal import Primitives
internal import Synchronization

/// The unused login links of this node. A link works once, for a short time. Other nodes redeem it here.
final class LoginLinks: Sendable {
    static let lifetime = Duration.seconds(120)
    /// Beyond this many, the oldest link is dropped.
    static let limit = 1_024

    struct Link: Sendable {
        var token: String
        /// The page that the link leads to.
        var next: String
        /// The end of the login that created the link, if one did. A login must not be able to prolong itself.
        var loginExpiry: WallTime?
        var expiry: ContinuousClock.Instant
    }

    /// Oldest first. Codes are compared by their hashes, as tokens are.
    private let links = Mutex<[(codeHash: Digest, link: Link)]>([])

    /// Returns the link's code.
    func add(token: String, next: String, loginExpiry: WallTime? = nil, now: ContinuousClock.Instant = .now) -> String {
        let code = Hex.encode((0..<24).map { _ in UInt8.random(in: .min ... .max) })
        links.withLock { links in
            links = links.suffix(Self.limit - 1).filter { now < $0.link.expiry }
            links.append(
                (SHA256.hash(Array(code.utf8)), Link(token: token, next: next, loginExpiry: loginExpiry, expiry: now + Self.lifetime)))
        }
        return code
    }

    /// Nil if the code is unknown, used or expired.
    func redeem(_ code: Substring, now: ContinuousClock.Instant = .now) -> Link? {
        let hash = SHA256.hash(Array(code.utf8))
        let link = links.withLock { links in links.firstIndex { $0.codeHash == hash }.map { links.remove(at: $0).link } }
        return link.flatMap { now < $0.expiry ? $0 : nil }
    }
}
