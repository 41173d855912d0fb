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

/// A page of a tree with its address. All pages below it have theirs too.
package struct AddressedPage: Sendable {
    private final class Address: Sendable {
        let value: Digest
        let records: Int
        init(_ value: Digest, records: Int) { (self.value, self.records) = (value, records) }
    }

    let page: TreePage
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
        page.caches.address.fill(Address(reference.address, records: reference.records))
        if page.height == PageSummary.height { _ = page.summary }
    }

    private init(_ page: TreePage, salt: UInt64) { (self.page, self.salt) = (page, salt) }

    package var children: [AddressedPage] { page.children.map { AddressedPage($0, salt: salt) } }
    package var address: Digest { cached.value }

    package var reference: PageReference {
        guard let digest = page.knownDigest else { preconditionFailure("an addressed page has a digest") }
        return PageReference(address: cached.value, digest: digest, records: cached.records)
    }

    private var cached: Address {
        guard let object = page.caches.address.object else { preconditionFailure("an addressed page has an address") }
        return unsafeDowncast(object, to: Address.self)
    }

    private func computeAddress(_ scratch: inout XDRWriter) {
        guard page.caches.address.object == nil else { return }
        var records = page.entries.count
        for child in children {
            child.computeAddress(&scratch)
            records += child.cached.records
        }
        // A scan on the event loop would otherwise have to compute it.
        if page.height == PageSummary.height { _ = page.summary }
        scratch.removeAll()
        encode(to: &scratch)
        page.caches.address.fill(Address(SHA256.hash(scratch.bytes), records: records))
    }
}

extension NamespaceState {
    /// The root pages of the live tree and of every version.
    package var roots: [AddressedPage] { [AddressedPage(rootOf: tree)] + history.versions.map { AddressedPage(rootOf: $0.tree) } }
}

extension NamespaceState {
    /// Computes the digest of every tree from its records, and returns what differs. A load takes digests from the pages' references.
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
        }
        for root in roots { check(root) }
        return faults
    }
}
