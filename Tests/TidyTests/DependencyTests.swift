import Foundation
import Testing

@Suite struct DependencyTests {
    private struct Resolved: Decodable {
        struct Pin: Decodable {
            let identity: String
            let state: [String: String]
        }

        let pins: [Pin]
    }

    /// The build has written `Package.resolved`.
    @Test func theManifestPinsEveryPackage() throws {
        let manifest = try String(contentsOf: ImportTests.root.appendingPathComponent("Package.swift"), encoding: .utf8).lowercased()
        let resolved = try Data(contentsOf: ImportTests.root.appendingPathComponent("Package.resolved"))
        let pins = try JSONDecoder().decode(Resolved.self, from: resolved).pins
        #expect(pins.contains { $0.identity == "swift-atomics" })
        for pin in pins {
            let version = try #require(pin.state["version"])
            let forms = ["/\(pin.identity)\", exact: \"\(version)\"", "(\"\(pin.identity)\", \"\(version)\","]
            #expect(forms.contains(where: manifest.contains), "add \(pin.identity) \(version) to `indirect` in Package.swift")
        }
    }
}
