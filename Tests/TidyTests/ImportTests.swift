import Foundation
import Testing

/// The architecture as a test: who may import whom, and what the pure targets must never touch
/// (docs/internals/architecture.md). It reads the sources, so that it also sees what compiles.
@Suite struct ImportTests {
    /// What each target may import of the project's own; a target that is missing here is a fault.
    static let table: [String: Set<String>] = [
        "Primitives": ["COpenSSL"],
        "Chunks": ["CISAL", "CVector", "Primitives"],
        "Framing": [],
        "Encryption": ["COpenSSL", "Primitives"],
        "FileAPI": ["Primitives"],
        "APISchema": ["Primitives", "FileAPI"],
        "FileService": ["Primitives", "FileAPI"],
        "FileTrace": ["Primitives", "FileAPI"],
        "S3Protocol": ["CExpat", "CISAL", "COpenSSL", "Primitives", "Chunks", "APISchema"],
        "Catalog": ["Primitives"],
        "Consensus": ["Primitives"],
        "Namespace": ["Primitives"],
        "FileServer": ["Primitives", "FileAPI", "Namespace"],
        "Membership": ["Primitives"],
        "Placement": ["Primitives", "Catalog"],
        "NodeCore": ["Primitives", "FileAPI", "Catalog", "Consensus", "Namespace", "FileServer", "Membership", "Placement"],
        "NodeAPI": ["Primitives", "FileAPI", "APISchema", "FileService", "Catalog"],
        "Storage": ["COpenSSL", "CSQLite", "CZstd", "CLinux", "Primitives", "Chunks", "Encryption", "APISchema"],
        "ReplicaStorage": ["Primitives", "Consensus", "Namespace", "NodeCore", "Storage"],
        "Transport": ["COpenSSL", "Primitives", "Framing"],
        "NodeRuntime": [
            "Primitives", "Chunks", "FileAPI", "APISchema", "FileService", "Catalog", "Consensus", "Namespace", "FileServer", "Membership",
            "Placement", "NodeCore", "NodeAPI", "Storage", "ReplicaStorage", "Transport", "Encryption",
        ],
        "APIClient": ["Primitives", "Framing", "FileAPI", "APISchema", "FileService"],
        "AtollClient": ["CLinux", "Primitives", "FileAPI", "APISchema", "FileService", "APIClient"],
        "S3Client": ["Primitives", "APISchema", "S3Protocol", "Storage"],
        "Dashboard": ["DashboardAssets"],
        "FUSEMount": ["CFuse", "Primitives", "Chunks", "FileAPI", "FileService", "FileTrace"],
        "HTTPAPI": [
            "Primitives", "Framing", "FileAPI", "APISchema", "FileService", "Catalog", "Placement", "NodeAPI", "Transport", "APIClient",
            "Dashboard",
        ],
        "S3Gateway": [
            "Primitives", "FileAPI", "APISchema", "FileService", "S3Protocol", "Catalog", "NodeAPI", "Transport", "APIClient", "HTTPAPI",
        ],
        "NFSProtocol": ["Primitives", "FileAPI"],
        "NFSServer": ["Primitives", "FileAPI", "FileService", "Catalog", "NodeAPI", "Storage", "Transport", "NFSProtocol"],
        "Workloads": ["Primitives", "FileAPI", "FileTrace"],
        "Reports": ["Primitives", "Workloads"],
        "Simulation": [
            "Primitives", "FileAPI", "Catalog", "Consensus", "Namespace", "FileServer", "Membership", "Placement", "NodeCore",
            "NFSProtocol", "Workloads",
        ],
        "SettingsFiles": ["Primitives", "Workloads", "BuiltinAssets"],
        "Comparison": [
            "Primitives", "FileAPI", "FileService", "FileTrace", "Catalog", "Placement", "Workloads", "Reports", "Simulation",
            "SettingsFiles",
        ],
        "StorageSimulation": [
            "CSQLite", "Primitives", "Chunks", "Encryption", "Consensus", "Namespace", "NodeCore", "Storage", "ReplicaStorage",
            "Simulation",
        ],
        "Console": ["CLinux", "Primitives", "FileAPI", "APISchema", "FileService"],
        "PacketRouter": ["CLinux", "Primitives", "Transport"],
        "LocalCluster": [
            "Primitives", "FileAPI", "APISchema", "NodeAPI", "Transport", "APIClient", "Workloads", "SettingsFiles", "Console",
            "PacketRouter",
            "S3Client", "Encryption",
        ],
        "FileCommands": [
            "CLinux", "Primitives", "FileAPI", "APISchema", "FileService", "APIClient", "Workloads", "SettingsFiles", "Console",
            "LocalCluster",
        ],
        "MountHost": [
            "CLinux", "CFuse", "Primitives", "Chunks", "FileAPI", "APISchema", "FileService", "APIClient", "AtollClient", "FUSEMount",
            "Console",
            "PacketRouter", "LocalCluster", "FileCommands",
        ],
        "CSIDriver": [
            "CLinux", "Primitives", "FileAPI", "APISchema", "FileService", "APIClient", "Console", "LocalCluster", "MountHost",
            "FileCommands",
        ],
        "Experiments": [
            "Primitives", "FileAPI", "APISchema", "FileService", "FileTrace", "Storage", "APIClient", "FUSEMount", "Workloads", "Reports",
            "Simulation", "Comparison", "SettingsFiles", "StorageSimulation", "Console", "LocalCluster", "MountHost", "NodeAPI",
            "NodeRuntime",
        ],
        "MountChecker": [
            "CLinux", "Primitives", "FileAPI", "APISchema", "APIClient", "Simulation", "Console", "LocalCluster", "MountHost",
            "Experiments",
        ],
        "Benchmarks": [
            "CZstd", "CLinux", "Primitives", "Chunks", "FileAPI", "APISchema", "Namespace", "NodeAPI", "Storage", "NodeRuntime",
            "APIClient", "FUSEMount", "Workloads", "Simulation", "Console", "LocalCluster", "MountHost", "Experiments",
        ],
        "Backup": [
            "APIClient", "APISchema", "Catalog", "Console", "Encryption", "FileAPI", "FileService", "LocalCluster", "Primitives",
            "S3Client", "Transfers",
        ],
        "Transfers": ["Primitives", "FileAPI", "FileService", "APIClient", "S3Client", "Console"],
        "BucketImport": ["Primitives", "FileAPI", "APISchema", "APIClient", "S3Client", "Console", "LocalCluster", "Transfers"],
        "NodeServer": [
            "CLinux", "Primitives", "FileAPI", "APISchema", "NodeAPI", "Transport", "NodeRuntime", "APIClient", "HTTPAPI", "NFSServer",
            "Storage", "S3Client", "S3Gateway", "Workloads", "SettingsFiles", "Console", "LocalCluster",
        ],
        "Diagnostics": [
            "Primitives", "Chunks", "FileAPI", "APISchema", "Catalog", "Consensus", "Namespace", "NodeCore", "NodeAPI", "Storage",
            "ReplicaStorage", "Transport", "NodeRuntime", "APIClient", "Workloads", "Console", "LocalCluster", "NodeServer", "MountHost",
        ],
    ]
    static let pure: Set<String> = [
        "Primitives", "Chunks", "Namespace", "Consensus", "Membership", "Catalog", "Placement", "FileAPI", "FileServer", "FileTrace",
        "NodeCore", "NFSProtocol",
        "Workloads", "Simulation",
    ]
    /// Modules outside the project that a pure target may use: collections, nothing that waits or reads a clock.
    static let pureModules: Set<String> = ["DequeModule", "OrderedCollections", "HeapModule"]
    /// Words that bring in a clock, chance, identity by address, or an order that differs between runs.
    static let banned = [
        "Date()", "UUID()", ".random(", ".shuffled()", "hashValue", "ObjectIdentifier", "SystemRandomNumberGenerator", "ContinuousClock",
        "SuspendingClock", "DispatchQueue", "Task {", "Task.", "await ", "String(format:",
    ]

