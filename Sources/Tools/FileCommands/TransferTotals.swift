/// How much a `put` or `get` transferred.
package struct TransferTotals: Sendable {
    let bytes: UInt64
    let files: Int

    /// `12 bytes in 1 file`.
    package var summary: String { "\(bytes) bytes in \(files) \(files == 1 ? "file" : "files")" }
}
