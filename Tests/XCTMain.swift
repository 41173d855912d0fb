import Testing

/// The entry point of the test program. Without this file SwiftPM searches for XCTest cases, which needs an index of every test.
@main struct TestMain {
    static func main() async {
        // `swift test` first runs the program for XCTest, of which there are no cases.
        guard CommandLine.arguments.contains("swift-testing") else { return }
        await Testing.__swiftPMEntryPoint() as Never
    }
}
