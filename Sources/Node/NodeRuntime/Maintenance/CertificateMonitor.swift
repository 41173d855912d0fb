package import APISchema
import Dispatch
package import FileAPI
import Logging
package import NodeAPI
import Primitives
import Synchronization
package import Transport

/// Reloads the node's certificate when the files in `tls_dir` change or an update arrives, and warns before it expires.
/// It polls, because inotify misses the symbolic link swaps of Kubernetes secrets and changes on network file systems.
final class CertificateMonitor: Sendable {
    typealias Listener = @Sendable (TLSIdentity) throws -> Void

    private struct State {
        var listeners: [Listener] = []
        var https: ServerCertificate?
        /// Why the previous poll failed, and the last failure that was logged.
        var failure: String?
        var loggedFailure: String?
        var warnings: [CertificateExpiry.Warning] = []
        var nextWarning = Instant(nanoseconds: 0)
    }

    private let files: CertificateFiles
    private let queue = DispatchQueue(label: "atoll.certificates")
    private let network: PeerNetwork
    private let clock: NodeClock
    private let logger: Logger
    private let state = Mutex(State())
    private nonisolated(unsafe) let timer: any DispatchSourceTimer

    init(files: CertificateFiles, network: PeerNetwork, clock: NodeClock, logger: Logger) {
        self.files = files
        self.network = network
        self.clock = clock
        self.logger = logger
        timer = DispatchSource.makeTimerSource(queue: queue)
        warnOfExpiry()
        timer.schedule(deadline: .now() + .seconds(1), repeating: .seconds(1), leeway: .milliseconds(200))
        timer.setEventHandler { [weak self] in
            self?.reload()
            self?.warnOfExpiry()
        }
        timer.activate()
    }

    func stop() { timer.cancel() }

    /// Of the certificates in use, which may differ from the files.
    var expiry: CertificateExpiry {
        let identity = network.identity
        let https = state.withLock { $0.https }
        return CertificateExpiry(node: identity.expires, authority: identity.authorityExpires, https: https?.expires)
    }

    /// The content of `http.certificate_file`, if the node has one.
    var httpsPEM: String? { state.withLock { $0.https }?.pem }

    var metrics: [NodeStatus.Metric] {
        let current = expiry
        let times: [(String, WallTime?)] = [("node", current.node), ("ca", current.authority), ("https", current.https)]
        let trust = NodeStatus.Metric(
            name: "atoll_certificate_trust_info", help: "Always 1. The label identifies the CA keys and the revocations in use.",
            kind: .gauge, labels: [("fingerprint", network.identity.trust.fingerprint)], value: 1)
        let failing = NodeStatus.Metric(
            name: "atoll_certificate_reload_failing", help: "1 while the node cannot use its certificate files.", kind: .gauge,
            value: state.withLock { $0.loggedFailure == nil ? 0 : 1 })
        return [trust, failing]
            + times.compactMap { name, time in
                guard let time else { return nil }
                return NodeStatus.Metric(
                    name: "atoll_certificate_expiry_timestamp_seconds", help: "Unix time at which the certificate in use expires.",
                    kind: .gauge, labels: [("certificate", name)], value: Double(time.seconds))
            }
    }

    func add(_ listener: @escaping Listener) throws {
        try state.withLock { state in
            try listener(network.identity)
            state.listeners.append(listener)
        }
    }

    func watch(https: ServerCertificate) { state.withLock { $0.https = https } }

    func install(_ update: CertificateUpdate) async throws(TransportError) {
        let result: Result<Void, TransportError> = await withCheckedContinuation { continuation in
            queue.async { [self] in
                let result = Result { () throws(TransportError) in try files.install(update, replacing: network.identity) }
                reload()
                continuation.resume(returning: result)
            }
        }
        try result.get()
    }

    private func reload() {
        do {
            let next = try network.identity.replacement(in: files)
            if let next {
                try state.withLock { state in
                    try network.use(next)
                    for listener in state.listeners { try listener(next) }
                }
                logger.notice("certificate reloaded", metadata: ["expires": "\(next.expires.rfc3339)"])
            }
            try files.keepRevocations(of: network.identity)
            state.withLock { ($0.failure, $0.loggedFailure) = (nil, nil) }
        } catch {
            report("\(error)")
        }
    }

    /// Logs a failure once, and only if it lasts for two polls: the files may be in the middle of being copied.
    private func report(_ failure: String) {
        let isDue: Bool = state.withLock { state in
            defer { state.failure = failure }
            guard state.failure == failure, state.loggedFailure != failure else { return false }
            state.loggedFailure = failure
            return true
        }
        if isDue { logger.error("cannot reload the certificate; the previous one stays in use", metadata: ["reason": "\(failure)"]) }
    }

    /// Logs when the warnings change, and daily while they last.
    private func warnOfExpiry() {
        let warnings = expiry.warnings(at: clock.civil)
        let now = clock.now
        let isDue: Bool = state.withLock { state in
            guard warnings != state.warnings || now >= state.nextWarning else { return false }
            state.warnings = warnings
            state.nextWarning = now + .seconds(86_400)
            return true
        }
        guard isDue else { return }
        for warning in warnings {
            logger.log(
                level: warning.isExpired ? .error : .warning, "the \(warning.subject) \(warning.event)",
                metadata: ["hint": "renew it \(warning.remedy)"])
        }
    }
}

extension NodeConfig {
    package var certificateFiles: CertificateFiles { CertificateFiles(directory: tlsDirectory, dataDirectory: dataDirectory) }
}

extension LiveNode: CertificateService {
    package var certificatesInUse: CertificateDocument {
        let identity = network.identity
        var document = CertificateDocument(certificate: identity.certificatePEM, authorities: identity.authorityPEM)
        document.https = certificates.httpsPEM
        return document
    }

    package func install(_ update: CertificateDocument) async throws(FileFailure) {
        let signature = Hex.decode(update.signature ?? "") ?? []
        do {
            try await certificates.install(
                CertificateUpdate(certificate: update.certificate, authorities: update.authorities, signature: signature))
        } catch {
            throw FileFailure(error.code == .file ? .ioError : .invalid, operation: "install", object: "certificate", cause: "\(error)")
        }
    }

    /// Calls `listener` with the identity in use, and again after each reload.
    package func followCertificate(_ listener: @escaping @Sendable (TLSIdentity) throws -> Void) throws { try certificates.add(listener) }

    /// Includes the HTTPS listener's own certificate in the status, the metrics and the warnings about expiry.
    package func reportExpiry(of certificate: ServerCertificate) { certificates.watch(https: certificate) }

    /// The certificates that this node refuses because they are revoked, or their nodes were removed.
    package var revocations: RevocationList { network.revocations }
}
