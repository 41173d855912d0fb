internal import APISchema
internal import AsyncHTTPClient
internal import Foundation
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL
internal import Primitives
internal import S3Protocol

/// A service that issues the temporary keys of an AWS role. Calls block.
enum RoleSource: Sendable {
    /// STS, with a token that Kubernetes or a CI system keeps in a file.
    case webIdentity(endpoint: String, role: String, tokenFile: String, session: String)
    /// ECS, or the EKS Pod Identity agent.
    case container(url: String)
    /// EC2's instance metadata service, version 2.
    case instance(endpoint: String)

    /// Errors of STS that pass, although their status is 400.
    private static let transientCodes = ["Throttling", "ThrottlingException", "RequestLimitExceeded", "IDPCommunicationError"]
    /// The addresses of the agents of ECS and EKS.
    private static let agents = ["169.254.170.2", "169.254.170.23", "fd00:ec2::23"]

    /// `setting` reads the user's profile, which the environment overrides.
    static func webIdentity(region: String, setting: (String) -> String?) throws(BucketFailure) -> RoleSource? {
        guard let file = variable("AWS_WEB_IDENTITY_TOKEN_FILE") ?? setting("web_identity_token_file") else { return nil }
        guard let role = variable("AWS_ROLE_ARN") ?? setting("role_arn") else {
            throw BucketFailure("a web identity token needs a role; set AWS_ROLE_ARN, or role_arn in the profile")
        }
        let endpoint = variable("AWS_ENDPOINT_URL_STS") ?? variable("AWS_ENDPOINT_URL") ?? setting("endpoint_url")
        return .webIdentity(
            endpoint: endpoint ?? "https://sts.\(region).amazonaws.com", role: role, tokenFile: file,
            session: variable("AWS_ROLE_SESSION_NAME") ?? setting("role_session_name") ?? "atoll")
    }

