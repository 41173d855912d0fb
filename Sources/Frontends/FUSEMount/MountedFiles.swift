import FileAPI
package import FileService
import Glibc
import NIOCore
import Primitives
import Synchronization

/// An object as the kernel is given it: its number with the mount, and its attributes.
struct Entry {
    var number: UInt64
    var attributes: FileAttributes
    /// How long the kernel may believe both.
    var seconds: Double
}

/// Who asks, of a request.
struct Caller {
    var user: UInt32
    var group: UInt32
    var umask: UInt32
}

/// What a mount means: the kernel's requests, by its own numbers of objects and open files, carried out through the seam.
/// It knows of FUSE only that there are such numbers.
///
/// *Writing.* All open files of an object write through one handle of the session, since the seam shows what was written
/// through a handle to others only when it is flushed. Programs do not wait for it (`WriteBehind`). Reads of an object that has such writes go through that handle too;
/// attributes are told with the end and the time of those writes on top. Whoever closes, syncs, sets attributes or
/// gives a lock back flushes first, so that nothing is overtaken by a late write.
///
/// *Removed while open.* The last name of an open file is not removed but becomes a hidden one until the last close, as
/// NFS clients do it: the seam, like NFSv4, knows no removed files that live on.
package final class MountedFiles: Sendable {
    struct State {
        var nodes: NodeTable
        var files: [UInt64: OpenFile] = [:]
        var directories: [UInt64: OpenDirectory] = [:]
        /// Open files that the kernel has let go of, and that are not closed yet.
        var closing: [UInt64: Closing] = [:]
        /// Volumes: ends when the last file that was open for writing, and all before it, are closed.
        var lastWriterClose: Flight?
        /// The flushes in progress, by object.
        var flushes: [UInt64: Flush] = [:]
        /// A write error of a file that is closed by now, for the next `sync`. `wasReturned`: a close(2) has returned it.
        var unreported: (failure: FileFailure, wasReturned: Bool)?
        /// Names that are being removed. Opens of their files wait.
        var leaving: [Place: Closing] = [:]
        /// The handles of the session that stand for owners of locks.
        var lockers: [LockKey: Locker] = [:]
        var memories: [UInt64: SharedMemory] = [:]
        /// Invalidations of the kernel's cache that opens wait for, by object.
        var invalidations: [UInt64: Flight] = [:]
        var retries = OpenRetries()
        /// The opens that the kernel is retrying on a volume, by thread.
        var pins: [Int32: RetryPin] = [:]
        var nextOpen: UInt64 = 1
        var missing = MissingNames()
        var renewal = Renewal()
        /// `SessionSnapshot.losses` at the last `detachLostFiles`.
        var losses: UInt64 = 0
        var neighbours = Neighbours()
        var walk = TreeWalk()
        var lettingGo = LettingGo()
        /// Whether the session accepts `readFiles`; nil until the node has said.
        var readsWholeFiles: Bool?
    }

    struct Closing {
        let node: UInt64
        let writes: Bool
        /// The file was removed before, and its hidden name is being taken away.
        var removes = false
        /// The directory that has its hidden name.
        var hiddenIn: InodeID?
        /// The close that comes before it.
        var follows: Flight?
        let isOver = Flight()
    }

    struct OpenFile {
        var node: UInt64
        /// Nil where it goes through the object's writer.
        var reader: HandleID?
        var writes: Bool
        /// When it was opened.
        var size: UInt64
        var ahead = ReadAhead()
        var scattered = ScatteredReads()
        /// Why writes to its object were lost while it was open, until it is told.
        var loss: FileFailure?
        /// Whether it has changed the file's content or size.
        var hasWritten = false
        /// Its writes bypass the kernel's page cache (`chooseDirectIO`).
        var isDirect = false
    }

    let endpoint: any MountableSession
    /// The same session, if it is a volume's.
    let volume: CachingSession?
    let options: MountOptions
    let state: Mutex<State>
    let contents = ContentCache()
    /// On this machine's disk, where the mount keeps something there.
    let chunks: ChunkCache?
    package var hasDiskCache: Bool { chunks != nil }
    let lists = ExtentLists()
    let volumeLocks = VolumeLocks()
    let moves = MoveGate()
    /// Tells the kernel that what it keeps of an object is old; set while the mount is served.
    let notify = Hook<@Sendable (UInt64, Staleness) async -> Void>()

    /// Told of what no program waited for, and of which object; set while the mount is served.
    let didByItself = Hook<@Sendable (RequestName, UInt64, RequestTrace) -> Void>()

    enum Staleness {
        case attributes, content
        /// The attributes, and the pages of this byte range.
        case pages(Range<UInt64>)
        /// The kernel's size may be smaller than this one.
        case size(UInt64, lastByte: UInt8)
        /// Of a directory: what it has by that name.
        case name([UInt8])
    }

    package init(endpoint: any MountableSession, options: MountOptions, chunks: ChunkCache? = nil) {
        self.endpoint = endpoint
        volume = endpoint as? CachingSession
        self.options = options
        self.chunks = chunks
        state = Mutex(State(nodes: NodeTable(root: options.root, order: options.kind == .nfs ? .byChange : .byRequest)))
        if let resets = volume?.resets { state.withLock { $0.renewal.resets = resets } }
    }

    // MARK: The seam

    @discardableResult
    func ask(_ operation: FileOperation, of object: InodeID? = nil) async throws(FileFailure) -> FileValue {
        // Whatever becomes of it: what was asked for until then may be without it.
        defer {
            detachLostFiles()
            for path in operation.changesNothing ? [] : operation.paths {
                state.withLock { state in
                    state.walk.drop(path)
                    state.nodes.touch(path)
                }
            }
        }
        return try await endpoint.perform(operation, payload: nil, object: object).outcome.value
    }

    func attributes(_ operation: FileOperation) async throws(FileFailure) -> FileAttributes {
        guard case .attributes(let attributes) = try await ask(operation) else { throw unexpected(operation) }
        return attributes
    }

    func unexpected(_ operation: FileOperation) -> FileFailure {
        FileFailure(.ioError, operation: operation.name, object: operation.object, cause: "unexpected reply from the node")
    }

    // MARK: Numbers

    func inode(_ number: UInt64) throws(FileFailure) -> InodeID {
        guard let node = state.withLock({ $0.nodes.detached.contains(number) ? nil : $0.nodes[number] }) else {
            throw .refused(.stale, "use", "unknown or outdated FUSE node id \(number)")
        }
        return node.inode
    }

    /// The object itself.
    func path(_ number: UInt64) throws(FileFailure) -> FilePath { FilePath(base: try inode(number), components: []) }

    /// A name in a directory.
    func path(_ parent: UInt64, _ name: [UInt8]) throws(FileFailure) -> FilePath {
        FilePath(base: try inode(parent), components: [name])
    }

    /// To be taken before attributes are asked for, and handed on with them.
    func moment() -> UInt64 { state.withLock { $0.nodes.tick() } }

    /// Gives the object to the kernel, with what is not written yet. `asked` is nil for attributes that came with something done here:
    /// nothing newer is known. Those of a listing may have an age (seconds).
    func give(_ attributes: FileAttributes, at place: Place?, asked: UInt64? = nil, age: Double = 0) -> Entry {
        let isLasting = cachesUntilReload
        defer { letGoOfSome() }
        return state.withLock { state in
            let number = state.nodes.give(attributes.inode, attributes.type, at: place)
            if asked == nil, let place { state.missing.remove(place) }
            let asked = asked ?? state.nodes.tick()
            return state.present(number, attributes, asked: asked, isLasting: isLasting, timeout: max(0, options.attributeSeconds - age))
        }
    }

    /// Attributes as programs on this machine must see them.
    static func told(_ attributes: FileAttributes, _ node: Node?) -> FileAttributes {
        guard let node else { return attributes }
        var told = node.attributes ?? attributes
        if told.type == .file { told.size = node.size }
        if let pending = node.pending {
            told.modified = pending.time
            told.changed = max(told.changed, pending.time)
        }
        if node.hidden != nil, told.links > 0 { told.links -= 1 }
        return told
    }

    /// The object at a name, where it is known here.
    func inode(at place: Place) -> InodeID? {
        state.withLock { state in state.nodes.number(at: place).flatMap { state.nodes[$0]?.inode } }
    }

    /// The name by which the kernel last found an object.
    func place(_ number: UInt64) -> Place? { state.withLock { $0.nodes[number]?.place } }

    /// What a request is about, for people: a path within the mount, or the object's number where it has none any more.
    func words(_ subject: RequestSubject) -> String {
        let names = state.withLock { $0.nodes.names(subject.number) }
        guard let names else { return "#\(subject.number)" + (subject.name.map { "/" + String(decoding: $0, as: UTF8.self) } ?? "") }
        return "/" + (names + (subject.name.map { [$0] } ?? [])).map { String(decoding: $0, as: UTF8.self) }.joined(separator: "/")
    }

    package func forget(_ number: UInt64, _ count: UInt64) { state.withLock { $0.nodes.forget(number, count) } }

    /// Files and directories that programs have open.
    package var openCount: Int { state.withLock { $0.files.count + $0.directories.count } }

    // MARK: Attributes

    private static let lookupAttempts = 64

    func lookup(_ parent: UInt64, _ name: [UInt8], thread: Int32 = 0) async throws(FileFailure) -> Entry {
        let place = Place(parent: parent, name: name)
        if let prepared = state.withLock({ $0.retries.prepared(at: place, for: thread) }) {
            return give(prepared.attributes, at: place, asked: prepared.asked)
        }
        if let entry = await neighbour(place) { return entry }
        defer { letGoOfSome() }
        do throws(FileFailure) {
            for _ in 0..<Self.lookupAttempts {
                if let entry = try await lookUpOnce(place), await pinForRetry(entry, at: place, for: thread) { return entry }
            }
            throw .refused(.stale, "look up", "a rename or a reload interrupted every attempt")
        } catch {
            await endRetryPin(of: thread)
            throw error
        }
    }

    /// Returns nil if a renewal or a rename has overtaken the reply, which must not replace the newer name.
    private func lookUpOnce(_ place: Place) async throws(FileFailure) -> Entry? {
        let asked = moment()
        let reply: Result<FileAttributes, FileFailure>
        do throws(FileFailure) {
            reply = .success(try await attributes(.stat(path: try path(place.parent, place.name), followLinks: false)))
        } catch {
            guard error.code == .notFound else { throw error }
            reply = .failure(error)
        }
        let isLasting = cachesUntilReload
        return try state.withLock { state throws(FileFailure) -> Entry? in
            guard asked > state.renewal.began else { return nil }
            if options.kind == .volume {
                let (known, named) = (state.nodes.number(at: place), (try? reply.get()).flatMap { state.nodes.number(of: $0.inode) })
                let touched: [UInt64] = known == named ? [] : [known, named].compactMap { $0.flatMap { state.nodes[$0]?.touched } }
                if touched.contains(where: { $0 > asked }) { return nil }
            }
            if case .failure = reply { state.nodes.drop(place) }
            let found = try reply.get()
            let number = state.nodes.give(found.inode, found.type, at: place)
            return state.present(number, found, asked: asked, isLasting: isLasting, timeout: options.attributeSeconds)
        }
    }

    func status(_ number: UInt64) async throws(FileFailure) -> FileAttributes {
        let asked = moment()
        do throws(FileFailure) {
            return tell(try await attributes(.stat(path: try path(number), followLinks: false)), of: number, asked: asked)
        } catch {
            guard error.code == .stale, let last = state.withLock({ lastAttributes(ofRemoved: number, $0) }) else { throw error }
            return last
        }
    }

    /// What stat(2) reports of an object that the file system no longer has. Nil where the kernel is to look its name up again.
    private func lastAttributes(ofRemoved number: UInt64, _ state: State) -> FileAttributes? {
        guard number != NodeTable.root, let node = state.nodes[number], let known = node.attributes else { return nil }
        var last = Self.told(known, node)
        let isOpen = node.opens > 0 || node.isDirectory && state.directories.values.contains { $0.node == number }
        if isOpen || node.place.map({ state.leaving[$0]?.node == number }) ?? true {
            last.links = 0
            return last
        }
        // The kernel came by a name that it may still cache. If it is about to open the file, ESTALE here would use up its only retry.
        return options.kind == .nfs && node.type == .file ? last : nil
    }

    private func tell(_ attributes: FileAttributes, of number: UInt64, asked: UInt64) -> FileAttributes {
        let isLasting = cachesUntilReload
        return state.withLock { state in
            state.present(number, attributes, asked: asked, isLasting: isLasting, timeout: options.attributeSeconds).attributes
        }
    }

    func change(_ number: UInt64, _ changes: AttributeChanges) async throws(FileFailure) -> FileAttributes {
        if changes.size != nil { await awaitWriterCloses() }
        // What was written before must not change size or times afterwards.
        try await flush(number)
        var changes = changes
        changes.followsLinks = false
        let attributes = try await attributes(.setAttributes(path: try path(number), changes: changes))
        state.withLock { state in
            state.nodes.hasChanged(number)
            if changes.size != nil { state.noteWritten(number) }
        }
        return tell(attributes, of: number, asked: moment())
    }

    func statistics() async throws(FileFailure) -> FilesystemStatistics {
        guard case .statistics(let statistics) = try await ask(.statistics) else { throw unexpected(.statistics) }
        return statistics
    }

}
