/// What all hosts did under one name.
struct RecordedPath: Sendable {
    /// What one host did under the name. Its lists of times are in ascending order.
    struct Use: Sendable {
        let host: Int
        /// When the name appeared, or its content changed.
        var changeTimes: [Duration] = []
        /// When only attributes changed.
        var touchTimes: [Duration] = []
        var removalTimes: [Duration] = []
        /// When something was renamed to the name. That also changes every path below it.
        var arrivalTimes: [Duration] = []
        /// When it created the name by a call that fails if the name exists.
        var claimTimes: [Duration] = []
        /// When it renamed the name away.
        var departureTimes: [Duration] = []
        /// When an entry of the directory appeared or disappeared.
        var entryTimes: [Duration] = []
        var lastFound: Duration?
        var lastMissed: Duration?
        var lastListed: Duration?
        /// It created, wrote, replaced or removed a file. Directories that two hosts create merge, so `mkdir` is no edit.
        var hasEdited = false
        var hasCreated = false
        var hasOpened = false
        /// It has not opened the file since it last found the name missing.
        var hasGivenUp = false
        var hasOpenedToAppend = false
        var hasWritten = false
        var hasLockedExclusively = false
        var holdsClaim = false
        /// The history of the name to which it renamed a file that it had created, if that was its last change here.
        var finalName: Int?

        var hasClaimed: Bool { !claimTimes.isEmpty }
        var hasAppended: Bool { hasOpenedToAppend && hasWritten }
    }

    /// Empty for the root.
    let path: String
    let parent: Int?
    var uses: [Use] = []
    var isDirectory = false
    /// It has had data or entries.
    var isFilled = false
    /// How often a host removed the name after claiming it.
    var releaseCount = 0
    /// It was linked from `name|host|process|…`, as flufl.lock does.
    var isLinkedAsLock = false
    /// A host locked the bytes that SQLite reserves for its locks.
    var hasSQLiteLock = false

    /// Whether the last word of the name is one that lock files have, as in `lock`, `index.lock` or `job_lock`.
    var hasLockName: Bool {
        guard let word = path.utf8.split(whereSeparator: { "/.-_".utf8.contains($0) }).last else { return false }
        return ["lock", "lck", "lockfile", "lockdir"].contains(String(decoding: word, as: UTF8.self).lowercased())
    }

    /// `cp`, `tar` and `mkstemp` also create files exclusively, so a claim alone does not make a lock file.
    var isLockFile: Bool {
        guard uses.contains(where: \.hasClaimed) else { return false }
        if isLinkedAsLock || (hasLockName && (releaseCount > 0 || !isFilled)) { return true }
        if isDirectory { return releaseCount > 1 && !isFilled }
        // The kernel answers a losing O_EXCL from a lookup, so that is all that the loser's recording has.
        return releaseCount > 1 || (!isFilled && uses.contains { !$0.hasClaimed && $0.lastFound != nil && !$0.hasOpened })
    }
}