    static let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    /// The folders of `Sources`, from the bottom up.
    static let layers = ["Base", "API", "Core", "Node", "Client", "Frontends", "Lab", "Tools"]

    static func targets(in layer: String) -> [String] {
        ((try? FileManager.default.contentsOfDirectory(atPath: root.appendingPathComponent("Sources/\(layer)").path)) ?? []).sorted()
    }

    static func layer(of target: String) -> String? { layers.first { targets(in: $0).contains(target) } }

    static func sources(_ target: String) -> [URL] {
        let folder = root.appendingPathComponent(layer(of: target).map { "Sources/\($0)/\(target)" } ?? "Sources/\(target)")
        let walk = FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil)
        return (walk?.compactMap { $0 as? URL } ?? []).filter { $0.pathExtension == "swift" }.sorted { $0.path < $1.path }
    }

    static func lines(_ file: URL) throws -> [String] {
        try String(contentsOf: file, encoding: .utf8).components(separatedBy: "\n")
    }

    static func imports(_ lines: [String]) -> [String] {
        lines.compactMap { line in
            let words = line.split(separator: " ").map(String.init)
            guard let place = words.firstIndex(of: "import"), place <= 2, words.count > place + 1 else { return nil }
            guard
                words[..<place].allSatisfy({
                    ["package", "internal", "public", "private", "fileprivate", "@preconcurrency"].contains($0) || $0.hasPrefix("@")
                })
            else { return nil }
            return words[place + 1]
        }
    }

    @Test(arguments: table.keys.sorted())
    func importsOnlyGoDown(target: String) throws {
        let own = Set(Self.table.keys)
        for file in Self.sources(target) {
            for module in Self.imports(try Self.lines(file)) where own.contains(module) {
                #expect(Self.table[target]!.contains(module), "\(file.lastPathComponent) of \(target) imports \(module)")
            }
        }
    }

    @Test(arguments: pure.sorted())
    func pureTargetsStayPure(target: String) throws {
        let allowed = Self.table[target]!.union(Self.pureModules)
        for file in Self.sources(target) {
            let lines = try Self.lines(file)
            for module in Self.imports(lines) {
                // Its atomics never wait, and no result depends on them.
                if module == "Synchronization", file.lastPathComponent == "DigestCache.swift" { continue }
                #expect(allowed.contains(module), "\(file.lastPathComponent) of \(target) imports \(module)")
            }
            for (number, line) in lines.enumerated() {
                let code = line.components(separatedBy: "//")[0]
                for word in Self.banned where code.contains(word) {
                    Issue.record("\(target)/\(file.lastPathComponent):\(number + 1) uses \(word)")
                }
            }
        }
    }

    /// Otherwise an edit of the node's core would rebuild them.
    @Test(arguments: ["LocalCluster", "FileCommands", "Transfers", "BucketImport", "Backup", "MountHost", "CSIDriver", "HTTPAPI"])
    func commandsDoNotDependOnTheCore(target: String) {
        func reaches(_ name: String) -> Bool { name == "NodeCore" || Self.table[name, default: []].contains(where: reaches) }
        #expect(!reaches(target))
    }

    /// A table that says nothing of a target would let it import anything.
    @Test func everyTargetIsInTheTable() throws {
        let folders = try FileManager.default.contentsOfDirectory(atPath: Self.root.appendingPathComponent("Sources").path)
        #expect(Set(folders) == Set(Self.layers + ["atoll", "PythonSDK"]))
        let swiftTargets = Self.layers.flatMap(Self.targets).filter { !Self.sources($0).isEmpty }
        #expect(Set(swiftTargets) == Set(Self.table.keys))
    }

    /// The fuzzer is built apart from the tests, of their helpers and a few modules.
    @Test func theFuzzerHasWhatItsFilesImport() throws {
        let script = try Self.lines(Self.root.appendingPathComponent("Tests/Fuzzing/fuzz.sh"))
        let built = try #require(script.first { $0.contains("modules=") && $0.contains("NFSProtocol") })
        let folder = Self.root.appendingPathComponent("Tests/NFSProtocolTests")
        for name in try FileManager.default.contentsOfDirectory(atPath: folder.path) where name.hasSuffix(".swift") {
            guard !name.hasSuffix("Tests.swift"), !script.contains(where: { $0.contains("! -name \(name)") }) else { continue }
            for module in Self.imports(try Self.lines(folder.appendingPathComponent(name))) where module != "Foundation" {
                #expect(built.contains(module), "\(name) imports \(module), which fuzz.sh does not build: leave the file out there")
            }
        }
    }

    @Test func filesStaySmall() throws {
        let walk = FileManager.default.enumerator(at: Self.root.appendingPathComponent("Sources"), includingPropertiesForKeys: nil)
        for case let file as URL in walk! where file.pathExtension == "swift" {
            let count = try Self.lines(file).count
            #expect(count <= 420, "\(file.lastPathComponent) has \(count) lines; split it by topic")
        }
    }
}
