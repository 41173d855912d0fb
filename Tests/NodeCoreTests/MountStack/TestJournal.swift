import AtollClient
import Foundation
import Primitives

/// The directories of a mount's journal and of the copies that its crashes leave.
final class TestJournal {
    private let root = NSTemporaryDirectory() + "atoll-journal-\(UUID().uuidString)"
    private var crashes = 0

    var path: String { "\(root)/\(crashes)" }

    init() throws { try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true) }
    deinit { try? FileManager.default.removeItem(atPath: root) }

    func open() throws -> JournalFile? {
        try JournalFile(at: path, spoolLimit: 1 << 30) { SHA256.hash($0).bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) } }
    }

    /// Continues with the files as they are now. Their present owner keeps the originals.
    func crash() throws {
        try FileManager.default.copyItem(atPath: path, toPath: "\(root)/\(crashes + 1)")
        crashes += 1
    }

    func edit(_ name: String, _ change: (inout Data) -> Void) throws {
        let url = URL(fileURLWithPath: "\(path)/\(name)")
        var data = try Data(contentsOf: url)
        change(&data)
        try data.write(to: url)
    }
}
