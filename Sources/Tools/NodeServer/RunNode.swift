import APISchema
import Console
import Foundation
import HTTPAPI
import LocalCluster
import Logging
import NFSServer
import NodeAPI
import NodeRuntime
import Primitives
import S3Client
import S3Gateway
import Storage
import Transport

/// Runs the node that a configuration file describes, and logs to standard error. Call it once in a process.
package func runNode(configurationFile: String, readyFile: String?, endsWithInput: Bool) async throws {
    let log = BackgroundLogStream { line in _ = try? FileHandle.standardError.write(contentsOf: Data(line.utf8)) }
    let lines = NodeLog(stream: log) { log.flush(timeoutSeconds: 2) }
    lines.start()
    defer {
        lines.stop()
        log.flush(timeoutSeconds: 2)
    }
    LoggingSystem.bootstrap { lines.handler(label: $0) }
    do {
        try await runNode(try ReadConfig.read(configurationFile), readyFile: readyFile, endsWithInput: endsWithInput, names: lines.names)
    } catch let error as ConfigError {
        throw CommandFailure("node", "", error.description, exitCode: 2)
    } catch let error as BucketFailure {
        throw CommandFailure("node", "object_store", error.description, exitCode: 2)
    }
}

/// Runs a node with its HTTP server until it is told to end, then stops taking requests, hands over
/// what it leads and leaves. Errors at the start end it at once, with one line.
private func runNode(_ config: NodeConfig, readyFile: String?, endsWithInput: Bool, names: LogNames) async throws {
    Allocator.configure()
    OpenFileLimit.raise()
    var logger = Logger(label: "atoll")
    logger[metadataKey: "node"] = "\(config.node.name)"
    logger[metadataKey: "region"] = "\(config.node.region)"
    let tokens = try AdminTokenFile.follow(config.adminTokenFile, logger: logger)
    let https = try httpsSettings(config)
    let stop = StopRequest(endsWithInput: endsWithInput)
    let objects = try config.objectStore.map { try S3ObjectStore(BucketAddress($0), credentialsFile: $0.credentialsFile) }
    let node = try await LiveNode.start(config: config, objects: objects, logger: logger, names: names)
    if let https, config.http.certificateFile != nil { node.reportExpiry(of: https.certificate) }
    let server: HTTPServer
    do {
        if let https, config.http.certificateFile == nil { try node.followCertificate { try https.certificate.use($0) } }
        var settings = serverSettings(config, tokens: tokens)
        settings.https = https
        server = try await HTTPServer.start(service: node, configuration: settings, logger: logger)
    } catch {
        await node.shutdown()
        throw error
    }
    let listen = config.listen
    var bound: Logger.Metadata = [:]
    if listen.http != nil { bound["http"] = "\(HostPort(host: listen.httpHost ?? listen.host, port: server.port))" }
    if let port = server.httpsPort {
        bound["https"] = "\(HostPort(host: listen.httpsHost ?? listen.host, port: port))"
        node.announce("https", address: HostPort(host: config.advertisedHost(for: listen.httpsHost), port: port).description)
    }
    let nfs: NFSServer?
    var s3: S3Server?
    do {
        s3 = try await startS3(node, config, certificate: https?.certificate, logger)
        nfs = try await startNFS(node, config, logger)
    } catch {
        await s3?.stop(within: .milliseconds(100))
        await server.stop(within: .milliseconds(100))
        await node.shutdown()
        throw error
    }
    let running = Task { try await node.run() }
    await node.ready(within: .seconds(8))
    if let readyFile {
        var endpoints = node.endpoints.map { Endpoint(name: $0.name, address: $0.address) }.filter { $0.name != "http" }
        let host = config.advertisesHTTP ? config.advertisedHost(for: listen.httpHost) : listen.httpHost ?? listen.host
        if listen.http != nil { endpoints.append(Endpoint(name: "http", address: HostPort(host: host, port: server.port).description)) }
        try ReadyFile(process: .current(), id: config.node.id, endpoints: endpoints).write(to: readyFile)
    }
    logger.notice("the node is ready", metadata: bound)
    Thread.detachNewThread { ProgramText.useHugePages() }

    let ended = await withTaskGroup(of: Result<String, any Error>.self) { group in
        group.addTask { .success(await stop.wait()) }
        group.addTask {
            do {
                try await running.value
                return .success("the node ended")
            } catch {
                return .failure(error)
            }
        }
        let first = await group.next() ?? .success("")
        group.cancelAll()
        if case .success = first {
            await s3?.stop(within: .seconds(2))
            await nfs?.stop()
            // Requests in progress need the node; it is drained while the server takes no more.
            await node.drain(within: .seconds(3))
            await server.stop(within: .seconds(3))
            await node.shutdown()
        } else {
            await s3?.stop(within: .milliseconds(100))
            await server.stop(within: .milliseconds(100))
        }
        running.cancel()
        return first
    }
    if let readyFile { unlink(readyFile) }
    logger.notice("the node has ended", metadata: ["cause": "\((try? ended.get()) ?? "error")"])
    _ = try ended.get()
}

