package import FileAPI

/// Counts small files up to what one request may name and carry.
package struct BatchBudget: Sendable {
    /// How long a node may take for one such request.
    package static let timeout = Duration.seconds(120)

    private var files = 0
    private var contentBytes: UInt64 = 0
    private var pathBytes = 0

    package init() {}

    /// Counts a file of at most `ChangeBatch.fileLimit` bytes. Returns true if it did not fit, and so is the first of the next request.
    package mutating func startsRequest(_ path: FilePath, size: UInt64) -> Bool {
        let length = path.encodedSize
        let fits =
            files < FileSlice.limit && contentBytes + size <= ChangeBatch.contentLimit && pathBytes + length <= ChangeBatch.encodedLimit
        let isNext = !fits && files > 0
        if isNext { self = BatchBudget() }
        files += 1
        contentBytes += size
        pathBytes += length
        return isNext
    }
}
