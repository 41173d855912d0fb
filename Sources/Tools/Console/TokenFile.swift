import Foundation

/// A file with one token per line. Clients send the first; a node accepts every line of its admin token file.
package enum TokenFile {
    /// The token to send. Empty if the file has none.
    package static func first(_ path: String) throws -> String { try all(path).first ?? "" }

    /// Blank lines and surrounding white space are ignored.
    package static func all(_ path: String) throws -> [String] {
        try LocalFiles.text(path).split(whereSeparator: \.isNewline).map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.isEmpty }
    }
}
