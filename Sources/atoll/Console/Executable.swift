import Foundation

/// The file of the running program.
enum Executable {
    /// Its absolute path, or `argv[0]` if `/proc` is not mounted.
    static var path: String { (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? CommandLine.arguments[0] }
}
