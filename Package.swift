// swift-tools-version: 6.2
import PackageDescription

/// For targets that import C modules. A system header that belongs to no module, such as that of `struct stat`, counts as part of the
/// module that was loaded first. Under `MemberImportVisibility`, the imports that a file needs would therefore depend on which files
/// the compiler batches with it.
let mixed: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
]
let strict = mixed + [.enableUpcomingFeature("MemberImportVisibility")]

/// For targets with async code. With this LLVM pass on, Swift 6.3.1 crashes in some async functions that mix typed and untyped errors.
let asyncWorkaround: [SwiftSetting] = [.unsafeFlags(["-Xllvm", "-sink-common-insts=false"], .when(configuration: .release))]

/// Set by the Makefile with `Tests/CI/frontend.sh`. The driver would otherwise link with a Swift runtime beside that script.
let runtime: [LinkerSetting] = Context.environment["ATOLL_SWIFT_RESOURCES"].map { [.unsafeFlags(["-resource-dir", $0])] } ?? []

/// The folders of `Sources`, from the bottom up. A target imports only from its own layer and those below it.
enum Layer: String {
    case base = "Base"
    case api = "API"
    case core = "Core"
    case node = "Node"
    case client = "Client"
    case frontends = "Frontends"
    case lab = "Lab"
    case tools = "Tools"
}

let cModules: Set<String> = ["CExpat", "CFuse", "CISAL", "CLinux", "COpenSSL", "CSQLite", "CVector", "CZstd"]

/// A target of Atoll with the project's language settings.
func module(_ layer: Layer, _ name: String, _ dependencies: [Target.Dependency], settings: [SwiftSetting]? = nil) -> Target {
    let importsC = dependencies.contains { if case .byNameItem(let name, _) = $0 { cModules.contains(name) } else { false } }
    return .target(
        name: name, dependencies: dependencies, path: "Sources/\(layer.rawValue)/\(name)",
        swiftSettings: settings ?? (importsC ? mixed : strict) + asyncWorkaround)
}

/// A library behind commands of the program. Like the program, it imports several C modules.
func tool(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    module(.tools, name, dependencies, settings: mixed + asyncWorkaround)
}

/// A module map for a library of the system.
func system(_ name: String) -> Target { .systemLibrary(name: name, path: "Sources/Base/\(name)") }

/// A target that simulation runs millions of times, or that looks at each byte of what tests store: optimised in debug builds too,
/// with every assertion and check of these. `-Osize` compiles in three quarters of the time of `-O`.
/// For a debugger's sake `ATOLL_PLAIN=1 swift build` leaves that out. Whole modules need threads there: their objects are
/// per file then, which the index of a debug build wants.
func core(_ layer: Layer, _ name: String, _ dependencies: [Target.Dependency]) -> Target {
    let fast: SwiftSetting = .unsafeFlags(
        [
            "-Osize", "-whole-module-optimization", "-disable-batch-mode", "-num-threads", "2", "-enable-default-cmo",
            "-assert-config", "Debug",
        ],
        .when(configuration: .debug))
    return module(layer, name, dependencies, settings: Context.environment["ATOLL_PLAIN"] == nil ? strict + [fast] : nil)
}

/// The tests of one target; scripts lie beside them in `Scripts` and are read from the source tree.
func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(
        name: name + "Tests", dependencies: [.byName(name: name), "TestSupport"] + dependencies,
        exclude: scripted.contains(name) ? ["Scripts"] : [], swiftSettings: mixed)
}

/// The targets whose tests have a `Scripts` folder.
let scripted: Set<String> = [
    "Primitives", "Chunks", "Catalog", "Consensus", "Namespace", "FileServer", "Membership", "NodeCore", "NFSProtocol", "Workloads",
]

