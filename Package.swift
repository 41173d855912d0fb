// swift-tools-version: 6.2
import PackageDescription

/// For the program and the tests, which import many modules of C. Headers of the system that belong to no module, as that of `struct
/// stat`, count as part of whichever of them was loaded first: what a file would have to import for its members hung on how many files
/// the compiler was given at once, that is on the number of processors.
let mixed: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
]
let strict = mixed + [.enableUpcomingFeature("MemberImportVisibility")]

/// A target of Atoll with the project's language settings.
func module(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: strict)
}

/// A target that simulation runs millions of times, or that looks at each byte of what tests store: optimised in debug builds too,
/// with every assertion and check of these.
/// For a debugger's sake `ATOLL_PLAIN=1 swift build` leaves that out. Whole modules need threads there: their objects are
/// per file then, which the index of a debug build wants.
func core(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    let fast: SwiftSetting = .unsafeFlags(
        [
            "-O", "-whole-module-optimization", "-disable-batch-mode", "-num-threads", "2", "-enable-default-cmo",
            "-assert-config", "Debug",
        ],
        .when(configuration: .debug))
    return .target(
        name: name, dependencies: dependencies, swiftSettings: strict + (Context.environment["ATOLL_PLAIN"] == nil ? [fast] : []))
}

/// The tests of one target; scripts lie beside them in `Scripts` and are read from the source tree.
func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(
        name: name + "Tests", dependencies: [.byName(name: name), "TestSupport"] + dependencies,
        exclude: scripted.contains(name) ? ["Scripts"] : [], swiftSettings: mixed)
}

/// The targets whose tests have a `Scripts` folder.
let scripted: Set<String> = [
    "Primitives", "Consensus", "Membership", "Namespace", "Chunks", "Replication", "Filesystem", "NodeCore", "NFSProtocol", "Workloads",
]

let nioCore: Target.Dependency = .product(name: "NIOCore", package: "swift-nio")
let nioPosix: Target.Dependency = .product(name: "NIOPosix", package: "swift-nio")
let nioTLS: Target.Dependency = .product(name: "NIOTLS", package: "swift-nio")
let nioSSL: Target.Dependency = .product(name: "NIOSSL", package: "swift-nio-ssl")
let logging: Target.Dependency = .product(name: "Logging", package: "swift-log")
let deque: Target.Dependency = .product(name: "DequeModule", package: "swift-collections")
let yams: Target.Dependency = .product(name: "Yams", package: "Yams")
let nioHTTP1: Target.Dependency = .product(name: "NIOHTTP1", package: "swift-nio")
let httpTypes: Target.Dependency = .product(name: "HTTPTypes", package: "swift-http-types")
let hummingbird: Target.Dependency = .product(name: "Hummingbird", package: "hummingbird")
let hummingbirdCore: Target.Dependency = .product(name: "HummingbirdCore", package: "hummingbird")
let httpClient: Target.Dependency = .product(name: "AsyncHTTPClient", package: "async-http-client")
let lifecycle: Target.Dependency = .product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
let arguments: Target.Dependency = .product(name: "ArgumentParser", package: "swift-argument-parser")

