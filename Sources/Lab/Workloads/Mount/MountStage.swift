internal import FileAPI
internal import Primitives

/// A part of a system call on a modelled mount. It may need no request, if its result is cached.
enum MountStage: Sendable {
    /// GETATTR, as for the kernel's permission check.
    case attributes(FilePath)
    /// GETATTR for `stat`.
    case status(FilePath)
    case lookup(FilePath, mayBeMissing: Bool = false)
    case list(FilePath, cookie: UInt64)
    /// The mount lists a directory in place of a lookup.
    case prefetch(FilePath)
    case makeDirectory(FilePath)
    /// With `target`, the file is temporary and is renamed when it is closed.
    case open(FilePath, OpenMode, target: FilePath? = nil)
    case setAttributes(FilePath, AttributeChanges)
    case copy(FilePath, FilePath, RangeCopy)
    case rename(FilePath, FilePath)
    case remove(FilePath)
    case read(HandleID, Range<UInt64>)
    case write(HandleID, offset: UInt64, Payload)
    case flush(HandleID)
    /// Each lock owner has a handle of its own.
    case openLocker(HandleID)
    /// `pause` precedes the next attempt.
    case lock(HandleID, LockRange, exclusive: Bool, pause: Duration = .milliseconds(20))
    case unlock(HandleID, LockRange)
    /// `close` releases all locks of the process.
    case closeLocker(HandleID)
    case release(HandleID)

    /// The kernel's path walk: it checks each directory's permissions, and looks up the next name.
    static func walk(_ path: FilePath, mayBeMissing: Bool = false) -> [MountStage] {
        path.isRoot ? [] : walk(path.parent) + [.attributes(path.parent), .lookup(path, mayBeMissing: mayBeMissing)]
    }

    static func renaming(_ from: FilePath, to: FilePath) -> [MountStage] { walk(from) + walk(to, mayBeMissing: true) + [.rename(from, to)] }

    private static func makingPath(_ path: FilePath) -> [MountStage] {
        path.isRoot ? [] : makingPath(path.parent) + walk(path, mayBeMissing: true) + [.makeDirectory(path)]
    }

    /// The stages of the system calls behind one operation of a workload or a trace.
    static func all(of operation: FileOperation, _ payload: Payload?, by task: WorkloadTask) -> [MountStage] {
        switch (operation, payload) {
        case (.stat(let path, _), _): walk(path) + [.status(path)]
        case (.list(let path, let cookie, _), _): walk(path) + [.status(path), .list(path, cookie: cookie)]
        case (.makeDirectory(let path, _, _), _): makingPath(path)
        case (.open(let path, .replace(let bits, _)), _):
            walk(task.temporary(for: path), mayBeMissing: true)
                + [.open(task.temporary(for: path), .create(mode: bits, exclusive: false, truncate: true), target: path)]
        case (.open(let path, let mode), _):
            (mode == .read || mode == .write ? walk(path) + [.attributes(path)] : walk(path, mayBeMissing: true)) + [.open(path, mode)]
        case (.rename(let from, let to, _), _): renaming(from, to: to)
        case (.remove(let path, _), _): walk(path) + [.remove(path)]
        case (.read(let handle, let offset, let length), _): [.read(handle, offset..<offset + UInt64(length))]
        case (.write(let handle, let offset), let payload?): [.write(handle, offset: offset, payload)]
        case (.sync(let handle), _): [.flush(handle)]
        case (.lock(let handle, let range, let exclusive, _), _): [.openLocker(handle), .lock(handle, range, exclusive: exclusive)]
        case (.setAttributes(let path, let changes), _): walk(path) + [.setAttributes(path, changes)]
        case (.copyRange(let from, let to, let copy), _): walk(from) + walk(to) + [.copy(from, to, copy)]
        case (.unlock(let handle, let range), _): [.flush(handle), .unlock(handle, range)]
        case (.close(let handle, _), _): [.flush(handle), .closeLocker(handle), .release(handle)]
        default: preconditionFailure("no workload performs \(operation.name) on a network file system")
        }
    }
}