let nioCore: Target.Dependency = .product(name: "NIOCore", package: "swift-nio")
let nioPosix: Target.Dependency = .product(name: "NIOPosix", package: "swift-nio")
let nioTLS: Target.Dependency = .product(name: "NIOTLS", package: "swift-nio")
let nioSSL: Target.Dependency = .product(name: "NIOSSL", package: "swift-nio-ssl")
let logging: Target.Dependency = .product(name: "Logging", package: "swift-log")
let deque: Target.Dependency = .product(name: "DequeModule", package: "swift-collections")
let heap: Target.Dependency = .product(name: "HeapModule", package: "swift-collections")
let yams: Target.Dependency = .product(name: "Yams", package: "Yams")
let nioHTTP1: Target.Dependency = .product(name: "NIOHTTP1", package: "swift-nio")
let nioHTTP2: Target.Dependency = .product(name: "NIOHTTP2", package: "swift-nio-http2")
let httpTypes: Target.Dependency = .product(name: "HTTPTypes", package: "swift-http-types")
let hummingbirdCore: Target.Dependency = .product(name: "HummingbirdCore", package: "hummingbird")
let mustache: Target.Dependency = .product(name: "Mustache", package: "swift-mustache")
let httpClient: Target.Dependency = .product(name: "AsyncHTTPClient", package: "async-http-client")
let lifecycle: Target.Dependency = .product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
let arguments: Target.Dependency = .product(name: "ArgumentParser", package: "swift-argument-parser")

/// The dependencies of our dependencies, each with one of its products. They are pinned here because `Package.resolved` is not committed.
let indirect: [(name: String, version: Version, product: String)] = [
    ("swift-algorithms", "1.2.1", "Algorithms"),
    ("swift-asn1", "1.7.4", "SwiftASN1"),
    ("swift-async-algorithms", "1.1.4", "AsyncAlgorithms"),
    ("swift-atomics", "1.3.0", "Atomics"),
    ("swift-certificates", "1.21.1", "X509"),
    ("swift-configuration", "1.4.0", "Configuration"),
    ("swift-crypto", "4.5.2", "Crypto"),
    ("swift-distributed-tracing", "1.7.3", "Tracing"),
    ("swift-http-structured-headers", "1.7.0", "RawStructuredFieldValues"),
    ("swift-metrics", "2.13.0", "Metrics"),
    ("swift-nio-extras", "1.35.2", "NIOExtras"),
    ("swift-nio-transport-services", "1.28.0", "NIOTransportServices"),
    ("swift-numerics", "1.1.1", "RealModule"),
    ("swift-service-context", "1.5.1", "ServiceContextModule"),
    ("swift-system", "1.8.1", "SystemPackage"),
]

