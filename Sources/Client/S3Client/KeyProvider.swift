internal import Primitives
internal import Synchronization

/// The keys for each request: stored ones, read every time so that their file can be replaced, or else those of a role.
final class KeyProvider: Sendable {
    /// A role's keys are renewed this long before they expire. AWS offers new ones at least as early.
    private static let margin = Duration.seconds(300)
    private static let pause = Duration.seconds(10)

    private let file: String?
    private let role: RoleSource?
    private let caFile: String?
    private let cached = Mutex<(keys: BucketCredentials, expires: WallTime, renewal: WallTime)?>(nil)

    /// Checks that there is a source of keys, but sends nothing.
    init(file: String?, _ address: BucketAddress) throws(BucketFailure) {
        let role: RoleSource? =
            if case .role(let role) = try BucketIdentity.resolve(file: file, region: address.region) { role } else { nil }
        (self.file, self.role, caFile) = (file, role, address.caFile)
    }

    var usesRole: Bool { role != nil }

    private static func time(_ time: WallTime, plus span: Duration) -> WallTime {
        WallTime(nanoseconds: time.nanoseconds + span.inNanoseconds)
    }

    /// Keys that have not expired stay in use while their renewal fails.
    func keys(at now: WallTime) throws(BucketFailure) -> BucketCredentials {
        guard let role else { return try BucketCredentials.load(file: file) }
        return try cached.withLock { cached throws(BucketFailure) in
            if let cached, now < cached.renewal, now < cached.expires { return cached.keys }
            do throws(BucketFailure) {
                let (keys, expires) = try role.fetch(caFile: caFile)
                cached = (keys, expires, max(Self.time(now, plus: Self.pause), Self.time(expires, plus: .zero - Self.margin)))
                return keys
            } catch {
                guard let old = cached, now < old.expires else { throw error }
                cached = (old.keys, old.expires, Self.time(now, plus: Self.pause))
                return old.keys
            }
        }
    }
}
