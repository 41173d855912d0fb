/// The answer to one operation of a compound.
package enum FileResult: Hashable, Sendable {
    case done
    case attributes(FileAttributes)
    case entries([FileEntry], nextCookie: UInt64?)
    /// How many bytes come beside the reply, and whether the file ended there.
    case data(length: UInt32, endOfFile: Bool)
    case bytes([UInt8])
    case names([[UInt8]])
    case position(UInt64)
    case copied(length: UInt64)
    case extents(FileExtents)
    case statistics(FilesystemStatistics)
    case lock(RangeLock?)
    case client(NFSClientReply)
    case failed(FileFailure)
}
