import Console
import FileAPI

/// Runs `body` and tells its file failures in the words of the verb; those of the token in the words of
/// whoever gave it: the environment, or the local cluster's file.
package func telling<Result>(
    _ operation: String, to remote: RemoteEndpoint? = nil, in directory: ClusterDirectory? = nil, _ body: () async throws -> Result
) async throws -> Result {
    do {
        return try await body()
    } catch let failure as FileFailure {
        var told = CommandFailure(failure, operation)
        // A node was asked for its state, and not for a thing of this name.
        if operation.split(separator: " ").last.map(String.init) == failure.object { told.object = remote?.address ?? "" }
        if failure.has(.tokenRejected) {
            told.object = remote?.address ?? directory?.path ?? ""
            told.hint = "give a token of this cluster: ATOLL_TOKEN, ATOLL_TOKEN_FILE or --token-file"
            if remote == nil, let directory { told.hint = "is \(directory.tokenFile) this cluster's token?" }
            if remote?.token.isEmpty == true { told.cause = "no token was given" }
        } else if remote != nil, failure.has(.needsLocalCluster) {
            if told.object == "status" { told.object = remote?.address ?? "" }
            told.hint = "check the address and that the node is running, or name another node with \(remote?.source ?? "--endpoint")"
        }
        throw told
    }
}
