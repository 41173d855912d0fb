import Namespace
import Primitives
import Storage

/// Pages on their way into one segment. The leaves come first, so that a start finds all inner pages in one range.
struct PageBatch {
    private struct Part {
        var content = XDRWriter()
        var pages: [(page: AddressedPage, length: UInt32)] = []

        mutating func append(_ page: AddressedPage, _ encode: (inout XDRWriter) throws(StorageError) -> Void) throws(StorageError) {
            let start = content.bytes.count
            try encode(&content)
            pages.append((page, UInt32(content.bytes.count - start)))
        }
    }

    private var leaves = Part()
    private var inner = Part()
    private(set) var addresses: Set<Digest> = []

    var bytes: Int { leaves.content.bytes.count + inner.content.bytes.count }
    var content: [UInt8] { leaves.content.bytes + inner.content.bytes }
    /// In the order of `content`. Each comes after its children if it was appended after them.
    var pages: [(page: AddressedPage, length: UInt32)] { leaves.pages + inner.pages }

    /// `encode` appends the page's bytes, or nothing if it throws.
    mutating func append(_ page: AddressedPage, encode: (inout XDRWriter) throws(StorageError) -> Void) throws(StorageError) {
        if page.page.height == 0 { try leaves.append(page, encode) } else { try inner.append(page, encode) }
        addresses.insert(page.address)
    }
}
