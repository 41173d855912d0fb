/// How many more files fit into this node's share of the free memory. Unlimited until the host has measured that.
package struct MemoryBudget {
    /// Memory budgeted for each file: its metadata, with a share of old versions, the retained log and everything else in the process.
    private static var bytesPerFile: UInt64 { 1_024 }
    /// The peak for each file while one commit adds them all, and the peak of the largest commit that the log accepts.
    private static var peakBytesPerFile: UInt64 { 3_072 }
    private static var largestCommitBytes: UInt64 { 4 << 30 }
    /// The memory of a file in stored pages, without the cache of leaves, with room for the tables of a start or a transfer.
    private static var restingBytesPerFile: UInt64 { 128 }

    private var spareBytes: UInt64?
    /// The files that sessions had staged in the last second.
    private(set) var staged: UInt64 = 0
    /// As of the last second, less the staged files.
    private(set) var filesLeft = UInt64.max
    /// Whether that is less than `NodeSettings.fileLimit` leaves.
    private(set) var isTighter = false
    private(set) var hasColdLeaves = false

    /// Leaves enough memory to commit either all files at once, or as many as one commit can hold.
    static func files(in memory: UInt64) -> UInt64 {
        max(memory / peakBytesPerFile, (memory - min(memory, largestCommitBytes)) / bytesPerFile)
    }

    /// The files that a node with this memory can hold, if it adds them in several commits.
    package static func storedFiles(in memory: UInt64) -> UInt64 {
        max(memory / peakBytesPerFile, (memory - min(memory, largestCommitBytes)) / restingBytesPerFile)
    }

    var isMeasured: Bool { spareBytes != nil }

    /// Whether the pages of so many files fit.
    func holds(files: UInt64) -> Bool { spareBytes.map { files <= $0 / Self.restingBytesPerFile } ?? true }

    mutating func measured(spareBytes: UInt64) { self.spareBytes = spareBytes }

    mutating func noteLeaves(areCold: Bool) { hasColdLeaves = areCold }

    func filesLeft(staged: UInt64) -> UInt64 { spareBytes.map(Self.files(in:)).map { $0 - min($0, staged) } ?? .max }

    mutating func update(staged: UInt64, belowLimit: UInt64) {
        self.staged = staged
        filesLeft = filesLeft(staged: staged)
        isTighter = filesLeft < belowLimit
    }
}
