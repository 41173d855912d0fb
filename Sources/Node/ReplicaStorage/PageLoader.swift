import Namespace
import Primitives
import Storage

/// Loads the inner pages of a group's stored trees. Their leaves stay on the disk until they are read.
///
/// It goes on after a missing or corrupt page, so that the store learns of all that another node must supply.
struct PageLoader {
    private let store: PageStore
    private let group: GroupID
    /// The first damage that was found.
    private(set) var failure: StorageError?

    init(_ store: PageStore, group: GroupID) { (self.store, self.group) = (store, group) }

    /// Nil after a failure.
    mutating func tree(_ root: PageReference) -> AddressedPage? {
        // A leaf has 32 records on average, and there is an inner page for 31 leaves.
        store.reserve(pages: root.records / 31)
        return pages([root], store.locate([root]))?.first
    }

    private mutating func fail(_ reference: PageReference, _ error: StorageError) {
        store.noteDamage(error, to: reference.address, of: group)
        failure = failure ?? error
    }

    /// Siblings that were stored together are read with one call.
    private mutating func pages(_ references: [PageReference], _ sources: [PageStore.Found]) -> [AddressedPage]? {
        var (pages, run) = ([AddressedPage](), ArraySlice<UInt8>())
        pages.reserveCapacity(references.count)
        for (index, source) in sources.enumerated() {
            switch source {
            case .memory(let page): pages.append(page)
            case .missing(let error): fail(references[index], error)
            case .disk(let location, let file):
                do throws(StorageError) {
                    if run.isEmpty {
                        run = try file.read(at: location.offset, count: Self.runLength(from: location, sources[(index + 1)...]))[...]
                    }
                    let bytes = run.prefix(Int(location.length))
                    run = run.dropFirst(bytes.count)
                    if let page = try page(references[index], from: bytes, at: location, in: file) { pages.append(page) }
                } catch { fail(references[index], error) }
            }
        }
        return pages.count == references.count ? pages : nil
    }

    private static func runLength(from first: PageStore.Location, _ others: ArraySlice<PageStore.Found>) -> Int {
        var length = UInt64(first.length)
        for source in others {
            guard case .disk(let next, _) = source, next.segment == first.segment, next.offset == first.offset + length else { break }
            length += UInt64(next.length)
        }
        return Int(length)
    }

    /// Throws if this page is corrupt, and returns nil if one below it has failed.
    private mutating func page(
        _ reference: PageReference, from bytes: ArraySlice<UInt8>, at location: PageStore.Location, in file: PageFiles.Reader
    ) throws(StorageError) -> AddressedPage? {
        func corrupt(_ error: PageError) -> StorageError { .corrupt(path: file.path, offset: location.offset, what: error.description) }
        let decoded: DecodedPage
        do { decoded = try DecodedPage(bytes, as: reference) } catch { throw corrupt(error) }
        let sources = decoded.height > 1 ? store.locate(decoded.children) : store.addLeaves(decoded.children, salt: decoded.salt)
        guard let children = pages(decoded.children, sources) else { return nil }
        let whole: AddressedPage
        do { whole = try decoded.assembled(with: children) } catch { throw corrupt(error) }
        return store.add(whole, at: location)
    }
}
