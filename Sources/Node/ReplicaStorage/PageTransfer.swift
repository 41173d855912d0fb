package import Namespace
package import NodeCore
package import Primitives

// Sends a state whose trees are stored as pages (docs/formats/pages.md#transfers). The stream has the references of the roots, the
// manifest, and then pages. For each reference in what it has received, the receiver answers whether it wants that page. Both sides
// queue the wanted pages in that order, so the stream names none of them.

package struct PageSender: Sendable {
    private var stream: ArraySlice<UInt8>
    private var wanted: ArraySlice<AddressedPage> = []
    /// The pages that the stream refers to, and about which the receiver has not answered.
    private var offered: ArraySlice<AddressedPage>

    package init(manifest: [UInt8], roots: [AddressedPage]) {
        var writer = XDRWriter()
        writer.write(opaque: roots.flatMap { $0.reference.xdrBytes })
        writer.write(opaque: manifest)
        (stream, offered) = (writer.bytes[...], roots[...])
    }

    package init(_ machine: GroupMachine) {
        var manifest: [UInt8] = []
        machine.encodeSnapshot(asManifest: true) { manifest += $0 }
        self.init(manifest: manifest, roots: machine.roots)
    }

    /// At most `limit` bytes; none if the receiver has asked for nothing more.
    package mutating func nextPiece(limit: Int) -> [UInt8] {
        if stream.count < limit {
            var (writer, page) = (XDRWriter(), XDRWriter())
            while stream.count + writer.bytes.count < limit, let next = wanted.popFirst() {
                page.removeAll()
                next.encode(to: &page)
                writer.write(opaque: page.bytes)
                offered += next.children
            }
            stream = (Array(stream) + writer.bytes)[...]
        }
        defer { stream = stream.dropFirst(limit) }
        return Array(stream.prefix(limit))
    }

    /// Takes the answer to a piece: one byte for each reference. Returns false if it is not one.
    package mutating func accept(_ answers: [UInt8]) -> Bool {
        guard answers.count <= offered.count else { return false }
        for (answer, page) in zip(answers, offered) where answer != 0 { wanted.append(page) }
        offered = offered.dropFirst(answers.count)
        return true
    }
}

/// Assembles the state from the pages that arrive and those that this node has.
package struct PageReceiver: Sendable {
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    /// The bytes of an item that has not arrived whole.
    private var stream: [UInt8] = []
    private var hasRoots = false
    private var manifest: [UInt8]?
    private var wanted: ArraySlice<PageReference> = []
    /// The pages that were requested, and that may be here.
    private var requested: Set<Digest> = []
    private var complete: [Digest: AddressedPage] = [:]
    /// Inner pages, which are assembled at the end.
    private var inner: [Digest: DecodedPage] = [:]
    private var newLeaves: [AddressedPage] = []
    private var newLeafBytes = 0
    package private(set) var receivedBytes: UInt64 = 0
    /// Known from the first page on. Only trees with the same salt, which are clones of each other, can share pages.
    package private(set) var salt: UInt64?

    package init() {}

    package var isComplete: Bool { manifest != nil && wanted.isEmpty }

    /// Returns the answer to a piece. `find` returns a page that this node has, with all pages below it.
    package mutating func accept(_ piece: some Collection<UInt8>, find: (Digest) -> AddressedPage?) throws(Failure) -> [UInt8] {
        receivedBytes += UInt64(piece.count)
        stream += piece
        var (answers, position) = ([UInt8](), 0)
        while stream.count - position >= 4 {
            let length = stream[position..<position + 4].reduce(0) { $0 << 8 | Int($1) }
            let end = position + 4 + (length + 3) / 4 * 4
            guard end <= stream.count else { break }
            let references: [PageReference]
            do { references = try take(stream[position + 4..<position + 4 + length]) } catch { throw Failure(description: "\(error)") }
            for reference in references { answers.append(wants(reference, find) ? 1 : 0) }
            position = end
        }
        stream.removeFirst(position)
        return answers
    }

    /// Returns the references in an item.
    private mutating func take(_ item: ArraySlice<UInt8>) throws -> [PageReference] {
        guard hasRoots else {
            hasRoots = true
            var (reader, roots) = (XDRReader(item), [PageReference]())
            while reader.remaining > 0 { roots.append(try reader.value()) }
            return roots
        }
        guard manifest != nil else {
            manifest = Array(item)
            return []
        }
        guard let reference = wanted.popFirst() else { throw Failure(description: "a page arrived that was not requested") }
        let page = try DecodedPage(item, as: reference)
        salt = page.salt
        guard page.children.isEmpty else {
            inner[reference.address] = page
            return page.children
        }
        let leaf = try page.assembled(with: [])
        complete[reference.address] = leaf
        newLeaves.append(leaf)
        newLeafBytes += item.count
        return []
    }

    /// The leaves that have arrived since the last result, for `ReplicaSnapshots.stage`; nil while they have fewer bytes.
    package mutating func takeLeaves(atLeast bytes: Int) -> [AddressedPage]? {
        guard newLeafBytes >= bytes else { return nil }
        defer { (newLeaves, newLeafBytes) = ([], 0) }
        return newLeaves
    }

    private mutating func wants(_ reference: PageReference, _ find: (Digest) -> AddressedPage?) -> Bool {
        guard requested.insert(reference.address).inserted else { return false }
        guard let known = find(reference.address) else {
            wanted.append(reference)
            return true
        }
        complete[reference.address] = known
        return false
    }

    /// The state, once `isComplete`.
    package consuming func finish(group: GroupID) throws(Failure) -> GroupMachine {
        var (complete, inner, rest) = (complete, inner, (manifest ?? [])[...])
        func assemble(_ reference: PageReference) -> AddressedPage? {
            if let known = complete[reference.address] { return known }
            guard let page = inner.removeValue(forKey: reference.address) else { return nil }
            let whole = try? page.assembled(with: page.children.compactMap(assemble))
            complete[reference.address] = whole
            return whole
        }
        do {
            return try GroupMachine(snapshotLength: rest.count, group: group, pages: assemble) { count in
                defer { rest = rest.dropFirst(count) }
                return Array(rest.prefix(count))
            }
        } catch { throw Failure(description: error.cause) }
    }
}
