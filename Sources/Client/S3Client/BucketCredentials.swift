/// The keys that sign requests to a bucket.
package struct BucketCredentials: Sendable, Equatable {
    let accessKey: String
    let secretKey: String
    let sessionToken: String?

    /// The code of the failure when no keys are stored and no profile is named.
    static let missingCode = "NoCredentials"

    /// From the `default` profile of `file`. Without a file: from the environment, or else from the user's AWS files.
    package static func load(file: String?) throws(BucketFailure) -> BucketCredentials {
        if let file { return try read(file, profile: "default") }
        if let access = variable("AWS_ACCESS_KEY_ID"), let secret = variable("AWS_SECRET_ACCESS_KEY") {
            return BucketCredentials(accessKey: access, secretKey: secret, sessionToken: variable("AWS_SESSION_TOKEN"))
        }
        var failure = BucketFailure("no credentials for the bucket; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        if let shared = AWSProfile.userFile("credentials", or: "AWS_SHARED_CREDENTIALS_FILE") {
            if let found = try keys(of: AWSProfile(path: shared, section: AWSProfile.selectedName, kind: "credentials"), in: shared) {
                return found
            }
            failure = incomplete(shared, AWSProfile.selectedName)
        }
        if variable("AWS_PROFILE") == nil { failure.code = missingCode }
        guard let configured = try keys(of: AWSProfile.configured(), in: "~/.aws/config") else { throw failure }
        return configured
    }

    /// The content of a credentials file.
    package var fileText: String {
        "[default]\naws_access_key_id = \(accessKey)\naws_secret_access_key = \(secretKey)\n"
            + (sessionToken.map { "aws_session_token = \($0)\n" } ?? "")
    }

    private static func read(_ path: String, profile: String) throws(BucketFailure) -> BucketCredentials {
        guard let found = try keys(of: AWSProfile(path: path, section: profile, kind: "credentials"), in: path) else {
            throw incomplete(path, profile)
        }
        return found
    }

    private static func incomplete(_ path: String, _ profile: String) -> BucketFailure {
        BucketFailure("the credentials file \(path) needs aws_access_key_id and aws_secret_access_key under [\(profile)]")
    }

    private static func keys(of profile: AWSProfile, in path: String) throws(BucketFailure) -> BucketCredentials? {
        guard let access = profile["aws_access_key_id"], let secret = profile["aws_secret_access_key"] else { return nil }
        guard !access.contains(where: "\"' ".contains) else {
            throw BucketFailure("the credentials file \(path) has an invalid aws_access_key_id; remove any quotes or comment")
        }
        return BucketCredentials(accessKey: access, secretKey: secret, sessionToken: profile["aws_session_token"])
    }
}