let package = Package(
    name: "atoll",
    products: [.executable(name: "atoll", targets: ["atoll"])],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
        .package(url: "https://github.com/apple/swift-collections", exact: "1.6.0"),
        .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
        .package(url: "https://github.com/apple/swift-nio", exact: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", exact: "2.37.6"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", exact: "2.28.1"),
        .package(url: "https://github.com/swift-server/async-http-client", exact: "1.37.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", exact: "2.13.0"),
        .package(url: "https://github.com/jpsim/Yams", exact: "6.2.2"),
        .package(url: "https://github.com/apple/swift-http-types", exact: "1.8.0"),
    ],
    targets: [
        // Bottom-up: imports only go down this list (Tests/TidyTests holds it to that).
        .systemLibrary(name: "COpenSSL"),
        .systemLibrary(name: "CSQLite"),
        .systemLibrary(name: "CZstd"),
        .systemLibrary(name: "CISAL"),
        .systemLibrary(name: "CLinux"),
        .systemLibrary(name: "CFuse"),
        // Optimised in debug builds too, like the cores that call it.
        .target(name: "CVector", cSettings: [.unsafeFlags(["-O2"])], linkerSettings: [.linkedLibrary("crypto")]),
        core("Primitives", ["COpenSSL", deque]),
        core("Chunks", ["Primitives", "CISAL", "CVector"]),
        core("Namespace", ["Primitives"]),
        core("Consensus", ["Primitives"]),
        core("Membership", ["Primitives"]),
        core("Replication", ["Primitives"]),
        core("Filesystem", ["Primitives", "Namespace"]),
        core("NodeCore", ["Primitives", "Chunks", "Namespace", "Consensus", "Membership", "Replication", "Filesystem"]),
        module("NFSProtocol", ["Primitives", "Filesystem"]),
        core("Workloads", ["Primitives", "Filesystem"]),
        core(
            "Simulation",
            [
                "Primitives", "Namespace", "Consensus", "Membership", "Replication", "Filesystem", "NodeCore", "NFSProtocol", "Workloads",
            ]),
        // Everything above is pure; everything below does I/O.
        core("Storage", ["Primitives", "Chunks", "CSQLite", "CZstd", "COpenSSL", "CLinux"]),
        core("ReplicaStorage", ["Primitives", "Consensus", "NodeCore", "Storage"]),
        core(
            "StorageSimulation",
            ["Primitives", "Chunks", "Consensus", "NodeCore", "ReplicaStorage", "Simulation", "Storage", "CSQLite"]),
        module("Transport", ["Primitives", "COpenSSL", nioCore, nioPosix, nioTLS, nioSSL, logging]),
        module("Router", ["Primitives", "Transport", "CLinux"]),
        module(
            "NodeRuntime",
            [
                "Primitives", "Chunks", "Namespace", "Consensus", "Membership", "Replication", "Filesystem", "NodeCore", "Storage",
                "ReplicaStorage", "Transport", deque, nioCore, nioPosix, logging,
            ]),
        module("Reports", ["Primitives", "Workloads"]),
        module("Comparison", ["Primitives", "Replication", "Filesystem", "Workloads", "Simulation", "Reports", yams]),
        core("APISchema", ["Primitives", "Filesystem"]),
        module("APIClient", ["Primitives", "Filesystem", "Transport", "APISchema", httpClient, nioCore, nioPosix, nioHTTP1]),
        module(
            "ControlPlane",
            [
                "Primitives", "Filesystem", "Replication", "Transport", "NodeRuntime", "APISchema", "APIClient", httpClient, hummingbird,
                hummingbirdCore, nioCore,
                nioHTTP1, nioPosix, httpTypes, logging, lifecycle,
            ]),
        module(
            "NFSServer",
            [
                "Primitives", "Filesystem", "Replication", "NFSProtocol", "Storage", "NodeRuntime", "Transport", nioCore, nioPosix, nioTLS,
                logging, deque,
            ]),
        module("FUSEMount", ["Primitives", "Filesystem", "Workloads", "CFuse", nioCore]),
        .executableTarget(
            name: "atoll",
            dependencies: [
                "Primitives", "Chunks", "Namespace", "Consensus", "Membership", "Replication", "Filesystem", "NodeCore", "Workloads",
                "Simulation", "Storage", "ReplicaStorage", "StorageSimulation", "Transport", "Router", "NodeRuntime", "Reports",
                "Comparison", "APISchema", "ControlPlane", "APIClient", "FUSEMount", "NFSProtocol", "NFSServer", "CLinux", "CFuse",
                arguments, logging, yams,
                httpClient, lifecycle, nioCore, nioPosix,
            ],
            swiftSettings: mixed,
            // Its instructions begin where a huge page can (`ProgramText`).
            linkerSettings: [.unsafeFlags(["-Xlinker", "-z", "-Xlinker", "max-page-size=0x200000"], .when(configuration: .release))]),
        .target(name: "TestSupport", dependencies: ["Primitives"], path: "Tests/TestSupport", swiftSettings: strict),
        tests("Primitives", []),
        tests("Chunks", ["Primitives"]),
        tests("Namespace", ["Primitives"]),
        tests("Consensus", ["Primitives"]),
        tests("Membership", ["Primitives"]),
        tests("Replication", ["Primitives"]),
        tests("Filesystem", ["Primitives", "Namespace"]),
        tests(
            "NodeCore",
            ["Primitives", "Namespace", "Consensus", "Membership", "Replication", "Filesystem", "NFSProtocol", "Simulation"]),
        tests("NFSProtocol", ["Primitives", "Filesystem", "Namespace", "Comparison", "Simulation", "Workloads"]),
        tests(
            "NFSServer", ["Primitives", "Filesystem", "Replication", "NodeRuntime", "Transport", nioCore, nioPosix, logging]),
        tests("Workloads", ["Primitives", "Filesystem"]),
        tests("Simulation", ["Primitives", "Filesystem", "Workloads", "Reports", "Comparison", "StorageSimulation"]),
        tests("Storage", ["Primitives", "Chunks"]),
        tests(
            "StorageSimulation",
            ["Primitives", "Chunks", "Comparison", "Consensus", "NodeCore", "ReplicaStorage", "Simulation", "Storage", "Workloads"]),
        tests("Transport", ["Primitives", nioCore, nioPosix, nioSSL, logging]),
        tests(
            "NodeRuntime",
            ["Primitives", "Chunks", "Consensus", "Filesystem", "NodeCore", "Storage", "Transport", nioCore, nioPosix, logging]),
        tests("FUSEMount", ["Primitives", "Filesystem", "Workloads", nioCore]),
        tests("Router", ["Primitives", "Transport"]),
        tests("Reports", ["Primitives", "Workloads"]),
        tests("Comparison", ["Primitives", "Filesystem", "Workloads", "Simulation", "Reports"]),
        tests(
            "ControlPlane",
            [
                "Primitives", "Filesystem", "Replication", "Transport", "NodeRuntime", "APISchema", "APIClient", httpClient, nioCore,
                nioHTTP1, nioPosix, logging,
            ]),
        .testTarget(
            name: "ProcessTests",
            dependencies: [
                "atoll", "Primitives", "Filesystem", "Transport", "APISchema", "APIClient", "FUSEMount", "Router", "CLinux", nioCore,
            ],
            exclude: ["Fixtures"],
            swiftSettings: mixed),
        .testTarget(name: "TidyTests", swiftSettings: strict),
    ]
)
