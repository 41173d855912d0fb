package import FileAPI
internal import FileService
package import NIOCore

extension APIClient {

    /// The content of the files of one `BatchBudget`. Nil for a file that has to be read by itself, as in `FileValue.slices`.
    package func contents(of paths: [FilePath], session: SessionID) async throws(FileFailure) -> [ByteBuffer?] {
        let reply = try await perform(.readFiles(paths), session: session, within: BatchBudget.timeout)
        guard case .slices(let slices) = reply.outcome.value, slices.count == paths.count else {
            throw unexpectedResponse(to: "read_files")
        }
        let data = reply.data ?? ByteBuffer()
        return slices.map { slice in slice.flatMap { data.getSlice(at: data.readerIndex + Int($0.offset), length: Int($0.length)) } }
    }

    func unexpectedResponse(to operation: String) -> FileFailure {
        FileFailure(.ioError, operation: operation, object: "node", cause: "unexpected response from \(address)")
    }
}
