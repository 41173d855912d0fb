import APIClient
import Console
import FileAPI
import Foundation

/// The Atoll cluster of a plugin. Each call brings its own token.
struct ClusterAccess: Sendable {
    private let addresses: [String]
    let caFile: String?

    /// As `--endpoint` takes it.
    var endpoint: String { addresses.joined(separator: ",") }

    init(endpoint: String, caFile: String?) throws {
        do throws(FileFailure) { addresses = try APIAddress.parseList(endpoint) } catch {
            throw CommandFailure.usage("csi", "--endpoint", error.cause, hint: "give https://HOST:PORT")
        }
        if let caFile { _ = try LocalFiles.text(caFile) }
        self.caFile = caFile
    }

    /// The first line of the Secret's key, as in a token file. `reference` is the field that names the Secret.
    static func token(in secrets: [String: String], _ subject: String, reference: String) throws -> String {
        let token = secrets["token"]?.split(whereSeparator: \.isNewline).first?.trimmingCharacters(in: .whitespaces) ?? ""
        guard (1...4_096).contains(token.utf8.count), token.utf8.allSatisfy({ (0x20..<0x7f).contains($0) }) else {
            throw RPCError(
                .invalidArgument, "\(subject): the token is missing or not ASCII; \(reference) must name a Secret with the key 'token'")
        }
        return token
    }

    func withClient<Value>(_ token: String, _ body: (APIClient) async throws -> Value) async throws -> Value {
        let options = APIClientOptions(timeout: .seconds(20), retryFor: .seconds(3))
        let trust = ClientTrust(caFile: caFile)
        let address = try await EndpointChoice.choose(among: addresses, trust: trust)
        let client = APIClient(address: address, token: token, options: options, trust: trust)
        defer { Task { await client.shutdown() } }
        return try await body(client)
    }
}
