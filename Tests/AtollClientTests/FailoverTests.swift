import AtollClient
import Foundation
import Testing

/// Finding another node through the HTTP API. `MountStackFailoverTests` covers staged changes, against real node cores.
@Suite struct FailoverTests {
    @Test func theSnapshotSurvivesAndAReloadMovesIt() async throws {
        try await FakeCluster.run { cluster in
            let (reader, writer) = (try await cluster.open(), try await cluster.open())
            try await writer.write(Data(), to: "first")
            try await writer.commit()
            #expect(try await reader.reload() == 1)
            try await writer.write(Data(), to: "second")
            try await writer.commit()
            cluster.kill(0)
            #expect(try await reader.list().map(\.name) == ["first"])
            #expect(try await reader.reload() == 2)
        }
    }

    @Test func oneEndpointIsEnoughToFindTheOthers() async throws {
        try await FakeCluster.run { cluster in
            let client = try await Client.connect(endpoints: [cluster.addresses[0]], token: FakeCluster.token)
            cluster.kill(0)
            #expect(try await client.listVolumes().map(\.name) == ["data"])
        }
    }

    @Test func callsTimeOutWithoutANode() async throws {
        try await FakeCluster.run { cluster in
            // The timeout also applies to connecting, which must succeed on a busy machine.
            let options = Client.Options(timeout: .seconds(10))
            let volume = try await cluster.open(options)
            cluster.kill(0)
            cluster.kill(1)
            #expect(await code { try await volume.stat("/") } == .timedOut)
            await volume.close()
            let refused = await code { try await cluster.open(Client.Options(timeout: .milliseconds(200))) }
            #expect(refused == .unavailable || refused == .timedOut)
        }
    }

}