/// Nil if the configuration has no HTTPS listener.
private func httpsSettings(_ config: NodeConfig) throws -> HTTPServerConfiguration.HTTPS? {
    guard let port = config.listen.https else { return nil }
    let certificate =
        if let file = config.http.certificateFile, let key = config.http.keyFile {
            try ServerCertificate(certificateFile: file, keyFile: key)
        } else {
            try ServerCertificate(TLSIdentity.load(from: config.certificateFiles))
        }
    let address = HostPort(host: config.listen.httpsHost ?? config.listen.host, port: port)
    return HTTPServerConfiguration.HTTPS(address: address, certificate: certificate)
}

/// The NFS server, where the configuration wants one.
private func startNFS(_ node: LiveNode, _ config: NodeConfig, _ logger: Logger) async throws -> NFSServer? {
    guard let settings = config.nfs else { return nil }
    var configuration = try NFSServerConfiguration(
        host: settings.host ?? config.listen.host, settings: settings, node: NodeID(config.node.id), dataDirectory: config.dataDirectory,
        identity: "atoll \(config.cluster.id) n\(config.node.id)",
        scope: "atoll \(config.cluster.id)", certificate: try TLSIdentity.load(from: config.certificateFiles))
    (configuration.revocations, configuration.audit) = (node.revocations, node.audit)
    let server = try await NFSServer.start(service: node, configuration: configuration, logger: logger)
    node.addMetrics { server.metrics }
    if let tls = configuration.tls { try node.followCertificate { try tls.use($0) } }
    node.announce("nfs", address: HostPort(host: config.advertisedHost(for: settings.host), port: server.port).description)
    return server
}

/// Nil if the configuration has no S3 listener.
private func startS3(_ node: LiveNode, _ config: NodeConfig, certificate: ServerCertificate?, _ logger: Logger) async throws -> S3Server? {
    guard let settings = config.s3 else { return nil }
    let server = try await S3Server.start(
        service: node, config: config, settings: settings, certificate: certificate, shaper: node.shaper, logger: logger)
    node.addMetrics { server.metrics }
    node.announce("s3", address: HostPort(host: config.advertisedHost(for: settings.host), port: server.port).description)
    return server
}

private func serverSettings(_ config: NodeConfig, tokens: AdminTokens) -> HTTPServerConfiguration {
    var settings = HTTPServerConfiguration(
        host: config.listen.httpHost ?? config.listen.host, port: config.listen.http, adminTokenHash: tokens.hashes[0],
        openMetrics: config.http.openMetrics,
        allowFaults: config.http.allowFaults, requestLimit: config.http.requestLimit, windowBytes: config.http.windowBytes,
        windowsInFlight: config.http.windowsInFlight)
    settings.adminTokens = tokens
    settings.caFile = { config.certificateFiles.authorityPath }
    let faults = LocalFaults(config)
    settings.faults = faults
    settings.regionPlaces = RegionPlaces(faults?.directory).all
    settings.dashboardAssets = ProcessInfo.processInfo.environment["ATOLL_DASHBOARD_ASSETS"]
    return settings
}
