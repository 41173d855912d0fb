/// How much a `put` or `get` transferred.
struct TransferTotals: Sendable {
    let bytes: UInt64
    let files: Int

    /// `12 bytes in 1 file`.
    var summary: String { "\(bytes) bytes in \(files) \(files == 1 ? "file" : "files")" }
}
