import Foundation
import Testing

extension Processes {
    /// What these tests stand on: hundreds of commands are run by one process.
    @Suite(.serialized) struct HarnessTests {
        @Test func commandsLeaveNoFilesOpen() throws {
            func open() throws -> Int { try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").count }
            #expect(LocalCluster.run(["--version"]).status == 0)
            let before = try open()
            for _ in 0..<20 { #expect(LocalCluster.run(["--version"]).status == 0) }
            let after = try open()
            #expect(after < before + 10, "\(before) files open before, \(after) after")
        }

        @Test func testsShareNodesButNoFiles() throws {
            let first = try LocalCluster.shared(regions: ["a"])
            defer { first.end() }
            let second = try LocalCluster.shared(regions: ["a"])
            defer { second.end() }
            #expect(first.directory == second.directory && first.folder != second.folder)
            for cluster in [first, second] { #expect(cluster.run(["volume", "create", "data"]).status == 0) }
            #expect(first.run(["volume", "put", "data", "-", "/f"], input: Data("x".utf8)).status == 0)
            first.end()
            let list = second.run(["volume", "ls", "data"])
            #expect(list.status == 0 && list.output.isEmpty, "\(list)")
        }
    }
}
