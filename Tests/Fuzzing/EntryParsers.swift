import Foundation
import TestSupport

// What LLVM's libFuzzer calls.

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ bytes: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    FuzzedParsers.run(Array(UnsafeBufferPointer(start: bytes, count: count)))
    return 0
}

/// With `FUZZ_SEEDS=FOLDER`: writes the samples and the earlier findings there, and exits.
@_cdecl("LLVMFuzzerInitialize")
public func begin(_ count: UnsafeMutableRawPointer?, _ arguments: UnsafeMutableRawPointer?) -> CInt {
    guard let folder = ProcessInfo.processInfo.environment["FUZZ_SEEDS"] else { return 0 }
    do {
        let seeds = try FuzzFindings.of("parsers") + FuzzedParsers.samples
        for (place, seed) in seeds.enumerated() { try Data(seed).write(to: URL(fileURLWithPath: "\(folder)/\(place)")) }
    } catch { fatalError("no seeds: \(error)") }
    exit(0)
}
