import Catalog
import HTTPAPI
import HTTPTypes
import HummingbirdCore
import Logging
import NIOCore
import NodeAPI
import Primitives
import S3Protocol

/// Authenticates, authorises and routes a request, and writes its response.
struct S3Responder: Sendable {
    private typealias Handler = () async throws -> Reply

    let load: S3Load
    let writer: BucketWriter
    private let service: any NodeService
    private let forwarder: S3Forwarder
    private let directories = SortedDirectories()
    private let logger: Logger

    init(service: any NodeService, config: NodeConfig, logger: Logger) {
        (self.service, self.logger) = (service, logger)
        load = S3Load(limit: config.http.requestLimit)
        writer = BucketWriter(service: service)
        forwarder = S3Forwarder(service: service, config: config)
    }

    func shutdown() async { await forwarder.shutdown() }

    func respond(to http: Request, _ output: consuming ResponseWriter, _ channel: any Channel) async throws {
        let id = String(UInt64.random(in: 1 << 60 ... .max), radix: 16, uppercase: true)
        var awaitsContinue = http.headers[.expect]?.lowercased() == "100-continue"
        var reply: Reply
        do {
            try load.begin()
            let handler = try await admit(S3Request(http))
            if awaitsContinue { try await output.writeInformationalHead(HTTPResponse(status: .continue)) }
            awaitsContinue = false
            reply = try await handler()
        } catch {
            let failure = S3Error(error)
            if failure.code == .internalError { logger.warning("an S3 request failed", metadata: ["id": "\(id)", "error": "\(error)"]) }
            reply = Reply(failure, requestID: id)
        }
        defer { load.end(status: reply.status) }
        // The client will not send the body that the parser is waiting for.
        if awaitsContinue { reply["Connection"] = "close" }
        if reply["x-amz-request-id"] == nil { reply["x-amz-request-id"] = id }
        (reply["Date"], reply["Server"]) = (WallTime.now().httpDate, "Atoll")
        try await reply.write(to: output, channel, isHead: http.method == .head)
    }

    /// Does every check that needs neither the body nor a session.
    private func admit(_ unsigned: S3Request) async throws -> Handler {
        var request = unsigned
        let token = try await Authenticator(service: service).authenticate(&request)
        let operation = try S3Operation(request)
        let buckets = Buckets(service: service, token: token)
        switch operation {
        case .listBuckets: return { await buckets.list(prefix: request.query("prefix") ?? "") }
        case .createBucket: return { try await buckets.create(request.bucket) }
        default: break
        }
        let bucket = try await buckets.find(request.bucket, write: ![.get, .head].contains(request.http.method))
        let source = try await CopySource(request, buckets)
        if request.http.method == .put, source == nil { _ = try request.objectSize() }
        if let nodes = try forwarder.destinations(for: [bucket] + [source?.bucket].compactMap { $0 }) {
            return { try await forwarder.forward(request, to: nodes) }
        }
        let call = S3Call(request: request, bucket: bucket.id, source: source, service: service, writer: writer)
        return {
            switch operation {
            case .listBuckets, .createBucket, .headBucket: Reply()
            case .deleteBucket: try await buckets.delete(bucket)
            case .getBucketLocation: Reply(XML("LocationConstraint", []))
            case .getBucketVersioning: Reply(XML("VersioningConfiguration", []))
            case .listObjects: try await ListObjects(call, directories).run()
            case .getObject: try await ObjectReads(call: call).get()
            case .getObjectTagging: try await ObjectReads(call: call).tags()
            case .putObject: try await ObjectWrites(call: call).put()
            case .deleteObject: try await ObjectDeletes(call: call).deleteOne()
            case .deleteObjects: try await ObjectDeletes(call: call).deleteMany()
            case .createUpload: try await MultipartWrites(call: call).create()
            case .uploadPart: try await MultipartWrites(call: call).uploadPart()
            case .abortUpload: try await MultipartWrites(call: call).abort()
            case .completeUpload: try await MultipartCompletion(call).run()
            case .listParts: try await MultipartLists(call: call).parts()
            case .listUploads: try await MultipartLists(call: call).uploads()
            }
        }
    }
}

/// An authorised request to a bucket that this node serves.
struct S3Call: Sendable {
    let request: S3Request
    let bucket: FilesystemID
    let source: CopySource?
    let service: any NodeService
    let writer: BucketWriter

    func reading<Value>(_ body: (Tree) async throws -> Value) async throws -> Value {
        try await Tree(bucket, service, readOnly: true).closing(after: body)
    }
}
