/// The keys that sign requests to a bucket.
package struct BucketCredentials: Sendable, Equatable {
    let accessKey: String
    let secretKey: String
    let sessionToken: String?

    /// From the `default` profile of `file`. Without a file: the user's identity, which must not be a role.
    package static func load(file: String?) throws(BucketFailure) -> BucketCredentials {
        guard case .stored(let keys) = try BucketIdentity.resolve(file: file, region: "") else {
            throw BucketFailure("the AWS settings now select a role instead of stored keys; start the program again")
        }
        return keys
    }

    /// The content of a credentials file.
    package var fileText: String {
        "[default]\naws_access_key_id = \(accessKey)\naws_secret_access_key = \(secretKey)\n"
            + (sessionToken.map { "aws_session_token = \($0)\n" } ?? "")
    }

    static func fromEnvironment() throws(BucketFailure) -> BucketCredentials? {
        guard let access = variable("AWS_ACCESS_KEY_ID") else { return nil }
        guard let secret = variable("AWS_SECRET_ACCESS_KEY") else {
            throw BucketFailure("AWS_ACCESS_KEY_ID is set without AWS_SECRET_ACCESS_KEY; set both, or neither")
        }
        let token = variable("AWS_SECURITY_TOKEN") ?? variable("AWS_SESSION_TOKEN")
        return BucketCredentials(accessKey: access, secretKey: secret, sessionToken: token)
    }

    static func incomplete(_ path: String, profile: String) -> BucketFailure {
        BucketFailure("the credentials file \(path) needs aws_access_key_id and aws_secret_access_key under [\(profile)]")
    }
}

extension BucketCredentials {
    /// Nil if the profile has no access key.
    init?(_ profile: AWSProfile) throws(BucketFailure) {
        guard let access = profile["aws_access_key_id"] else { return nil }
        guard let secret = profile["aws_secret_access_key"] else { throw Self.incomplete(profile.path, profile: profile.section) }
        guard !access.contains(where: "\"' ".contains) else {
            throw BucketFailure("the credentials file \(profile.path) has an invalid aws_access_key_id; remove any quotes or comment")
        }
        self.init(accessKey: access, secretKey: secret, sessionToken: profile["aws_security_token"] ?? profile["aws_session_token"])
    }
}
