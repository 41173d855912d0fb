package import Primitives

/// Many small changes in one request. They are applied in order, up to the first that fails.
///
/// The request's payload is the content of its `fill` and `put` changes, concatenated in order. The node stores the payload as a whole,
/// so small files share chunks. A file over `fileLimit` gets the chunks that it would get by itself.
package struct ChangeBatch: Hashable, Sendable {
    /// Limits: changes in a batch, bytes of its payload, and bytes of one file in it.
    package static let changeLimit = 1_024
    package static let contentLimit = 4 << 20
    package static let fileLimit = 64 << 10
    /// The larger limit of one file for a volume's mount: in a `fill`  and in `readFiles`.
    package static let mountFileLimit = 512 << 10

    package enum Action: Hashable, Sendable {
        /// Volumes only. As `FileOperation.make`, but the client chooses the number, from `InodeID.chosenNumbers`. A file is closed
        /// again unless `staysOpen`.
        case make(FilePath, NewObject, inode: InodeID, staysOpen: Bool)
        /// Volumes only. Gives an empty file its content.
        case fill(InodeID, length: UInt32)
        /// Creates or replaces a file atomically, with its parents, as `OpenMode.replace` does.
        case put(FilePath, length: UInt32, mode: UInt32, modified: WallTime?, refuseExisting: Bool)
        /// `makeDirectory`, `remove`, `rename`, `link`, `symlink`, `setAttributes` or `setXattr`.
        case operation(FileOperation)

        /// The bytes that it takes from the payload.
        package var length: Int {
            switch self {
            case .fill(_, let length), .put(_, let length, _, _, _): Int(length)
            case .make, .operation: 0
            }
        }
    }

    package struct Change: Hashable, Sendable {
        package var action: Action
        /// Volumes only: when the change happened, for a client that has already reported it. Nil means the node's time.
        package var time: WallTime?

        package init(_ action: Action, time: WallTime? = nil) {
            self.action = action
            self.time = time
        }
    }

    /// Random. A volume session answers a repeated batch with its first result.
    package var id: UInt64
    package var changes: [Change]

    package init(id: UInt64, changes: [Change]) {
        self.id = id
        self.changes = changes
    }

    /// The length of the payload.
    package var length: Int { changes.reduce(0) { $0 + $1.action.length } }
}

package struct BatchResult: Hashable, Sendable {
    /// The number of changes that were applied.
    package var applied: UInt32
    /// Why the next change failed; nil if all were applied.
    package var failure: FileFailure?
    /// One for each applied `make` that stays open, in order.
    package var handles: [HandleID]
    /// As `SessionStatus.hasRoom`.
    package var hasRoom: Bool

    package init(applied: UInt32, failure: FileFailure? = nil, handles: [HandleID] = [], hasRoom: Bool = false) {
        self.applied = applied
        self.failure = failure
        self.handles = handles
        self.hasRoom = hasRoom
    }
}

/// Where one file of `FileOperation.readFiles` is in the reply's bytes.
package struct FileSlice: Hashable, Sendable {
    /// Files in one request. Their content is limited as a batch's is.
    package static let limit = 1_024

    package var offset: UInt32
    package var length: UInt32

    package init(offset: UInt32, length: UInt32) {
        self.offset = offset
        self.length = length
    }
}

extension InodeID {
    /// The numbers that a mount's session may give to new objects: the provisional bit, and 2^40 up to 2^53.
    package static let chosenNumbers: Range<UInt64> = (1 << 63 | 1 << 40)..<(1 << 63 | 1 << 53)

    /// The number that the object has once it is committed, if it is one of `chosenNumbers`; otherwise the number itself.
    package var committed: InodeID { Self.chosenNumbers.contains(rawValue) ? InodeID(rawValue & ~(1 << 63)) : self }
}
