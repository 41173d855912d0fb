import Foundation

/// The file of the running program.
package enum Executable {
    /// Its absolute path, or `argv[0]` if `/proc` is not mounted.
    package static var path: String {
        (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? CommandLine.arguments[0]
    }
}
