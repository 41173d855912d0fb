import FileAPI
import Primitives

// A file that clients have open lives on when another one removes it or puts something in its place, as with Linux's server. The leader
// holds it for a while, and is asked again as long as it is open. Whether a name is that of an open file is a question more before it
// goes, which is asked only where the leader is near, and others have files open. So OPEN does not promise it
// (OPEN4_RESULT_PRESERVE_UNLINKED, RFC 8881 §18.16): clients go on to rename what they remove themselves.

struct UnlinkedFiles: Sendable {
    /// A leader that answers within this is near.
    static let near = Duration.milliseconds(10)
    /// Half of what the leader grants.
    static let askAgain = Duration.seconds(300)

    /// Open files that the leader holds, and since when.
    var held: [ObjectKey: Instant] = [:]
    /// How long questions to the leader took of late.
    private(set) var ways: [ExportID: Duration] = [:]

    /// One that took long does not make a near leader a far one.
    mutating func learn(_ way: Duration, to filesystem: ExportID) {
        let known = ways[filesystem] ?? way
        ways[filesystem] = min(way, known + known + .milliseconds(1))
    }
}

extension NFSState {
    /// Before a name goes. Where the file can not be held it goes all the same.
    mutating func hold(_ name: [UInt8], of directory: ObjectKey, _ run: inout CompoundRun, _ step: Int) throws(Stop) {
        let (filesystem, client) = (directory.filesystem, run.client)
        // The name is about to go, or gone. Until the first renewal has told how far the leader is, the file is worth the question.
        guard run.answers[1] == nil, unlinked.ways[filesystem] ?? .zero <= UnlinkedFiles.near,
            clients.values.contains(where: { $0.id != client && !$0.states.isEmpty })
        else { return }
        let path = FilePath(base: directory.inode, components: [name])
        guard case .success((.found(let found), _)) = try attempt(&run, step, own(filesystem), .lookup(path: path, opening: .nothing)),
            let file = found.object, file.type == .file, file.links == 1
        else { return }
        let key = ObjectKey(filesystem: filesystem, inode: file.inode)
        guard isOpen(key, except: client),
            case .success = try attempt(&run, step + 1, own(filesystem), .getXattr(path: key.path, name: ReservedXattr.hold))
        else { return }
        unlinked.held[key] = now
    }

    /// Whether somebody else has it open. Not who may open it without asking: the removal asks for that back, and what its client has opened
    /// by itself is an open by the time that the removal is tried again.
    private func isOpen(_ key: ObjectKey, except client: ClientID?) -> Bool {
        objects[key]?.opens.contains { states[$0]?.kind == .open && states[$0]?.client != client } == true
    }

    /// Once a second.
    mutating func holdOn() {
        for key in unlinked.held.keys.sorted() {
            guard isOpen(key, except: nil) else {
                unlinked.held[key] = nil
                continue
            }
            guard unlinked.held[key]! + UnlinkedFiles.askAgain <= now else { continue }
            unlinked.held[key] = now
            post(.file(own(key.filesystem), .getXattr(path: key.path, name: ReservedXattr.hold), payload: []))
        }
    }
}
