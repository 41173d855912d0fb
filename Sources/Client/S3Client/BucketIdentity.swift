/// Where the keys for a bucket come from. The sources are tried in the order of the AWS CLI, and one that Atoll does not support is
/// refused where the CLI would use it. Skipping it would sign requests as somebody else.
enum BucketIdentity: Sendable {
    case stored(BucketCredentials)
    case role(RoleSource)

    /// The code of the failure when nothing selects an identity.
    static let missingCode = "NoCredentials"

    /// With a file, only its `default` profile counts.
    static func resolve(file: String?, region: String) throws(BucketFailure) -> BucketIdentity {
        if let file {
            guard let keys = try BucketCredentials(AWSProfile(path: file, section: "default", kind: "credentials")) else {
                throw BucketCredentials.incomplete(file, profile: "default")
            }
            return .stored(keys)
        }
        if let keys = try BucketCredentials.fromEnvironment() { return .stored(keys) }
        if let other = variable("AWS_DEFAULT_PROFILE"), other != AWSProfile.selectedName {
            throw BucketFailure("AWS_PROFILE and AWS_DEFAULT_PROFILE name different profiles; unset one of them")
        }
        let (shared, configured) = (try AWSProfile.shared(), try AWSProfile.configured())
        func setting(_ key: String) -> String? { shared[key] ?? configured[key] }
        func refuse(_ keys: String...) throws(BucketFailure) {
            if let key = keys.first(where: { setting($0) != nil }) {
                throw unsupported("\(key) in the profile '\(AWSProfile.selectedName)'")
            }
        }
        if setting("web_identity_token_file") == nil { try refuse("role_arn") }
        if let role = try RoleSource.webIdentity(region: region, setting: setting) { return .role(role) }
        try refuse("sso_role_name", "sso_account_id")
        if let keys = try BucketCredentials(shared) { return .stored(keys) }
        try refuse("login_session", "credential_process")
        if let keys = try BucketCredentials(configured) { return .stored(keys) }
        try refuseLegacyFiles()
        guard !AWSProfile.isNamed || shared.exists || configured.exists else {
            throw BucketFailure("no credentials for the bucket: there is no profile '\(AWSProfile.selectedName)'; check AWS_PROFILE")
        }
        if let role = try RoleSource.ofMachine(setting: setting) { return .role(role) }
        var failure = BucketFailure("no credentials for the bucket; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        failure.code = missingCode
        throw failure
    }

    static func unsupported(_ setting: String) -> BucketFailure {
        BucketFailure("\(setting) is not supported; set the variables that `aws configure export-credentials --format env` prints")
    }

    private static func refuseLegacyFiles() throws(BucketFailure) {
        if variable("AWS_CREDENTIAL_FILE") != nil { throw unsupported("AWS_CREDENTIAL_FILE") }
        for path in variable("BOTO_CONFIG").map({ [$0] }) ?? ["/etc/boto.cfg", "~/.boto"] {
            let profile = try? AWSProfile(path: AWSProfile.expanded(path), section: "Credentials", kind: "boto")
            if profile?["aws_access_key_id"] != nil { throw unsupported("aws_access_key_id in \(path)") }
        }
    }
}
