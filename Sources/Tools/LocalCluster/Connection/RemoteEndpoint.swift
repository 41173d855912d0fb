import APIClient
import Console
import FileAPI
import Foundation
import Primitives

/// A node that the command line or the environment names, of a cluster that need not be on this machine.
package struct RemoteEndpoint: Sendable {
    /// `host:port` or `https://host:port`.
    package let address: String
    /// Empty where none is given.
    package let token: String
    /// Where the address came from, for errors.
    let source: String
    /// All that were given, with `address`.
    var listed: [String] = []

    /// Nil where a local cluster is meant. Of several endpoints it chooses one that answers, in `region` if that is given.
    /// The choice takes at most half of the command's `limit`.
    package static func named(by options: any ClusterSelection, in region: String? = nil, limit: Duration? = nil, _ operation: String)
        async throws
        -> RemoteEndpoint?
    {
        guard let (addresses, token, source) = try given(by: options, operation) else { return nil }
        do throws(FileFailure) {
            let address = try await EndpointChoice.choose(
                among: addresses, in: region.map { EndpointChoice.Region($0, token: token) },
                within: min(EndpointChoice.timeout, limit.map { $0 / 2 } ?? EndpointChoice.timeout))
            return RemoteEndpoint(address: address, token: token, source: source, listed: addresses)
        } catch {
            var failure = CommandFailure(error, operation)
            failure.object = source
            throw failure
        }
    }

    /// Whether `named` would return a node. It sends no request.
    package static func isNamed(by options: any ClusterSelection, _ operation: String) throws -> Bool {
        try given(by: options, operation) != nil
    }

    private static func given(by options: any ClusterSelection, _ operation: String) throws -> (
        addresses: [String], token: String, source: String
    )? {
        let environment = ProcessInfo.processInfo.environment
        let source = options.endpoint == nil ? "ATOLL_ENDPOINT" : "--endpoint"
        guard let text = options.endpoint ?? (options.dataDirectory == nil ? environment["ATOLL_ENDPOINT"] : nil) else { return nil }
        let addresses: [String]
        do throws(FileFailure) { addresses = try APIAddress.parseList(text) } catch {
            throw CommandFailure.usage(operation, source, error.cause, hint: "give the HTTP address of a node")
        }
        var token = environment["ATOLL_TOKEN"] ?? ""
        if let file = options.tokenFile ?? environment["ATOLL_TOKEN_FILE"] {
            let given = options.tokenFile == nil ? "ATOLL_TOKEN_FILE" : "--token-file"
            token = try LocalFiles.naming(operation, "\(given) \(file)", hint: "name the file that holds the token") {
                try TokenFile.first(file)
            }
        }
        return (addresses, token, source)
    }
}
