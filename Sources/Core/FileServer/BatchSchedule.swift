package import FileAPI
import Primitives

/// Decides which changes of a batch go into which log entry on a network file system.
///
/// Each entry is atomic and has its own stamp. The schedule depends only on the changes and on the results of earlier entries, never on the
/// tree. A new leader therefore gives every stamp the same changes as the old leader did, and the log's stored results tell it how far the
/// old leader got. Changing the schedule therefore needs a new feature level.
package struct BatchSchedule: Sendable {
    /// The most stamps that one compound may reserve.
    static let stampLimit = 128
    /// Enough entries to find the failing change in a full run by bisection.
    private static let spareStamps = 22

    /// The number of changes that have been applied, and of stamps that have been used.
    package private(set) var applied = 0
    package private(set) var used = 0
    /// Where the remaining entries end, the next one last.
    private var ends: [Int]

    package init(_ changes: [ChangeBatch.Change]) { ends = Self.runEnds(changes[...]).reversed() }

    /// The changes of the next entry; nil when all are applied.
    package var next: Range<Int>? { ends.last.map { applied..<$0 } }

    package mutating func noteApplied() {
        applied = ends.removeLast()
        used += 1
    }

    /// The next entry is the first half of the refused one, or the same change again if it had only one.
    package mutating func noteRefused() {
        if let next, next.count > 1 { ends.append(applied + next.count / 2) }
        used += 1
    }

    /// How many of the changes fit into one compound, and the stamps that it reserves.
    static func portion(of changes: ArraySlice<ChangeBatch.Change>) -> (count: Int, stamps: Int) {
        // The size is bounded so that the compound fits a message, and each run a log entry.
        var size = 0
        let fitting = changes.prefix { change in
            defer { size += change.encodedSize }
            return size < ChangeBatch.encodedLimit
        }
        let ends = runEnds(fitting).prefix(stampLimit - spareStamps)
        let count = ends.last ?? 0
        return (count, min(ends.count + spareStamps, 2 * count + 1))
    }

    /// Cuts the changes into runs that are likely to fit one entry each.
    ///
    /// The log resolves the path of a `put`, but all other commands name inodes, and an entry can name only the last inode that it created
    /// itself. A change that needs another possibly new inode begins a run. A wrong guess only costs a refused entry.
    private static func runEnds(_ changes: ArraySlice<ChangeBatch.Change>) -> [Int] {
        guard changes.contains(where: { !$0.action.isPut }) else { return changes.isEmpty ? [] : [changes.count] }
        var ends: [Int] = []
        // For each path that may have been created, the run that did so.
        var origins: [FilePath: Int] = [:]
        var lastCreated: FilePath?
        var redirects = false
        var previousWasAlone = false
        for (position, change) in changes.enumerated() {
            let action = change.action
            let needsNewInode = action.needed.contains { path in
                var path = path
                while action.createsParents, path.name != nil, origins[path] == nil { path = path.parent }
                return path != lastCreated && origins[path] == ends.count
            }
            // The log checks delegations before an entry, so it must not put a file through a path that the entry itself redirects.
            if position > 0, needsNewInode || previousWasAlone || action.needsOwnEntry || (redirects && action.isPut) {
                ends.append(position)
                redirects = false
            }
            previousWasAlone = action.needsOwnEntry
            redirects = redirects || action.redirectsPaths
            guard let created = action.created else { continue }
            lastCreated = created
            origins[created] = ends.count
            var ancestor = created.parent
            while action.createsParents, ancestor.name != nil, origins[ancestor] == nil {
                origins[ancestor] = ends.count
                ancestor = ancestor.parent
            }
        }
        return ends + [changes.count]
    }
}

extension ChangeBatch.Action {
    /// Whether a network file system accepts it in a batch.
    package var suitsNetworkFileSystems: Bool {
        switch self {
        case .put: true
        case .operation(let operation): operation.fitsInBatch
        case .make, .fill: false
        }
    }

    fileprivate var createsParents: Bool {
        switch self {
        case .put, .operation(.makeDirectory(_, _, true)): true
        default: false
        }
    }

    var isPut: Bool { if case .put = self { true } else { false } }

    /// Inside a log batch, a recursive removal could not report that it stopped at its limit.
    fileprivate var needsOwnEntry: Bool { if case .operation(.remove(_, true)) = self { true } else { false } }

    fileprivate var redirectsPaths: Bool {
        switch self {
        case .operation(.rename), .operation(.symlink), .operation(.link): true
        default: false
        }
    }

    fileprivate var created: FilePath? {
        switch self {
        case .put(let path, _, _, _, _), .operation(.makeDirectory(let path, _, _)), .operation(.symlink(_, let path)): path
        default: nil
        }
    }

    /// The paths whose inodes the log command names.
    fileprivate var needed: [FilePath] {
        switch self {
        case .operation(.makeDirectory(let path, _, _)), .operation(.symlink(_, let path)), .operation(.remove(let path, _)): [path.parent]
        case .operation(.rename(let from, let to, _)): [from.parent, to.parent]
        case .operation(.link(let existing, let new)): [existing, new.parent]
        case .operation(.setAttributes(let path, _)), .operation(.setXattr(let path, _, _, _)): [path]
        default: []
        }
    }
}