    /// The role of the container or the instance. The metadata service is used only on a machine that identifies itself as EC2.
    static func ofMachine(setting: (String) -> String?) throws(BucketFailure) -> RoleSource? {
        let relative = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").map { "http://\(agents[0])" + $0 }
        if let url = relative ?? variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") {
            guard mayReceiveToken(url) else {
                let name = "AWS_CONTAINER_CREDENTIALS_\(relative == nil ? "FULL" : "RELATIVE")_URI"
                throw BucketFailure("\(name) must use HTTPS, or name a loopback address or the agent of ECS or EKS")
            }
            return .container(url: url)
        }
        guard variable("AWS_EC2_METADATA_DISABLED")?.lowercased() != "true" else { return nil }
        if let endpoint = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT") ?? setting("ec2_metadata_service_endpoint") {
            return .instance(endpoint: endpoint.hasSuffix("/") ? String(endpoint.dropLast()) : endpoint)
        }
        let mode = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE") ?? setting("ec2_metadata_service_endpoint_mode")
        guard mode?.lowercased() != "ipv6" else {
            throw BucketFailure("ec2_metadata_service_endpoint_mode IPv6 is not supported; set AWS_EC2_METADATA_SERVICE_ENDPOINT")
        }
        let isEC2 =
            (try? text(of: "/sys/class/dmi/id/sys_vendor")) == "Amazon EC2"
            || (try? text(of: "/sys/hypervisor/uuid"))?.hasPrefix("ec2") == true
        return isEC2 ? .instance(endpoint: "http://169.254.169.254") : nil
    }

    /// The container's token and the role's keys must not cross a network in clear text.
    private static func mayReceiveToken(_ url: String) -> Bool {
        guard let parsed = URLComponents(string: url), let host = parsed.host?.lowercased().filter({ !"[]".contains($0) }) else {
            return false
        }
        let isLoopback =
            ["localhost", "::1"].contains(host) || host.hasPrefix("127.") && (try? SocketAddress(ipAddress: host, port: 0)) != nil
        return parsed.scheme?.lowercased() == "https" || isLoopback || agents.contains(host)
    }

    func fetch(caFile: String?) throws(BucketFailure) -> (keys: BucketCredentials, expires: WallTime) {
        switch self {
        case .webIdentity(let endpoint, let role, let tokenFile, let session):
            let form = [
                ("Action", "AssumeRoleWithWebIdentity"), ("Version", "2011-06-15"), ("RoleArn", role),
                ("RoleSessionName", session), ("WebIdentityToken", try Self.text(of: tokenFile)),
            ]
            let body = form.map { "\($0)=\(PercentCoding.encode($1))" }.joined(separator: "&")
            let reply = try send(.POST, endpoint, ["content-type": "application/x-www-form-urlencoded"], body: body, caFile: caFile)
            let found = XML(parsing: reply)?.all("AssumeRoleWithWebIdentityResult").first?.all("Credentials").first
            return try keys(token: "SessionToken") { found?[$0] }
        case .container(let url):
            let file = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")
            let token = if let file { try Self.text(of: file) } else { variable("AWS_CONTAINER_AUTHORIZATION_TOKEN") }
            let reply = try send(.GET, url, token.map { ["authorization": $0] } ?? [:], caFile: caFile)
            let json = try? JSONParser.parse(reply)
            return try keys(token: "Token") { json?[$0]?.text }
        case .instance(let endpoint):
            let token = try send(.PUT, endpoint + "/latest/api/token", ["x-aws-ec2-metadata-token-ttl-seconds": "60"])
            let headers = ["x-aws-ec2-metadata-token": String(decoding: token, as: UTF8.self)]
            let roles = endpoint + "/latest/meta-data/iam/security-credentials/"
            let role = String(decoding: try send(.GET, roles, headers).prefix { $0 > 32 }, as: UTF8.self)
            let reply = try send(.GET, roles + role, headers)
            let json = try? JSONParser.parse(reply)
            return try keys(token: "Token") { json?[$0]?.text }
        }
    }

    private func keys(token: String, _ field: (String) -> String?) throws(BucketFailure) -> (keys: BucketCredentials, expires: WallTime) {
        guard let access = field("AccessKeyId"), let secret = field("SecretAccessKey"), let session = field(token),
            let expires = field("Expiration").flatMap({ WallTime(amzDate: String($0.filter { !"-:".contains($0) }.prefix(15)) + "Z") })
        else { throw failure("its response has no keys") }
        return (BucketCredentials(accessKey: access, secretKey: secret, sessionToken: session), expires)
    }

    private func send(_ method: HTTPMethod, _ url: String, _ headers: [String: String], body: String? = nil, caFile: String? = nil)
        throws(BucketFailure) -> [UInt8]
    {
        var tls = TLSConfiguration.makeClientConfiguration()
        if let caFile { tls.additionalTrustRoots = [.file(caFile)] }
        var configuration = HTTPClient.Configuration(tlsConfiguration: tls, redirectConfiguration: .disallow)
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.proxy = try HTTPSProxy.selected(for: url)
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        defer { client.shutdown { _ in withExtendedLifetime(client) {} } }
        let response: BucketExchange.Response
        do {
            let request = try HTTPClient.Request(
                url: url, method: method, headers: HTTPHeaders(headers.map { ($0, $1) }), body: body.map { .string($0) })
            let exchange = BucketExchange(limit: 1 << 20, hasBody: true)
            response = try client.execute(request: request, delegate: exchange, deadline: .now() + .seconds(5)).wait()
        } catch {
            throw failure("it does not answer", isTransient: true)
        }
        let bytes = Array(buffer: response.body)
        guard response.status != .ok else { return bytes }
        let code = XML(parsing: bytes)?.all("Error").first?["Code"] ?? response.status.reasonPhrase
        let isTransient = response.status.code >= 429 || Self.transientCodes.contains(code)
        throw failure("it returned \(response.status.code) \(code.prefix(100))", isTransient: isTransient)
    }

    private func failure(_ cause: String, isTransient: Bool = false) -> BucketFailure {
        let service =
            switch self {
            case .webIdentity(let endpoint, _, _, _): "STS at \(endpoint)"
            case .container: "the container's credentials service"
            case .instance: "the instance metadata service"
            }
        var failure = BucketFailure("cannot get the role's keys from \(service): \(cause)")
        failure.isTransient = isTransient
        return failure
    }

    private static func text(of path: String) throws(BucketFailure) -> String {
        guard let file = FileHandle(forReadingAtPath: path) else {
            throw BucketFailure("cannot read the token file \(path): \(String(cString: strerror(errno)))")
        }
        return String(decoding: (try? file.read(upToCount: 1 << 16)) ?? Data(), as: UTF8.self).trimmingCharacters(
            in: .whitespacesAndNewlines)
    }
}
