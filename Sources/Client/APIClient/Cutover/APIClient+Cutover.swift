package import APISchema
package import FileAPI
internal import NIOHTTP1
package import Primitives

extension APIClient {
    package func writeState(of id: FilesystemID) async throws(FileFailure) -> WriteState {
        let call = Call(.GET, "/v1/filesystems/\(id)/write-mode", object: id.description)
        return try WriteState(json: try await json(call))
    }

    /// Fails with `conflict` unless `wanted` is the current state, or the one after it.
    package func setWriteState(of id: FilesystemID, to wanted: WriteState) async throws(FileFailure) {
        let call = Call(.PUT, "/v1/filesystems/\(id)/write-mode", object: id.description, isRepeatable: true).with { wanted.write(to: &$0) }
        _ = try await json(call)
    }

    package func writers(of id: FilesystemID, local: Bool = false) async throws(FileFailure) -> WriterList {
        let call = Call(.GET, "/v1/filesystems/\(id)/writers\(local ? "?local=true" : "")", object: id.description)
        return try WriterList(json: try await json(call))
    }

    /// Gives `id` the name of `holder`, and `holder` the name `holderName`, in one step.
    package func takeName(of holder: FilesystemReport, for id: FilesystemID, renamingItTo holderName: String) async throws(FileFailure)
        -> FilesystemReport
    {
        let call = Call(.POST, "/v1/filesystems/\(id)/take-name", object: id.description, isRepeatable: true).with { writer in
            writer.object {
                $0.field("name", holder.label)
                $0.field("holder", holder.id.description)
                $0.field("holder_name", holderName)
            }
        }
        return try FilesystemReport(json: try await json(call))
    }
}
