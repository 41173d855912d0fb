internal import FileAPI
internal import Foundation
internal import NIOCore
internal import NIOSSL
internal import Synchronization

/// The certificate authorities that a client trusts for HTTPS: the system's, and those in one more file.
///
/// The file is first read when an HTTPS request needs it. It is reread while in use, so that mounts and nodes follow a change of CA.
///
/// A client without a file that was given a plain address, usually on its own machine, takes the cluster's CA from that node. It has
/// trusted that connection with its token, and can then reach the other nodes over HTTPS. That CA is valid only for their addresses.
package final class ClientTrust: Sendable {
    package static let variable = "ATOLL_CA_FILE"
    private static let rereadInterval = Duration.seconds(1)
    private static let sizeMax = 1 << 20

    private struct Loaded {
        let pem: [UInt8]
        let configuration: TLSConfiguration
        var readAt: ContinuousClock.Instant
    }

    private static let learnedLimit = 4_096
    private static let learned = Mutex<[String: (pem: String, configuration: TLSConfiguration)]>([:])

    private let path: @Sendable () -> String?
    private let loaded = Mutex<Loaded?>(nil)

    var caFile: String? { path() }

    /// `caFile` holds certificates in PEM format. Nil stands for the file that `ATOLL_CA_FILE` names, if any.
    package init(caFile: String? = nil) {
        let file = caFile ?? Self.defaultFile
        path = { file }
    }

    /// For a file whose path can change.
    package init(following path: @escaping @Sendable () -> String?) { self.path = path }

    package static func learn(_ pem: String, for addresses: [String]) {
        let new = addresses.filter { APIAddress.isSecure($0) && learnedAuthorities(for: $0) != pem }
        guard !new.isEmpty, !pem.isEmpty, let authorities = try? NIOSSLCertificate.fromPEMBytes(Array(pem.utf8)) else { return }
        var configuration = baseConfiguration
        configuration.additionalTrustRoots = [.certificates(authorities)]
        learned.withLock { [configuration] learned in
            for address in new where learned.count < learnedLimit || learned[address] != nil { learned[address] = (pem, configuration) }
        }
    }

    package static func learnedAuthorities(for address: String) -> String? { learned.withLock { $0[address]?.pem } }

    func learnsAuthorities(from address: String) -> Bool {
        caFile == nil && (!APIAddress.isSecure(address) || Self.learnedAuthorities(for: address) != nil)
    }

    package static var defaultFile: String? { file(in: variable) }

    /// Makes `path` the default for this process and its children. Call it before any client is created.
    package static func setDefaultFile(_ path: String) {
        setenv(variable, path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path, 1)
    }

    /// Nil for a plain HTTP address. Once the file has been read, a version that is missing or invalid is ignored.
    func configuration(for address: String) throws(FileFailure) -> TLSConfiguration? {
        guard APIAddress.isSecure(address) else { return nil }
        var configuration = try ownConfiguration(for: address)
        configuration.trustRoots = SystemRoots.current
        return configuration
    }

    private func ownConfiguration(for address: String) throws(FileFailure) -> TLSConfiguration {
        if let taken = Self.learned.withLock({ $0[address]?.configuration }), caFile == nil { return taken }
        let known = loaded.withLock { $0 }
        if let known, ContinuousClock.now < known.readAt + Self.rereadInterval { return known.configuration }
        var current: Loaded
        do throws(FileFailure) { current = try load(known) } catch {
            guard let known else { throw error }
            current = known
        }
        current.readAt = .now
        loaded.withLock { [current] in $0 = current }
        return current.configuration
    }

    private static var baseConfiguration: TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.minimumTLSVersion = .tlsv12
        configuration.shutdownTimeout = .seconds(1)
        return configuration
    }

    private func load(_ known: Loaded?) throws(FileFailure) -> Loaded {
        var configuration = Self.baseConfiguration
        guard let caFile else { return Loaded(pem: [], configuration: configuration, readAt: .now) }
        func failure(_ reason: String) -> FileFailure {
            FileFailure(
                .invalid, operation: "read", object: "", cause: "cannot use the CA file \(caFile): \(reason)",
                hint: "set --ca-file or \(Self.variable) to the cluster's ca.pem")
        }
        guard let file = fopen(caFile, "re") else { throw failure(String(cString: strerror(errno))) }
        defer { fclose(file) }
        var pem = [UInt8](repeating: 0, count: Self.sizeMax)
        let count = fread(&pem, 1, Self.sizeMax, file)
        pem = Array(pem[..<count])
        if let known, known.pem == pem { return known }
        guard count > 0, let authorities = try? NIOSSLCertificate.fromPEMBytes(pem), !authorities.isEmpty else {
            throw failure("it contains no certificate in PEM format")
        }
        configuration.additionalTrustRoots = [.certificates(authorities)]
        return Loaded(pem: pem, configuration: configuration, readAt: .now)
    }

    static func file(in variable: String) -> String? {
        ProcessInfo.processInfo.environment[variable].flatMap { $0.isEmpty ? nil : $0 }
    }
}
