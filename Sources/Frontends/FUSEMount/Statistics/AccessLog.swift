import Foundation
import Primitives

/// A line for each request, in a file of the user's choice: time (UTC), process, user's program, request, path, bytes, duration
/// (ms), errno(3). Fields are apart by tabs.
package final class AccessLog: Sendable {
    private let file: LineFile

    /// Goes on behind what the file holds already.
    package init(path: String) throws(MountFailure) { file = try LineFile("the access log", path: path) }

    func add(_ entry: RequestLog.Entry, _ path: String) {
        file.add(
            [
                entry.began.formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true)), "\(entry.process)",
                Self.field(entry.processName),
                entry.subject.request.rawValue, Self.field(path), "\(entry.trace.bytes)",
                String(format: "%.3f", entry.took.inMilliseconds),
                "\(entry.error)",
            ].joined(separator: "\t"))
    }

    /// A tab or a line's end in a name is none of the log's.
    private static func field(_ text: String) -> String {
        guard text.utf8.contains(where: { $0 < 0x20 }) else { return text }
        return text.unicodeScalars.map { $0.value < 0x20 ? String(format: "\\x%02x", $0.value) : String($0) }.joined()
    }

    /// What was added before is in the file.
    func flush() { file.flush() }
}
