import HTTPTypes
import HummingbirdCore
import S3Protocol

/// The web pages that may call the API. The policy is the same for all buckets, and grants no access: requests must still be signed.
struct CORSPolicy: Sendable {
    private static let methods = ["GET", "HEAD", "PUT", "POST", "DELETE"]
    private static let maxAgeSeconds = 600

    let origins: [String]

    /// Answers an OPTIONS request, which browsers send unsigned.
    func preflight(_ request: Request) throws -> Reply {
        guard let origin = request.headers[.origin], let method = request.headers[.accessControlRequestMethod] else {
            throw S3Error(.badRequest, "A preflight request needs the headers Origin and Access-Control-Request-Method.")
        }
        guard allows(origin), Self.methods.contains(method) else {
            throw S3Error(.accessForbidden, "This CORS request is not allowed. The node's setting s3.cors_origins lists the origins.")
        }
        var reply = Reply()
        reply["Access-Control-Allow-Methods"] = Self.methods.joined(separator: ", ")
        reply["Access-Control-Allow-Headers"] = request.headers[.accessControlRequestHeaders]
        reply["Access-Control-Max-Age"] = "\(Self.maxAgeSeconds)"
        return reply
    }

    /// Lets an allowed page read the response and all its headers, also if it is an error.
    func share(_ reply: inout Reply, with request: Request) {
        guard !origins.isEmpty else { return }
        if let origin = request.headers[.origin], allows(origin) {
            reply["Access-Control-Expose-Headers"] = reply.headerNames.joined(separator: ", ")
            reply["Access-Control-Allow-Origin"] = origin
        }
        reply["Vary"] = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"
    }

    /// The answer to GetBucketCors.
    func document() throws -> XML {
        guard !origins.isEmpty else { throw S3Error(.noSuchCORSConfiguration, "The node has no s3.cors_origins setting.") }
        var rule: [XML] = origins.map { XML("AllowedOrigin", text: $0) } + Self.methods.map { XML("AllowedMethod", text: $0) }
        rule += [XML("AllowedHeader", text: "*"), XML("MaxAgeSeconds", text: Self.maxAgeSeconds)]
        return XML("CORSConfiguration", [XML("CORSRule", rule)])
    }

    private func allows(_ origin: String) -> Bool {
        origins.map { $0.lowercased() }.contains { pattern in
            let (head, tail) = S3Request.cut(pattern, at: "*")
            return pattern == head ? origin == head : origin.hasPrefix(head) && origin.dropFirst(head.count).hasSuffix(tail)
        }
    }
}
