import APIClient
import Console
import FileAPI
import FileService
import NIOCore

/// Uploads a pipe in one request for each window, because a node ends an HTTP request whose body pauses.
struct StreamUpload: Sendable {
    private static let windowBytes = 1 << 20
    private static let timeout = Duration.seconds(120)
    /// How often it checks the session. That keeps it open while the input pauses, and notices a node that has died.
    private static let checkInterval = Duration.seconds(2)

    private let reader: LocalReader
    private let files: Files
    private let progress: ProgressLine

    init(_ reader: LocalReader, _ files: Files, _ progress: ProgressLine) {
        self.reader = reader
        self.files = files.within(Self.timeout)
        self.progress = progress
    }

    /// The file appears whole or not at all. Returns its size.
    func put(at path: FilePath, mode: UInt32, force: Bool) async throws -> UInt64 {
        let handle = try await files.open(path, .replace(mode: mode, refuseExisting: !force)).handle
        do {
            let size = try await sendAll(to: handle)
            try await files.perform(.close(handle: handle, abandon: false))
            return size
        } catch {
            let client = clientWithoutRetries()
            _ = try? await client.perform(.close(handle: handle, abandon: true), session: files.session, within: .seconds(2))
            await client.shutdown()
            throw error
        }
    }

    /// A session ends with its node, so a retry would only delay the error.
    private func clientWithoutRetries() -> APIClient {
        files.client.sibling(files.client.address, options: APIClientOptions(retryFor: .zero))
    }

    /// A read of a pipe cannot be cancelled, so these are no child tasks: the first failure is thrown without waiting for more input.
    private func sendAll(to handle: HandleID) async throws -> UInt64 {
        let (results, end) = AsyncThrowingStream<UInt64, any Error>.makeStream(bufferingPolicy: .bufferingOldest(1))
        let sender = Task {
            do { end.yield(try await send(to: handle) { end.finish(throwing: $0) }) } catch { end.finish(throwing: error) }
        }
        let checker = Task {
            let client = clientWithoutRetries()
            do {
                while true {
                    try await Task.sleep(for: Self.checkInterval)
                    _ = try await client.perform(.sessionStatus, session: files.session, within: Self.timeout)
                }
            } catch { end.finish(throwing: error) }
            await client.shutdown()
        }
        defer { for task in [sender, checker] { task.cancel() } }
        for try await size in results { return size }
        throw CancellationError()
    }

    private func send(to handle: HandleID, failed: @escaping @Sendable (any Error) -> Void) async throws -> UInt64 {
        try await withThrowingTaskGroup(of: TaskWindow.Weight.self, returning: UInt64.self) { group in
            var window = TaskWindow()
            var input = reader.buffers(progress).makeAsyncIterator()
            var pending = ByteBuffer()
            var offset: UInt64 = 0
            var isOver = false
            while !isOver {
                if let piece = try await input.next() { pending.writeImmutableBuffer(piece) } else { isOver = true }
                guard pending.readableBytes >= (isOver ? 1 : Self.windowBytes) else { continue }
                try await window.start(.batch, in: &group) { [pending, offset] in
                    do { _ = try await files.perform(.write(handle: handle, offset: offset), payload: pending) } catch {
                        failed(error)
                        throw error
                    }
                }
                offset += UInt64(pending.readableBytes)
                pending = ByteBuffer()
            }
            while try await group.next() != nil {}
            return offset
        }
    }
}
