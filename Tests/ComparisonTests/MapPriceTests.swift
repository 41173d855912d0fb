import Comparison
import Primitives
import SettingsFiles
import Testing
import Workloads

@Suite struct MapPriceTests {
    @Test(arguments: [
        ("azure", "eastus", "westus", 0.02), ("azure", "eastus", "westeurope", 0.05), ("azure", "uksouth", "japaneast", 0.05),
        ("azure", "southafricanorth", "japaneast", 0.08), ("azure", "uaenorth", "eastus", 0.08), ("azure", "brazilsouth", "eastus", 0.16),
        ("gcp", "us-east4", "northamerica-northeast1", 0.01), ("gcp", "europe-west1", "europe-west2", 0.02),
        ("gcp", "asia-east1", "asia-southeast2", 0.05), ("gcp", "us-east4", "europe-west1", 0.08),
        ("gcp", "australia-southeast1", "australia-southeast2", 0.08), ("gcp", "us-west1", "australia-southeast1", 0.15),
        ("gcp", "asia-southeast2", "europe-west1", 0.15),
    ])
    func pricesDependOnBothEnds(map: String, from: String, to: String, price: Double) throws {
        #expect(try SettingsLibrary.map(map).link(from: RegionID(from), to: RegionID(to))?.dollarsPerGigabyte == price)
    }

    @Test(arguments: [("aws", 0.02, 0.08), ("azure", 0.0, 0.08), ("gcp", 0.01, 0.1)])
    func zoneAndStoragePricesSurviveCopies(name: String, zone: Double, storage: Double) throws {
        let whole = try SettingsLibrary.map(name)
        let map = try whole.restricted(to: RegionChoice.regions(of: whole)).stretched(by: 2)
        #expect(map.zoneUSDPerGB == zone && map.storageUSDPerGiBMonth == storage && map.storageName != nil)
    }

    @Test func zoneAndStoragePricesAreOptional() throws {
        let toy = try SettingsLibrary.map("toy")
        #expect(toy.zoneUSDPerGB == nil && toy.storageUSDPerGiBMonth == nil && toy.storageName == nil)
        let text = "storage: {name: disk}\nlinks: [{between: [a, b], rtt_ms: 5}]"
        let error = #expect(throws: SettingsError.self) { try RegionMap(settings: SettingsFile.parse(text, name: "t.yaml")) }
        #expect(error?.key == "storage.usd_per_gib_month")
    }

    @Test func googleCloudDefaultsToThreeContinents() throws {
        #expect(RegionChoice.regions(of: try SettingsLibrary.map("gcp")) == ["us-east4", "europe-west1", "asia-northeast1"])
    }
}
