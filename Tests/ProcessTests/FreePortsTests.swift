import Testing

import enum LocalCluster.FreePorts

@Suite struct FreePortsTests {
    /// Two clusters that start at the same time both find the ports free.
    @Test func portsAreTakenBeforeAnythingListensOnThem() throws {
        let (first, second) = (try FreePorts.take(5), try FreePorts.take(5))
        #expect(Set(first).isDisjoint(with: second))
    }
}
