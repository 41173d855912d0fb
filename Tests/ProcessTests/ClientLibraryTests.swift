import AtollClient
import Foundation
import Testing

extension Processes {
    /// The public Swift API against a real cluster.
    @Suite(.serialized) struct ClientLibraryTests {
        private static let large = Data((0..<3 << 20).lazy.map { UInt8($0 % 251) })

        private func code<Value>(_ body: () async throws -> Value) async -> AtollError.Code? {
            do {
                _ = try await body()
                return nil
            } catch {
                return (error as? AtollError)?.code
            }
        }

        @Test func bothKindsWorkAndSurviveTheLossOfTheirNode() async throws {
            let cluster = try LocalCluster(regions: ["us-east-1"], nodesPerRegion: 3)
            defer { cluster.end() }
            let endpoints = [cluster.nodes[0].http]
            #expect(await code { try await Client.connect(endpoints: endpoints, token: "wrong") } == .permissionDenied)
            for other in cluster.nodes.dropFirst() {
                #expect(await LocalCluster.eventually { await cluster.view(of: cluster.nodes[0])[other.id] == "alive" })
            }
            let client = try await Client.connect(
                endpoints: endpoints, token: cluster.token, options: Client.Options(timeout: .seconds(60)))
            try await checkCatalog(client)
            let (volume, share) = (try await client.openVolume("data"), try await client.openNetworkFileSystem("share"))
            try await checkFiles(volume, cluster.folder)
            try await checkFiles(share, cluster.folder)
            try await checkVersions(volume, client)

            try await volume.write(Self.large, to: "staged/large")
            try await volume.rename("shared", to: "staged/renamed")
            #expect(cluster.run(["fault", "kill", cluster.nodes[0].name]).status == 0)
            #expect(try await volume.commit().changes > 0)
            try await share.write(Data("after".utf8), to: "after")
            #expect(try await share.read("after") == Data("after".utf8))

            let reader = try await client.openVolume("data", readOnly: true)
            try await reader.reload()
            #expect(try await reader.list("staged").map(\.name) == ["large", "renamed"])
            #expect(try await reader.read("staged/large") == Self.large)
            #expect(await code { try await reader.write(Data(), to: "refused") } == .readOnly)
            for session in [volume, share, reader] { await session.close() }
            try await client.deleteVolume("data")
            try await client.deleteNetworkFileSystem("share")
            #expect(await code { try await client.volumeInfo("data") } == .notFound)
        }

        private func checkCatalog(_ client: Client) async throws {
            let created = try await client.createVolume("data")
            #expect(await code { try await client.createVolume("data") } == .alreadyExists)
            #expect(try await client.createVolume("data", allowExisting: true).id == created.id)
            try await client.createNetworkFileSystem("share")
            #expect(try await client.listVolumes().map(\.id) == [created.id])
            #expect(try await client.listNetworkFileSystems().map(\.name) == ["share"])
            #expect(try await client.networkFileSystemInfo("share").region == "us-east-1")
            #expect(await code { try await client.openVolume("missing") } == .notFound)
        }

        private func checkFiles(_ files: RemoteFileSystem, _ folder: URL) async throws {
            let local = folder.appendingPathComponent("local")
            #expect(await code { try await files.read("missing") } == .notFound)
            try await files.write(Self.large, to: "/a/b/first", permissions: 0o600)
            try await files.download("a/b/first", to: local)
            try await files.upload(local, to: "a/b/second")
            #expect(try await files.read("a/b/second", range: 1_000_000..<2_500_000) == Self.large[1_000_000..<2_500_000])
            #expect(await code { try await files.write(Data(), to: "a/b/first", overwrite: false) } == .alreadyExists)
            #expect(await code { try await files.read("a") } == .isDirectory)
            let first = try await files.stat("a/b/first")
            #expect(first.kind == .file && first.size == UInt64(Self.large.count) && first.permissions == 0o600)
            try await files.write(Data(), to: "a/b/first")
            #expect(try await files.read("a/b/first").isEmpty)
            for _ in 0..<2 { try await files.makeDirectory("a/b/c") }
            try await files.rename("a/b/second", to: "a/b/c/moved")
            #expect(try await files.list("a/b").map(\.name) == ["c", "first"])
            #expect(await code { try await files.remove("a") } == .notEmpty)
            try await files.remove("a", recursive: true)
            #expect(try await files.list().isEmpty)
        }

        private func checkVersions(_ volume: Volume, _ client: Client) async throws {
            let other = try await client.openVolume("data")
            try await other.write(Data("theirs".utf8), to: "shared")
            let theirs = try await other.commit(message: "first")
            #expect(await code { try await volume.stat("shared") } == .notFound)
            try await volume.write(Data("ours".utf8), to: "shared")
            #expect(await code { try await volume.reload() } == .conflict)
            #expect(await code { try await volume.commit(ifUnchanged: true) } == .conflict)
            let ours = try await volume.commit()
            #expect(ours.conflicts.map(\.path) == ["/shared"] && ours.conflicts.first?.losingVersion == theirs.version)
            #expect(try await other.reload() == ours.version)
            #expect(try await other.read("shared") == Data("ours".utf8))
            await other.close()
        }
    }
}
