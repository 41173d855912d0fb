package import Primitives

package typealias TreePage = SortedMapPage<NamespaceKey, NamespaceRecord>

/// Names a stored page, and through it a whole subtree.
package struct PageReference: Hashable, Sendable, XDRCodable {
    /// The SHA-256 of the page's stored bytes. Unlike the digest, it covers every field.
    package let address: Digest
    package let digest: SortedMapDigest
    /// The records of the subtree.
    package let records: Int

    init(address: Digest, digest: SortedMapDigest, records: Int) {
        self.address = address
        self.digest = digest
        self.records = records
    }

    package func encode(to writer: inout XDRWriter) {
        writer.write(address)
        writer.write(digest.content)
        writer.write(digest.volatile)
        writer.write(UInt64(records))
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        address = try reader.value()
        digest = SortedMapDigest(content: try reader.value(), volatile: try reader.uint64())
        let count = try reader.uint64()
        guard count < 1 << 40 else { throw .badValue(what: "number of records", value: count) }
        records = Int(count)
    }
}

private final class CachedAddress: Sendable {
    let value: Digest
    let records: Int
    init(_ value: Digest, records: Int) { (self.value, self.records) = (value, records) }
}

extension TreePage {
    /// Only for the page of an `AddressedPage`.
    package var reference: PageReference {
        guard let digest = knownDigest else { preconditionFailure("an addressed page has a digest") }
        return PageReference(address: cachedAddress.value, digest: digest, records: cachedAddress.records)
    }

    fileprivate var cachedAddress: CachedAddress {
        guard let object = caches.address.object else { preconditionFailure("an addressed page has an address") }
        return unsafeDowncast(object, to: CachedAddress.self)
    }
}

/// A page of a tree with its address. All pages below it have theirs too.
package struct AddressedPage: Sendable {
    package let page: TreePage
    let salt: UInt64

    /// Hashes the pages that have no address yet, so it costs what has changed.
    package init(rootOf tree: NamespaceTree) {
        _ = tree.digest
        self.init(tree.records.root, salt: tree.salt)
        var scratch = XDRWriter()
        computeAddress(&scratch)
    }

    /// For a page that was decoded from the bytes that `reference` names.
    init(_ page: TreePage, salt: UInt64, verifiedAs reference: PageReference) {
        self.init(page, salt: salt)
        page.assume(reference.digest)
        page.caches.address.fill(CachedAddress(reference.address, records: reference.records))
    }

    /// A leaf that has not been read. The caller gives it a `LeafSource`.
    package init(absentLeaf reference: PageReference, salt: UInt64) {
        self.init(TreePage(leaf: PackedEntries(), isResident: false), salt: salt, verifiedAs: reference)
    }

    private init(_ page: TreePage, salt: UInt64) { (self.page, self.salt) = (page, salt) }

    package var children: [AddressedPage] { page.children.map { AddressedPage($0, salt: salt) } }
    package var address: Digest { page.cachedAddress.value }
    package var reference: PageReference { page.reference }

    private func computeAddress(_ scratch: inout XDRWriter) {
        guard page.caches.address.object == nil else { return }
        var records = page.entries.count
        for child in children {
            child.computeAddress(&scratch)
            records += child.page.cachedAddress.records
        }
        scratch.removeAll()
        encode(to: &scratch)
        page.caches.address.fill(CachedAddress(SHA256.hash(scratch.bytes), records: records))
    }
}

extension NamespaceState {
    /// The root pages of the live tree and of every version.
    package var roots: [AddressedPage] { [AddressedPage(rootOf: tree)] + history.versions.map { AddressedPage(rootOf: $0.tree) } }
}

extension NamespaceState {
    /// Computes the digests and summaries of every tree from its records, and returns what differs. A load takes them from inner pages.
    package func digestFaults() -> [String] {
        var checked: Set<Digest> = []
        var faults: [String] = []
        func check(_ stored: AddressedPage) {
            guard checked.insert(stored.address).inserted else { return }
            for child in stored.children { check(child) }
            let page = stored.page
            let fresh =
                page.height == 0 ? TreePage(leaf: page.entries) : TreePage(height: page.height, keys: page.keys, children: page.children)
            if NamespaceTree.Records(root: fresh, count: 0, salt: stored.salt).digest != page.knownDigest, faults.count < 100 {
                faults.append("page \(stored.address) does not match its digest")
            }
            if page.height == PageSummary.height, !fresh.summary.isEqual(to: page.summary), faults.count < 100 {
                faults.append("page \(stored.address) does not match its summary")
            }
        }
        for root in roots { check(root) }
        return faults
    }
}
