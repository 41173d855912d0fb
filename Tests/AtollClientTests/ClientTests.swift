import FileAPI
import Foundation
import NIOCore
import Synchronization
import Testing

@testable import AtollClient

@Suite struct ClientTests {
    private func withFolder(_ body: (URL) async throws -> Void) async throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("atoll-client-\(UInt64.random(in: 0 ... .max))")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: false)
        defer { try? FileManager.default.removeItem(at: folder) }
        try await body(folder)
    }

    @Test(arguments: [[], ["node"], ["ftp://node:1"], ["node:70000"], ["node/path:1"]])
    func invalidEndpointsAreRejected(endpoints: [String]) async {
        #expect(await code { try await Client.connect(endpoints: endpoints, token: "") } == .invalid)
    }

    @Test func invalidSettingsAreRejected() async throws {
        try await FakeCluster.run { cluster in
            #expect(await code { try await Client.connect(endpoints: cluster.addresses, token: "wrong") } == .permissionDenied)
            #expect(await code { try await Client.connect(endpoints: cluster.addresses, token: "two\nlines") } == .invalid)
            #expect(await code { try await cluster.open(Client.Options(timeout: .zero)) } == .invalid)
            #expect(await code { try await Client.connect(variables: [:], options: Client.Options()) } == .invalid)
        }
    }

    @Test(arguments: [false, true])
    func staleDataIsReported(isCutOff: Bool) async throws {
        final class Warnings: Sendable { let all = Mutex<[String]>([]) }
        try await FakeCluster.run { cluster in
            cluster.state.withLock { $0.volume.isCutOff = isCutOff }
            let warnings = Warnings()
            var options = Client.Options()
            options.onStaleData = { warning in warnings.all.withLock { $0.append(warning) } }
            let volume = try await cluster.open(options)
            let mayBeStale = try await volume.mayBeStale()
            let count = warnings.all.withLock { $0.count }
            #expect(mayBeStale == isCutOff)
            #expect(count == (isCutOff ? 1 : 0))
            await volume.close()
        }
    }

    @Test func variablesNameTheCluster() async throws {
        try await FakeCluster.run { cluster in
            try await withFolder { folder in
                let file = folder.appendingPathComponent("token")
                let variables = [
                    "ATOLL_ENDPOINT": "http://\(cluster.addresses[0])/", "ATOLL_TOKEN": "wrong", "ATOLL_TOKEN_FILE": file.path,
                    "ATOLL_ENVIRONMENT": "staging",
                ]
                #expect(await code { try await Client.connect(variables: variables, options: Client.Options()) } == .notFound)
                try Data("\(FakeCluster.token)\n".utf8).write(to: file)
                let client = try await Client.connect(variables: variables, options: Client.Options())
                #expect(try await client.volumeInfo("data").region == "here")
                #expect(cluster.state.withLock { $0.requests.last }?.contains("environment=staging") == true)
                #expect(await code { try await client.openVolume("other") } == .notFound)
            }
        }
    }

    @Test(arguments: [0, 1, PathSession.window, PathSession.window + 1])
    func contentRoundTrips(size: Int) async throws {
        try await FakeCluster.run { cluster in
            try await withFolder { folder in
                let (volume, data, local) = (try await cluster.open(), sample(size), folder.appendingPathComponent("file"))
                try await volume.write(data, to: "a")
                try await volume.download("a", to: local)
                try await volume.upload(local, to: "b")
                #expect(try await volume.read("b") == data)
                #expect(try await volume.read("b", range: 1..<UInt64.max) == data.dropFirst())
                #expect(try await volume.read("b", range: 0..<1) == data.prefix(1))
                #expect(try await volume.stat("b").size == UInt64(size))
            }
        }
    }

    @Test func aListingJoinsItsPagesInOrder() async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            for name in ["c", "a", "d", "b/inner", "e"] { try await volume.write(Data(), to: name) }
            let entries = try await volume.list()
            #expect(entries.map(\.name) == ["a", "b", "c", "d", "e"])
            #expect(entries[1].kind == .directory && entries[0].modified == Date(timeIntervalSince1970: 1.5))
        }
    }

    @Test func failedTransfersLeaveNothingBehind() async throws {
        try await FakeCluster.run { cluster in
            try await withFolder { folder in
                let volume = try await cluster.open()
                try await volume.write(Data("old".utf8), to: "a")
                #expect(await code { try await volume.write(Data(), to: "a", overwrite: false) } == .alreadyExists)
                #expect(await code { try await volume.write(Data(), to: "../a") } == .invalid)
                #expect(await code { try await volume.write(Data(), to: "/") } == .isDirectory)
                #expect(await code { try await volume.upload(folder, to: "a") } == .isDirectory)
                #expect(await code { try await volume.upload(folder.appendingPathComponent("missing"), to: "a") } == .notFound)
                #expect(await code { try await volume.download("missing", to: folder.appendingPathComponent("file")) } == .notFound)
                try await volume.commit()
                #expect(cluster.committed == ["/a"])
                #expect(try await volume.read("a") == Data("old".utf8))
                #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == [])
            }
        }
    }

    @Test func aWriteThatTheNodeLostKeepsTheOldContent() async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            try await volume.write(Data("old".utf8), to: "a")
            cluster.state.withLock { $0.volume.losesWrites = true }
            #expect(await code { try await volume.write(Data("new".utf8), to: "a") } == .ioError)
            #expect(try await volume.read("a") == Data("old".utf8))
            #expect(try await volume.list().map(\.name) == ["a"])
        }
    }

    @Test func aCommitFailsWhileATemporaryFileRemains() async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            try await volume.write(Data(), to: "a")
            cluster.state.withLock { $0.refuses = { if case .remove = $0 { true } else { false } } }
            #expect(await code { try await volume.write(Data(), to: "a", overwrite: false) } == .alreadyExists)
            #expect(await code { try await volume.commit() } == .noSpace)
            cluster.state.withLock { $0.refuses = nil }
            try await volume.commit()
            #expect(cluster.committed == ["/a"])
        }
    }

    @Test func closingDuringAnUploadRemovesItsTemporaryFile() async throws {
        try await FakeCluster.run { cluster in
            let share = try await Client.connect(endpoints: cluster.addresses, token: FakeCluster.token).openNetworkFileSystem("data")
            let session = share.session
            let endlessUpload = Task {
                await code {
                    try await session.run("upload", .change) { call in
                        try await session.write(FilePath("a")!, permissions: 0o644, overwrite: true, call) {
                            try await Task.sleep(for: .milliseconds(50))
                            return ByteBuffer(bytes: [1])
                        }
                    }
                }
            }
            #expect(await eventually { (try? await share.list().count) == 1 })
            await share.close()
            #expect(await endlessUpload.value == .badHandle)
            #expect(cluster.state.withLock { $0.pathsAtClose } == [])
        }
    }

    @Test func aTruncatedFileIsNotDownloaded() async throws {
        try await FakeCluster.run { cluster in
            try await withFolder { folder in
                let volume = try await cluster.open()
                try await volume.write(sample(10), to: "a")
                cluster.state.withLock { $0.volume.readableBytes = 5 }
                #expect(await code { try await volume.download("a", to: folder.appendingPathComponent("file")) } == .stale)
                #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == [])
            }
        }
    }

    @Test func aDeviceIsNotUploaded() async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            #expect(await code { try await volume.upload(URL(fileURLWithPath: "/dev/null"), to: "a") } == .invalid)
        }
    }

    /// A commit must not publish the temporary file, whether the write goes on or is cancelled.
    @Test(arguments: [false, true])
    func aCommitWaitsForARunningWrite(cancels: Bool) async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            cluster.state.withLock { $0.stalls = { if case .write = $0 { true } else { false } } }
            let write = Task { await code { try await volume.write(sample(10), to: "a") } }
            #expect(await eventually { cluster.state.withLock { $0.stalled > 0 } })
            let commit = Task { try await volume.commit() }
            if cancels {
                write.cancel()
                #expect(await write.value == .cancelled)
            }
            #expect(try await volume.list().count == 1)
            #expect(await eventually { cluster.state.withLock { $0.stalled > 2 } })
            cluster.state.withLock { $0.stalls = nil }
            _ = try await commit.value
            #expect(cluster.committed == (cancels ? [] : ["/a"]))
        }
    }

    @Test func aSessionEndsWhenClosedOrReleased() async throws {
        try await FakeCluster.run { cluster in
            let volume = try await cluster.open()
            await volume.close()
            await volume.close()
            #expect(cluster.sessions == 0)
            #expect(await code { try await volume.list() } == .badHandle)
            try await cluster.open().write(Data(), to: "forgotten")
            #expect(await eventually { cluster.sessions == 0 })
        }
    }

    @Test func aBarrierThatTimesOutReopensTheGate() async throws {
        let gate = CallGate()
        try await gate.enter(.read, until: .now)
        try await gate.enter(.commit, until: .now)
        await #expect(throws: FileFailure.self) { try await gate.enter(.change, until: .now) }
        gate.leave(.commit)
        await #expect(throws: FileFailure.self) { try await gate.enter(.exclusive, until: .now) }
        try await gate.enter(.change, until: .now)
    }
}
