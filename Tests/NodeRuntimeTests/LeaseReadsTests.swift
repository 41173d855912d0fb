import Consensus
import Foundation
import NodeAPI
import NodeCore
import Testing

@testable import NodeRuntime

@Suite struct LeaseReadsTests {
    private func leaseReads(_ setting: String) throws -> Bool {
        let text = """
            {\(setting) "node": {"id": 1, "name": "n", "region": "r"}, "cluster": {"id": "c", "name": "c"},
             "data_dir": "d", "tls_dir": "t", "gossip_key_file": "g", "admin_token_file": "a"}
            """
        let config = try JSONDecoder().decode(NodeConfig.self, from: Data(text.utf8))
        return NodeParts.coreSettings(config).raft.leaseReads
    }

    @Test func theConfigurationKeyReachesRaft() throws {
        let byDefault = try leaseReads("")
        let turnedOff = try leaseReads("\"lease_reads\": false,")
        #expect(byDefault)
        #expect(!turnedOff)
    }
}
