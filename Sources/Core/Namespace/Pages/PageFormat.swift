package import Primitives

// The stored form of a page (docs/formats/pages.md). Equal pages have equal bytes on every node.
extension AddressedPage {
    /// Appends the page's bytes. The salt is among them because a digest depends on it.
    package func encode(to writer: inout XDRWriter) {
        writer.write(UInt32(page.height))
        writer.write(salt)
        guard page.height == 0 else {
            writer.write(page.keys)
            for child in children { child.reference.encode(to: &writer) }
            if page.height == PageSummary.height { page.summary.encode(to: &writer) }
            return
        }
        let entries = page.entries
        writer.write(UInt32(entries.count))
        entries.withImage { writer.write(opaque: $0) }
        let hasAttachments = entries.hasAttachments
        writer.write(hasAttachments)
        if hasAttachments { for index in 0..<entries.count { writer.write(opaque: entries.attachment(at: index)) } }
    }
}

/// A page that was read and verified, and that may still lack its children.
package struct DecodedPage: Sendable {
    private let reference: PageReference
    package let height: Int
    package let salt: UInt64
    private var keys: [NamespaceKey] = []
    private var summary: PageSummary?
    /// Nil for an inner page.
    package private(set) var entries: PackedEntries?
    package private(set) var children: [PageReference] = []

    package init(_ bytes: ArraySlice<UInt8>, as reference: PageReference) throws(PageError) {
        guard SHA256.hash(bytes) == reference.address else { throw PageError(reference, "it does not match its address") }
        self.reference = reference
        var reader = XDRReader(bytes)
        do throws(XDRError) {
            (height, salt) = (Int(try reader.uint32()), try reader.uint64())
            guard height <= NamespaceTree.Records.maximumLevel else { throw .badValue(what: "height", value: UInt64(height)) }
            if height == 0 {
                entries = try Self.leaf(from: &reader)
            } else {
                keys = try reader.array()
                for _ in 0...keys.count { children.append(try PageReference(from: &reader)) }
                if height == PageSummary.height { summary = try PageSummary(from: &reader) }
            }
            try reader.finish()
        } catch { throw PageError(reference, "\(error)") }
        guard children.reduce(entries?.count ?? 0, { $0 &+ $1.records }) == reference.records else {
            throw PageError(reference, "it does not have \(reference.records) records")
        }
    }

    private static func leaf(from reader: inout XDRReader) throws(XDRError) -> PackedEntries {
        let count = try reader.count()
        let image = try reader.opaque()
        var attachments: [[UInt8]] = []
        if try reader.bool() {
            attachments.reserveCapacity(count)
            for _ in 0..<count {
                attachments.append(Array(try reader.opaque(limit: NamespaceLimits.xattrBytes)))
            }
        }
        guard let entries = image.withUnsafeBytes({ PackedEntries(image: $0, count: count, attachments: attachments) }) else {
            throw .badValue(what: "number of entries", value: UInt64(count))
        }
        let invalid: Int? = image.withUnsafeBytes { image in
            func start(_ index: Int) -> Int { (count + 1) * 4 + Int(image.loadUnaligned(fromByteOffset: index * 4, as: UInt32.self)) }
            return (0..<count).first { index in
                let entry = UnsafeRawBufferPointer(rebasing: image[start(index)..<start(index + 1)])
                return !PackedEntryCheck.accepts(entry, hasAttachment: !attachments.isEmpty && !attachments[index].isEmpty)
            }
        }
        if let invalid { throw .badValue(what: "valid entry", value: UInt64(invalid)) }
        return entries
    }

    /// The page, given those that `children` names.
    package func assembled(with pages: [AddressedPage]) throws(PageError) -> AddressedPage {
        if let entries { return AddressedPage(TreePage(leaf: entries), salt: salt, verifiedAs: reference) }
        guard pages.elementsEqual(children, by: { $0.reference == $1 && $0.page.height == height - 1 && $0.salt == salt }) else {
            throw PageError(reference, "its children are not those that it names")
        }
        let page = TreePage(height: height, keys: keys, children: pages.map(\.page))
        if let summary { page.caches.summary.fill(summary) }
        return AddressedPage(page, salt: salt, verifiedAs: reference)
    }
}

/// Why a page was refused.
package struct PageError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String
    package init(_ reference: PageReference, _ cause: String) { description = "page \(reference.address): \(cause)" }
}
