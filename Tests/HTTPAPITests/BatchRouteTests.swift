import APIClient
import FileAPI
import NIOCore
import Primitives
import Testing

/// Content travels with `batch` and `readFiles` over plain HTTP and over the operations connection.
@Suite struct BatchRouteTests {
    @Test(arguments: [false, true]) func contentGoesBothWays(streams: Bool) async throws {
        try await Fixture.run { fixture in
            let client = streams ? fixture.streaming() : fixture.client
            let session = try await client.openSession(try await fixture.volume())
            let (a, b) = (FilePath("a")!, FilePath([0xff])!)
            let changes = [(a, 2), (b, 3)].map { (path: FilePath, length: UInt32) in
                ChangeBatch.Change(.put(path, length: length, mode: 0o644, modified: nil, refuseExisting: false))
            }
            let batch = FileOperation.batch(ChangeBatch(id: .max, changes: changes))
            let sent = try await client.perform(batch, session: session, payload: ByteBuffer(string: "aabbb"))
            #expect(sent.outcome.value == .batch(BatchResult(applied: 2)))
            let paths = [b, FilePath("missing")!, a]
            let read = try await client.perform(.readFiles(paths), session: session)
            #expect(read.outcome.value == .slices([FileSlice(offset: 0, length: 3), nil, FileSlice(offset: 3, length: 2)]))
            #expect(read.data == ByteBuffer(string: "bbbaa"))
            let digests = try await client.digests(of: paths, session: session)
            #expect(digests == [SHA256.hash(Array("bbb".utf8)), nil, SHA256.hash(Array("aa".utf8))])
            #expect(fixture.submitted == (streams ? 2 : 0))
            if streams { await client.shutdown() }
        }
    }
}
