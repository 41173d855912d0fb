internal import Foundation

/// The keys that sign requests to a bucket.
package struct BucketCredentials: Sendable, Equatable {
    let accessKey: String
    let secretKey: String
    let sessionToken: String?

    /// From the `default` profile of `file`. Without a file: from the environment, or else from the user's AWS credentials file.
    package static func load(file: String?) throws(BucketFailure) -> BucketCredentials {
        if let file { return try read(file, profile: "default") }
        if let access = variable("AWS_ACCESS_KEY_ID"), let secret = variable("AWS_SECRET_ACCESS_KEY") {
            return BucketCredentials(accessKey: access, secretKey: secret, sessionToken: variable("AWS_SESSION_TOKEN"))
        }
        guard let shared = variable("AWS_SHARED_CREDENTIALS_FILE") ?? variable("HOME").map({ $0 + "/.aws/credentials" }),
            access(shared, F_OK) == 0
        else { throw BucketFailure("no credentials for the bucket; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY") }
        return try read(shared, profile: variable("AWS_PROFILE") ?? "default")
    }

    /// The content of a credentials file.
    package var fileText: String {
        "[default]\naws_access_key_id = \(accessKey)\naws_secret_access_key = \(secretKey)\n"
            + (sessionToken.map { "aws_session_token = \($0)\n" } ?? "")
    }

    private static func read(_ path: String, profile: String) throws(BucketFailure) -> BucketCredentials {
        guard let file = FileHandle(forReadingAtPath: path) else {
            throw BucketFailure("cannot read the credentials file \(path): \(String(cString: strerror(errno)))")
        }
        let text = String(decoding: (try? file.read(upToCount: 1 << 20)) ?? Data(), as: UTF8.self)
        let blank = CharacterSet.whitespaces.union(["\u{FEFF}"])
        var section = "default"
        var values: [String: String] = [:]
        for line in text.split(whereSeparator: \.isNewline).map({ $0.trimmingCharacters(in: blank) }) {
            if line.hasPrefix("[") { section = line.dropFirst().prefix { $0 != "]" }.trimmingCharacters(in: blank) }
            let fields = line.split(separator: "=", maxSplits: 1).map { $0.trimmingCharacters(in: blank) }
            if section == profile, fields.count == 2 { values[fields[0].lowercased()] = fields[1] }
        }
        guard let access = values["aws_access_key_id"], let secret = values["aws_secret_access_key"] else {
            throw BucketFailure("the credentials file \(path) needs aws_access_key_id and aws_secret_access_key under [\(profile)]")
        }
        guard !access.contains(where: "\"' ".contains) else {
            throw BucketFailure("the credentials file \(path) has an invalid aws_access_key_id; remove any quotes or comment")
        }
        return BucketCredentials(accessKey: access, secretKey: secret, sessionToken: values["aws_session_token"])
    }
}
