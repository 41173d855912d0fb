import Foundation

/// Thrown to end the program with an exit code and no message.
package struct Exit: Error {
    package let code: Int32

    package init(_ code: Int32) { self.code = code }

    /// Ends the process without running exit handlers. Other threads still use libcrypto and C++ objects that `exit` would destroy.
    package static func now(_ code: Int32) -> Never {
        fflush(nil)
        _exit(code)
    }
}
