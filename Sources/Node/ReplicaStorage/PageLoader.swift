import Namespace
import Primitives
import Storage

/// Loads the inner pages of a stored tree. Its leaves stay on the disk until they are read.
struct PageLoader {
    let store: PageStore

    func tree(_ root: PageReference) throws(StorageError) -> AddressedPage {
        // A leaf has 32 records on average, and there is an inner page for 31 leaves.
        store.reserve(pages: root.records / 31)
        return try pages([root])[0]
    }

    /// Siblings that were stored together are read with one call.
    private func pages(_ references: [PageReference]) throws(StorageError) -> [AddressedPage] {
        let sources = try store.locate(references)
        var (pages, run) = ([AddressedPage](), ArraySlice<UInt8>())
        pages.reserveCapacity(references.count)
        for (index, source) in sources.enumerated() {
            switch source {
            case .memory(let page): pages.append(page)
            case .disk(let location, let file):
                if run.isEmpty {
                    run = try file.read(at: location.offset, count: Self.runLength(from: location, sources[(index + 1)...]))[...]
                }
                pages.append(try page(references[index], from: run.prefix(Int(location.length)), at: location, in: file))
                run = run.dropFirst(Int(location.length))
            }
        }
        return pages
    }

    private static func runLength(from first: PageStore.Location, _ others: ArraySlice<PageStore.Found>) -> Int {
        var length = UInt64(first.length)
        for source in others {
            guard case .disk(let next, _) = source, next.segment == first.segment, next.offset == first.offset + length else { break }
            length += UInt64(next.length)
        }
        return Int(length)
    }

    private func page(_ reference: PageReference, from bytes: ArraySlice<UInt8>, at location: PageStore.Location, in file: PageFiles.Reader)
        throws(StorageError) -> AddressedPage
    {
        func corrupt(_ error: PageError) -> StorageError { .corrupt(path: file.path, offset: location.offset, what: error.description) }
        let decoded: DecodedPage
        do { decoded = try DecodedPage(bytes, as: reference) } catch { throw corrupt(error) }
        let children = decoded.height > 1 ? try pages(decoded.children) : try store.addLeaves(decoded.children, salt: decoded.salt)
        let whole: AddressedPage
        do { whole = try decoded.assembled(with: children) } catch { throw corrupt(error) }
        return store.add(whole, at: location)
    }
}
