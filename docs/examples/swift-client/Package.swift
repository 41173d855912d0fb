// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "example",
    dependencies: [.package(name: "atoll", path: "../../..")],
    targets: [.executableTarget(name: "Example", dependencies: [.product(name: "AtollClient", package: "atoll")])]
)
