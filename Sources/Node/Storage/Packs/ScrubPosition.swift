import APISchema
import Primitives

/// Where the scrub is in its round, kept in `scrub.json` so that a restart does not begin the round again.
///
/// It is only a hint. Without a readable file the round starts from the first chunk, and a full disk does not stop the scrub.
struct ScrubPosition {
    /// The last chunk that was verified; nil at the start of a round.
    var last: ChunkID?
    private var saved: ChunkID?
    private let path: String
    private let system: any FileSystem

    init(in directory: String, system: any FileSystem) {
        path = directory + "/scrub.json"
        self.system = system
        guard system.exists(path), let bytes = try? system.file(path, .read).read(at: 0, count: 4_096) else { return }
        last = MetadataFile.parse(bytes)?["after"]?.text.flatMap { ChunkID(hex: $0) }
        saved = last
    }

    mutating func save() {
        guard last != saved else { return }
        do throws(StorageError) {
            if let last {
                try system.replace(path, with: MetadataFile.bytes([("after", .string(last.hex))]))
            } else {
                try system.remove(path)
            }
            saved = last
        } catch {}
    }
}
