import Foundation

package enum LocalUser {
    /// The name of this machine, without a lookup in DNS.
    package static var host: String {
        var name = [UInt8](repeating: 0, count: 256)
        _ = name.withUnsafeMutableBytes { gethostname($0.baseAddress!.assumingMemoryBound(to: CChar.self), $0.count - 1) }
        return String(decoding: name.prefix { $0 != 0 }, as: UTF8.self)
    }

    /// `USER@HOST`.
    package static var name: String { "\(getpwuid(geteuid()).map { String(cString: $0.pointee.pw_name) } ?? "\(geteuid())")@\(host)" }
}
