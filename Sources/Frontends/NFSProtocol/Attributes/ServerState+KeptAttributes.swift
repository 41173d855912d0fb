import FileAPI
import Primitives

/// What an open file was when a client of this server opened it, wrote to it or set its attributes last.
struct KeptAttributes: Sendable {
    var attributes: FileAttributes
    /// They are at least as new as this.
    var asked: Instant
}

// Linux asks for a file's attributes with each WRITE and CLOSE. They say what became of its own writes; what others did it learns with its next
// OPEN (close-to-open, RFC 8881 §10.3.1). So they need not come from the leader, which may be far away, where this server knows them.
extension ServerState {
    /// No older than this. Clients believe attributes for 3 s at least without asking.
    private static let attributesKept = Duration.seconds(1)

    func kept(_ handle: FileHandle) -> FileAttributes? {
        guard let key = handle.key, let kept = objects[key]?.kept, kept.asked + Self.attributesKept >= now else { return nil }
        // Which files have lost or changed a name is not known here, and a client sees its own changes.
        if let changed = namesChanged[key.filesystem], kept.asked <= changed { return nil }
        return kept.attributes
    }

    /// An operation has ended well: what it has learned of open files is kept. Of volumes all is on this node anyway.
    mutating func keepAttributes(_ run: CompoundRun) {
        // any order: each is of another object
        for (handle, attributes) in run.changed {
            guard let key = handle.key, !key.filesystem.isVolume else { continue }
            guard let object = objects[key], (object.kept?.attributes.changeID ?? 0) <= attributes.changeID else { continue }
            objects[key]!.kept = KeptAttributes(attributes: attributes, asked: run.began)
        }
    }

    /// Something newer was told: nobody is told the older state after it.
    mutating func dropAttributes(of key: ObjectKey, olderThan change: UInt64 = .max) {
        guard let kept = objects[key]?.kept, kept.attributes.changeID < change else { return }
        objects[key]!.kept = nil
    }

    /// The object was changed by something that does not tell what it is now.
    mutating func forgetAttributes(of key: ObjectKey, _ run: inout CompoundRun) {
        run.known[key.handle] = nil
        run.changed[key.handle] = nil
        dropAttributes(of: key)
    }
}
