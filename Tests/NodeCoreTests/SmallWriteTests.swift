import FileAPI
import Primitives
import Testing

@testable import NodeCore

/// Scattered small writes from another region, in virtual time.
@Suite struct SmallWriteTests {
    @Test(arguments: [true, false]) func onlyTheModelledClientWaitsForItsWindow(asksOnce: Bool) throws {
        let regions = [1, 2].map { "r\($0)" }
        let cluster = TestCluster(regions.map { .init(name: $0, nodes: 1) }, roundTrip: { $0 == $1 ? 1 : 100 }, seed: 5)
        try #require(cluster.settle())
        let id = try cluster.create(.nfs, "s", region: regions[0], on: 1)
        try #require(cluster.run(for: .seconds(30)) { cluster.leader(of: id) != nil })
        var options = SessionOptions(attributeCache: .zero)
        options.asksOnce = asksOnce
        let session = try cluster.open(id, on: 1, options: options)
        let path = FilePath(components: [Array("f".utf8)])
        let create = FileOperation.open(path: path, mode: .create(mode: 0o644, exclusive: true, truncate: false))
        guard case .opened(let handle, _) = try cluster.perform(create, session, on: 1).outcome.value else {
            Issue.record("the file was not opened")
            return
        }
        let began = cluster.now
        var model = [UInt8](repeating: 0, count: 60)
        // The last four overwrite earlier ones that are still in flight.
        for number in 0..<24 {
            let (offset, bytes) = (number % 20 * 3 + 1, [UInt8](repeating: UInt8(number + 1), count: 2))
            _ = try cluster.perform(.write(handle: handle, offset: UInt64(offset)), session, on: 1, bytes: bytes)
            model.replaceSubrange(offset..<offset + 2, with: bytes)
        }
        #expect((cluster.now < began + .milliseconds(200)) == asksOnce)
        #expect(try cluster.perform(.read(handle: handle, offset: 0, length: 100), session, on: 1).data == model)
    }
}
