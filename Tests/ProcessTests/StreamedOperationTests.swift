import APIClient
import FileAPI
import Foundation
import Primitives
import Testing

extension Processes {
    /// Operations over connections that carry nothing else, of a node that ends.
    @Suite(.serialized) struct StreamedOperationTests {
        @Test func aNodeThatIsKilled() async throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            let made = LocalCluster.json(cluster.run(["nfs", "create", "share", "--json"]))
            let share = try #require((made["id"] as? String).flatMap { FilesystemID($0) })
            let node = cluster.nodes[0]
            var options = APIClientOptions(connectTimeout: .seconds(2), retryFor: .zero)
            options.streamsOperations = true
            let client = cluster.client(node, options: options)
            func lock() async throws -> (SessionID, FileOperation) {
                let session = try await client.openSession(share)
                let mode = OpenMode.create(mode: 0o644, exclusive: false, truncate: false)
                let answer = try await client.perform(.open(path: FilePath("f")!, mode: mode), session: session)
                guard case .opened(let handle, _) = answer.outcome.value else { throw LocalCluster.Failure(what: "\(answer)") }
                return (session, .lock(handle: handle, range: LockRange(start: 0, length: .max), exclusive: true, wait: true))
            }
            let (holder, held) = try await lock()
            _ = try await client.perform(held, session: holder)
            let (other, wanted) = try await lock()
            let waiting = Task { () -> FileFailure? in
                do throws(FileFailure) {
                    _ = try await client.perform(wanted, session: other, within: .seconds(600))
                    return nil
                } catch { return error }
            }
            #expect(await LocalCluster.eventually { try await client.waits().contains { $0.operation == "lock" } })
            // It is in nobody's way.
            _ = try await client.perform(.statistics, session: holder)

            #expect(cluster.run(["fault", "kill", node.name]).status == 0)
            let failure = await waiting.value
            #expect(failure?.code == .unavailable, "\(failure.debugDescription)")
            do throws(FileFailure) {
                _ = try await client.perform(.statistics, session: holder)
                Issue.record("a node that is gone has answered")
            } catch { #expect(error.cause.hasPrefix("nothing listens at"), "\(error)") }

            #expect(cluster.run(["fault", "restart", node.name]).status == 0)
            let isBack = await LocalCluster.eventually {
                let session = try await client.openSession(share)
                return try await client.perform(.stat(path: FilePath("f")!, followLinks: true), session: session).data == nil
            }
            #expect(isBack)
            await client.shutdown()
        }
    }
}
