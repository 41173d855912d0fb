import APIClient
import APISchema
import AtollClient
import Console
import FileAPI
import FileService
import Glibc
import Primitives

/// Makes a mount use the token that its token file has now.
struct TokenWatch: Sendable {
    let file: String
    let filesystem: FilesystemID
    /// The mount's other clients are its siblings.
    let client: APIClient
    let endpoint: SessionEndpoint
    let nodes: RegionNodes

    /// False for a pipe such as `<(…)`, which can be read only once.
    static func isReadableFile(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && access(path, R_OK) == 0
    }

    /// Runs until it is cancelled. The old token stays in use for as long as the new one does not work.
    func run() async {
        var reported: String?
        while (try? await Task.sleep(for: .seconds(reported == nil ? 1 : 5))) != nil {
            guard Self.isReadableFile(file), let token = try? TokenFile.first(file), !token.isEmpty, token != client.token else {
                continue
            }
            do {
                try await adopt(token)
                Terminal.error(MountNotice.tokenReplaced.line("the mount uses the new token; the old one can be revoked"))
                reported = nil
            } catch {
                let cause = (error as? FileFailure)?.cause ?? "\(error)"
                guard !Task.isCancelled, exchange(&reported, with: token) != token else { continue }
                Terminal.error(MountNotice.tokenRefused.line("the mount keeps its old token, and will try the new one again: \(cause)"))
            }
        }
    }

    private func adopt(_ token: String) async throws {
        guard token.utf8.allSatisfy({ (0x20..<0x7f).contains($0) }) else { throw refusal("it is not printable ASCII") }
        let former = SHA256.hash(Array(client.token.utf8))
        let probe = try await check(token, former: former)
        var isRefused = false
        do throws(FileFailure) { _ = try await probe.status() } catch { isRefused = error.has(.tokenRejected) }
        try await endpoint.replaceToken(former, isRefused: isRefused) { client.replaceToken(by: token) }
    }

    /// Opens a session as the successor will. Returns a client of the node that has accepted it.
    private func check(_ token: String, former: Digest) async throws -> APIClient {
        var options = SessionOptions(readOnly: endpoint.isReadOnly)
        if filesystem.kind == .nfs { options.formerToken = former }
        var failure = refusal("no node responds")
        for candidate in nodes.candidates {
            let probe = nodes.node(candidate.address).probe
            do {
                let session = try await probe.sharingConnections(address: probe.address, token: token).session(
                    on: filesystem, options: options)
                let value = try await session.closing { session async throws -> FileValue in try await session.perform(.sessionStatus).value
                }
                guard case .session(let status) = value, status.readOnly == endpoint.isReadOnly else { throw refusal("it may not write") }
                return probe
            } catch let error as FileFailure where [.unavailable, .timedOut].contains(error.code) {
                failure = error
            }
        }
        throw failure
    }

    private func refusal(_ cause: String) -> FileFailure { FileFailure(.permissionDenied, operation: "use", object: "token", cause: cause) }
}
