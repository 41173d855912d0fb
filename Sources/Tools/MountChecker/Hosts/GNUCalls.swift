import Foundation

/// A system call that failed.
struct SystemCallFailure: Error, CustomStringConvertible {
    let call: String
    let path: String
    let code: Int32

    var description: String { "\(path): \(call) failed: \(String(cString: strerror(code)))" }

    /// Returns the result of `body`, or throws `errno` if it is negative. Repeats a call that a signal interrupts.
    @discardableResult
    static func require<Number: SignedInteger>(_ call: String, _ path: String, _ body: () -> Number) throws -> Number {
        while true {
            let result = body()
            guard result < 0 else { return result }
            let code = errno
            guard code == EINTR else { throw SystemCallFailure(call: call, path: path, code: code) }
        }
    }
}

/// Functions and constants of glibc that need `_GNU_SOURCE`, which Swift's module of it does not define.
enum GNUCalls {
    typealias Offset = UnsafeMutablePointer<Int>?
    typealias Transfer = @convention(c) (Int32, Offset, Int32, Offset, Int, UInt32) -> Int

    static let splice = load("splice", as: Transfer.self)
    static let copyFileRange = load("copy_file_range", as: Transfer.self)
    static let pwritev2 = load("pwritev2", as: (@convention(c) (Int32, UnsafePointer<iovec>, Int32, Int, Int32) -> Int).self)
    static let pipe2 = load("pipe2", as: (@convention(c) (UnsafeMutablePointer<Int32>, Int32) -> Int32).self)
    static let memfdCreate = load("memfd_create", as: (@convention(c) (UnsafePointer<CChar>, UInt32) -> Int32).self)
    static let unshare = load("unshare", as: (@convention(c) (Int32) -> Int32).self)

    /// `O_DIRECT`
    static let direct = Int32(__O_DIRECT)
    /// `RWF_APPEND`
    static let appendFlag: Int32 = 0x10
    /// `F_OFD_SETLK` and `F_OFD_SETLKW`
    static let (setLock, setLockWaiting): (Int32, Int32) = (37, 38)
    /// `CLONE_FILES`
    static let descriptorTable: Int32 = 0x400
    /// `POSIX_SPAWN_SETSID`
    static let spawnInNewSession: Int32 = 0x80
    /// `MFD_CLOEXEC`
    static let memfdCloseOnExec: UInt32 = 1

    /// Returns both ends of a new pipe, with `O_CLOEXEC`.
    static func pipe() throws -> (read: Int32, write: Int32) {
        var ends: [Int32] = [-1, -1]
        try SystemCallFailure.require("pipe2", "a pipe") { pipe2(&ends, O_CLOEXEC) }
        return (ends[0], ends[1])
    }

    private static func load<Function>(_ name: String, as type: Function.Type) -> Function {
        guard let symbol = dlsym(nil, name) else { fatalError("the C library has no \(name)") }
        return unsafeBitCast(symbol, to: type)
    }
}