let package = Package(
    name: "atoll",
    products: [.executable(name: "atoll", targets: ["atoll"]), .library(name: "AtollClient", targets: ["AtollClient"])],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
        .package(url: "https://github.com/apple/swift-collections", exact: "1.6.0"),
        .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
        .package(url: "https://github.com/apple/swift-nio", exact: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-http2", exact: "1.46.0"),
        .package(url: "https://github.com/apple/swift-nio-ssl", exact: "2.37.6"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", exact: "2.28.1"),
        .package(url: "https://github.com/hummingbird-project/swift-mustache", exact: "2.1.1"),
        .package(url: "https://github.com/swift-server/async-http-client", exact: "1.37.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", exact: "2.13.0"),
        .package(url: "https://github.com/jpsim/Yams", exact: "6.2.2"),
        .package(url: "https://github.com/apple/swift-http-types", exact: "1.8.0"),
    ],
    targets: [
        // Bottom-up: imports only go down this list (Tests/TidyTests holds it to that).
        system("COpenSSL"),
        system("CSQLite"),
        system("CZstd"),
        system("CISAL"),
        system("CLinux"),
        system("CFuse"),
        system("CExpat"),
        // Optimised in debug builds too, like the cores that call it.
        .target(
            name: "CVector", path: "Sources/Base/CVector", cSettings: [.unsafeFlags(["-O2"])], linkerSettings: [.linkedLibrary("crypto")]),
        // Only the executable imports it, so a new commit recompiles no library.
        .target(
            name: "CCommit", path: "Sources/Base/CCommit",
            cSettings: [.define("ATOLL_COMMIT", to: Context.environment["ATOLL_COMMIT"] ?? "")]),
        core(.base, "Primitives", ["COpenSSL", deque]),
        core(.base, "Chunks", ["CISAL", "CVector", "Primitives"]),
        module(.base, "Framing", [nioCore]),
        module(.base, "Encryption", ["COpenSSL", "Primitives"]),

        core(.api, "FileAPI", ["Primitives"]),
        core(.api, "APISchema", ["Primitives", "FileAPI"]),
        module(.api, "FileService", ["Primitives", "FileAPI", nioCore]),
        core(.api, "FileTrace", ["Primitives", "FileAPI"]),
        core(.api, "S3Protocol", ["CExpat", "CISAL", "COpenSSL", "Primitives", "Chunks", "APISchema"]),

        core(.core, "Catalog", ["Primitives"]),
        core(.core, "Consensus", ["Primitives"]),
        core(.core, "Namespace", ["Primitives"]),
        // Optimising it, or Workloads, would cost the build more time than it saves the tests.
        module(.core, "FileServer", ["Primitives", "FileAPI", "Namespace"], settings: strict),
        core(.core, "Membership", ["Primitives"]),
        core(.core, "Placement", ["Primitives", "Catalog"]),
        core(.core, "NodeCore", ["Primitives", "FileAPI", "Catalog", "Consensus", "Namespace", "FileServer", "Membership", "Placement"]),

        module(.node, "NodeAPI", ["Primitives", "FileAPI", "APISchema", "FileService", "Catalog", nioCore]),
        core(.node, "Storage", ["COpenSSL", "CSQLite", "CZstd", "CLinux", "Primitives", "Chunks", "Encryption", "APISchema"]),
        core(.node, "ReplicaStorage", ["Primitives", "Consensus", "Namespace", "NodeCore", "Storage"]),
        module(.node, "Transport", ["COpenSSL", "Primitives", "Framing", logging, nioCore, nioPosix, nioSSL, nioTLS]),
        module(
            .node, "NodeRuntime",
            [
                "Primitives", "Chunks", "FileAPI", "APISchema", "FileService", "Catalog", "Consensus", "Namespace", "FileServer",
                "Membership", "Placement", "NodeCore", "NodeAPI", "Storage", "ReplicaStorage", "Transport", "Encryption", deque, logging,
                nioCore, nioPosix,
            ]),

        module(
            .client, "APIClient",
            ["Primitives", "Framing", "FileAPI", "APISchema", "FileService", httpClient, nioCore, nioHTTP1, nioPosix, nioSSL]),
        module(.client, "AtollClient", ["CLinux", "Primitives", "FileAPI", "APISchema", "FileService", "APIClient", nioCore]),
        module(.client, "S3Client", ["Primitives", "APISchema", "S3Protocol", "Storage", httpClient, nioCore, nioHTTP1, nioPosix, nioSSL]),

        .target(name: "DashboardAssets", path: "Sources/Frontends/DashboardAssets", exclude: ["static", "templates"]),
        module(.frontends, "Dashboard", ["DashboardAssets", mustache]),
        module(.frontends, "FUSEMount", ["CFuse", "Primitives", "Chunks", "FileAPI", "FileService", "FileTrace", nioCore]),
        module(
            .frontends, "HTTPAPI",
            [
                "Primitives", "Framing", "FileAPI", "APISchema", "FileService", "Catalog", "Placement", "NodeAPI", "Transport", "APIClient",
                "Dashboard", httpClient, httpTypes, hummingbirdCore, lifecycle, logging, nioCore, nioHTTP1, nioPosix,
            ]),
        module(
            .frontends, "S3Gateway",
            [
                "Primitives", "FileAPI", "APISchema", "FileService", "S3Protocol", "Catalog", "NodeAPI", "Transport", "APIClient",
                "HTTPAPI", httpClient, httpTypes, hummingbirdCore, lifecycle, logging, nioCore, nioHTTP1, nioPosix,
            ]),
        module(.frontends, "NFSProtocol", ["Primitives", "FileAPI"]),
        module(
            .frontends, "NFSServer",
            [
                "Primitives", "FileAPI", "FileService", "Catalog", "NodeAPI", "Storage", "Transport", "NFSProtocol", deque, logging,
                nioCore, nioPosix, nioTLS,
            ]),

        module(.lab, "Workloads", ["Primitives", "FileAPI", "FileTrace"], settings: strict),
        module(.lab, "Reports", ["Primitives", "Workloads"]),
        core(
            .lab, "Simulation",
            [
                "Primitives", "FileAPI", "Catalog", "Consensus", "Namespace", "FileServer", "Membership", "Placement", "NodeCore",
                "NFSProtocol", "Workloads",
            ]),
        .target(name: "BuiltinAssets", path: "Sources/Lab/BuiltinAssets"),
        module(.lab, "SettingsFiles", ["Primitives", "Workloads", "BuiltinAssets", yams]),
        module(
            .lab, "Comparison",
            [
                "Primitives", "FileAPI", "FileService", "FileTrace", "Catalog", "Placement", "Workloads", "Reports", "Simulation",
                "SettingsFiles", nioCore,
            ]),
        core(
            .lab, "StorageSimulation",
            [
                "CSQLite", "Primitives", "Chunks", "Encryption", "Consensus", "Namespace", "NodeCore", "Storage", "ReplicaStorage",
                "Simulation",
            ]),

        tool("Console", ["CLinux", "Primitives", "FileAPI", "APISchema", "FileService"]),
        module(.tools, "PacketRouter", ["CLinux", "Primitives", "Transport", heap]),
        tool(
            "LocalCluster",
            [
                "Primitives", "FileAPI", "APISchema", "NodeAPI", "Transport", "APIClient", "Workloads", "SettingsFiles", "Console",
                "PacketRouter", "S3Client", "Encryption", yams,
            ]),
        tool(
            "FileCommands",
            [
                "CLinux", "Primitives", "FileAPI", "APISchema", "FileService", "APIClient", "Workloads", "SettingsFiles", "Console",
                "LocalCluster", nioCore,
            ]),
        tool("Transfers", ["Primitives", "FileAPI", "FileService", "APIClient", "S3Client", "Console", nioCore, nioPosix]),
        tool(
            "BucketImport",
            ["Primitives", "FileAPI", "APISchema", "APIClient", "S3Client", "Console", "LocalCluster", "Transfers", nioCore]),
        tool(
            "Backup",
            [
                "Primitives", "FileAPI", "APISchema", "FileService", "Catalog", "APIClient", "S3Client", "Console", "LocalCluster", nioCore,
                "Transfers", "Encryption",
            ]),
        tool(
            "MountHost",
            [
                "CLinux", "CFuse", "Primitives", "Chunks", "FileAPI", "APISchema", "FileService", "APIClient", "AtollClient", "FUSEMount",
                "Console",
                "PacketRouter", "LocalCluster", "FileCommands",
            ]),
        tool(
            "CSIDriver",
            [
                "CLinux", "Primitives", "FileAPI", "APISchema", "FileService", "APIClient", "Console", "LocalCluster", "MountHost",
                "FileCommands", httpClient, nioCore, nioHTTP1, nioHTTP2, nioPosix, nioSSL,
            ]),
        tool(
            "Experiments",
            [
                "Primitives", "FileAPI", "APISchema", "FileService", "FileTrace", "Storage", "APIClient", "FUSEMount", "Workloads",
                "Reports", "Simulation", "Comparison", "SettingsFiles", "StorageSimulation", "Console", "LocalCluster", "MountHost",
                "NodeAPI",
                "NodeRuntime", nioCore, yams,
            ]),
        tool(
            "MountChecker",
            [
                "CLinux", "Primitives", "FileAPI", "APISchema", "APIClient", "Simulation", "Console", "LocalCluster", "MountHost",
                "Experiments", nioCore,
            ]),
        tool(
            "Benchmarks",
            [
                "CZstd", "CLinux", "Primitives", "Chunks", "FileAPI", "APISchema", "Namespace", "NodeAPI", "Storage", "NodeRuntime",
                "APIClient", "FUSEMount", "Workloads", "Simulation", "Console", "LocalCluster", "MountHost", "Experiments", nioCore, yams,
            ]),
        tool(
            "NodeServer",
            [
                "CLinux", "Primitives", "FileAPI", "APISchema", "NodeAPI", "Transport", "NodeRuntime", "APIClient", "HTTPAPI", "NFSServer",
                "Storage", "S3Client", "S3Gateway", "Workloads", "SettingsFiles", "Console", "LocalCluster", logging, yams,
            ]),
        tool(
            "Diagnostics",
            [
                "Primitives", "Chunks", "FileAPI", "APISchema", "Catalog", "Consensus", "Namespace", "NodeCore", "NodeAPI", "Storage",
                "ReplicaStorage", "Transport", "NodeRuntime", "APIClient", "Workloads", "Console", "LocalCluster", "NodeServer",
                "MountHost",
            ]),

        .executableTarget(
            name: "atoll",
            dependencies: [
                "Primitives", "FileAPI", "APISchema", "FileService", "Namespace", "NodeCore", "NodeAPI", "Storage", "Transport",
                "NodeRuntime", "APIClient", "AtollClient", "FUSEMount", "Workloads", "Reports", "Simulation", "Comparison", "SettingsFiles",
                "Console",
                "LocalCluster", "FileCommands", "MountHost", "Experiments", "Benchmarks", "NodeServer", "Diagnostics", "Backup", "CCommit",
                "CSIDriver", "MountChecker", "BucketImport", arguments,
            ],
            swiftSettings: mixed + asyncWorkaround,
            // Its instructions begin where a huge page can (`ProgramText`).
            linkerSettings: [.unsafeFlags(["-Xlinker", "-z", "-Xlinker", "max-page-size=0x200000"], .when(configuration: .release))]
                + runtime),
        .target(
            name: "TestSupport", dependencies: ["Primitives"], path: "Tests/TestSupport", swiftSettings: strict + [.unsafeFlags(["-O"])],
            linkerSettings: runtime),
        tests("Primitives", []),
        tests("Chunks", ["Primitives"]),
        tests("FileService", ["Primitives", "FileAPI", nioCore]),
        tests("Catalog", ["Primitives", "Placement"]),
        tests("Consensus", ["Primitives"]),
        tests("Namespace", ["Primitives"]),
        tests("FileServer", ["Primitives", "FileAPI", "Namespace"]),
        tests("Membership", ["Primitives"]),
        tests(
            "NodeCore",
            [
                "Primitives", "FileAPI", "Catalog", "Consensus", "Namespace", "FileServer", "Membership", "Placement", "NFSProtocol",
                "Simulation", "APISchema", "FileService", "AtollClient", "FUSEMount", nioCore,
            ]),
        tests("S3Protocol", ["Primitives"]),
        tests("Encryption", ["Primitives"]),
        tests("Storage", ["Primitives", "Chunks", "Encryption", "S3Client", "StorageSimulation"]),
        tests("Transport", ["Primitives", "Framing", logging, nioCore, nioPosix, nioSSL]),
        tests(
            "NodeRuntime",
            [
                "Primitives", "Chunks", "Consensus", "FileServer", "Namespace", "NodeCore", "NodeAPI", "Storage", "ReplicaStorage",
                "Transport", logging, nioCore, nioPosix,
            ]),
        tests("AtollClient", ["Primitives", "FileAPI", "APISchema", "APIClient", nioCore, nioHTTP1, nioPosix]),
        tests("FUSEMount", ["Primitives", "FileAPI", "FileService", "FileTrace", nioCore]),
        tests(
            "HTTPAPI",
            [
                "Primitives", "Framing", "FileAPI", "APISchema", "FileService", "Catalog", "NodeAPI", "APIClient", "Dashboard", httpClient,
                httpTypes, logging,
                nioCore, nioHTTP1, nioPosix,
            ]),
        tests("NFSProtocol", ["Primitives", "FileAPI", "Catalog", "Namespace", "FileServer", "Workloads", "Simulation", "SettingsFiles"]),
        tests("NFSServer", ["Primitives", "FileAPI", "FileService", "Catalog", "NodeAPI", "Transport", logging, nioCore, nioPosix]),
        tests("Workloads", ["Primitives", "FileAPI", "FileTrace"]),
        tests("Reports", ["Primitives", "Workloads"]),
        tests(
            "Simulation",
            [
                "Primitives", "FileAPI", "Catalog", "Consensus", "Namespace", "FileServer", "Membership", "NodeCore", "Workloads",
                "Reports", "Comparison",
                "SettingsFiles", "StorageSimulation",
            ]),
        tests(
            "Comparison",
            ["Primitives", "FileAPI", "FileService", "FileTrace", "Workloads", "Reports", "Simulation", "SettingsFiles", nioCore]),
        tests(
            "StorageSimulation",
            [
                "Primitives", "Chunks", "Consensus", "Namespace", "NodeCore", "Storage", "ReplicaStorage", "Workloads", "Simulation",
                "SettingsFiles",
            ]),
        tests("CSIDriver", ["Primitives", "APISchema"]),
        tests("PacketRouter", ["Primitives", "Transport"]),
        .testTarget(
            name: "ProcessTests",
            dependencies: [
                "CLinux", "Primitives", "FileAPI", "APISchema", "FileService", "Transport", "APIClient", "AtollClient", "FUSEMount",
                "PacketRouter", "Diagnostics", "Experiments", "MountChecker", "atoll", "TestSupport", arguments, httpClient, nioCore,
            ], exclude: ["Fixtures"], swiftSettings: mixed),
        .testTarget(
            name: "ParserTests", dependencies: ["Primitives", "Encryption", "S3Protocol", "CSIDriver", "TestSupport"], swiftSettings: mixed),
        .testTarget(name: "TidyTests", swiftSettings: strict),
    ]
)

// These start other modules, print, or wait for the cluster. Optimising them would only slow the release build.
let unoptimised: Set<String> = [
    "Reports", "SettingsFiles", "Comparison", "LocalCluster", "MountHost", "CSIDriver", "Experiments", "MountChecker", "NodeServer",
    "Diagnostics", "atoll",
]
for target in package.targets where unoptimised.contains(target.name) {
    target.swiftSettings?.append(.unsafeFlags(["-Onone", "-assert-config", "Release"], .when(configuration: .release)))
}

package.dependencies += indirect.map { name, version, _ in
    // Its dependents turn the default traits of swift-configuration off.
    .package(url: "https://github.com/apple/\(name).git", exact: version, traits: name == "swift-configuration" ? [] : [.defaults])
}
// SwiftPM warns of a package that no target names. The condition is never true, so nothing more is built.
package.targets.first { $0.name == "TestSupport" }?.dependencies += indirect.map { name, _, product in
    .product(name: product, package: name, condition: .when(platforms: [.wasi]))
}

// `make quick` names one test target. Without the others, the test bundle needs only what that target imports.
if let chosen = Context.environment["ATOLL_TEST_TARGET"] {
    package.targets.removeAll { $0.isTest && $0.name != chosen }
}
