import APIClient
import Console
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

    /// Nil where a local cluster is meant.
    package static func named(by options: any ClusterSelection, _ operation: String) throws -> RemoteEndpoint? {
        let environment = ProcessInfo.processInfo.environment
        let source = options.endpoint == nil ? "ATOLL_ENDPOINT" : "--endpoint"
        guard let text = options.endpoint ?? (options.dataDirectory == nil ? environment["ATOLL_ENDPOINT"] : nil) else { return nil }
        guard let address = APIAddress.parse(text) else {
            throw CommandFailure.usage(operation, source, "\"\(text)\" is not a valid host:port", hint: "give the HTTP address of a node")
        }
        var token = environment["ATOLL_TOKEN"] ?? ""
        if let file = options.tokenFile ?? environment["ATOLL_TOKEN_FILE"] {
            let given = options.tokenFile == nil ? "ATOLL_TOKEN_FILE" : "--token-file"
            token = try LocalFiles.naming(operation, "\(given) \(file)", hint: "name the file that holds the token") {
                try TokenFile.first(file)
            }
        }
        return RemoteEndpoint(address: address, token: token, source: source)
    }
}
