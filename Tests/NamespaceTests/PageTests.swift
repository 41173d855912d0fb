import Primitives
import Testing

@testable import Namespace

@Suite struct PageTests {
    private static let context = CommandContext(time: WallTime(nanoseconds: 1_700_000_000_000_000_000))

    private static func chunk(_ number: Int) -> ChunkReference { ChunkReference(id: SHA256.hash(Array("\(number)".utf8)), length: 5_000) }

    private static func put(_ path: String, chunk number: Int, in state: inout NamespaceState) {
        let content = FileContent(extents: [Extent(offset: 0, length: 5_000, chunk: chunk(number), chunkOffset: 0)], size: 5_000)
        #expect(
            state.apply(.putFile(PutFile(path: Array(path.utf8), content: content, createParents: true)), context: context).error == nil)
    }

    /// `perChunk` neighbouring files share a chunk.
    private static func state(files: Int, perChunk: Int = 1, salt: UInt64 = 7) -> NamespaceState {
        var state = NamespaceState(settings: NamespaceSettings(salt: salt), time: WallTime(nanoseconds: 0))
        for number in 0..<files { put("d\(number / 500)/f\(number)", chunk: number / perChunk, in: &state) }
        return state
    }

    private static func bytes(of page: AddressedPage) -> [UInt8] {
        var writer = XDRWriter()
        page.encode(to: &writer)
        return writer.bytes
    }

    private static func pages(of state: NamespaceState) -> [Digest: [UInt8]] {
        var found: [Digest: [UInt8]] = [:]
        func add(_ page: AddressedPage) {
            if found.updateValue(bytes(of: page), forKey: page.address) == nil { page.children.forEach(add) }
        }
        state.roots.forEach(add)
        return found
    }

    private static func load(_ reference: PageReference, from pages: [Digest: [UInt8]]) throws -> AddressedPage {
        let page = try DecodedPage(try #require(pages[reference.address])[...], as: reference)
        return try page.assembled(with: page.children.map { try load($0, from: pages) })
    }

    private static func flat(_ state: NamespaceState) -> [[UInt8]] {
        var encoder = SnapshotEncoder(state)
        return Array(AnyIterator { encoder.next() })
    }

    private static func chunks(_ scan: ChunkScan) -> (found: Set<ChunkID>, work: Int) {
        var (scan, found, budget) = (scan, Set<ChunkID>(), Int.max)
        while let chunks = scan.next(budget: &budget) { found.formUnion(chunks.map(\.id)) }
        return (found, .max - budget)
    }

    @Test(arguments: 0..<4) func aManifestAndItsPagesRestoreTheState(seed: UInt64) throws {
        var state = try NamespaceFormatTests.busyState(seed)
        for (name, size) in [("empty", 0), ("short", 64), ("long", 65), ("largest", NamespaceLimits.xattrBytes)] {
            let value = [UInt8](repeating: 7, count: size)
            _ = try state.apply(.setXattr(inode: .root, name: Array(name.utf8), value: value, how: .either), context: Self.context).get()
        }
        Self.put(String(repeating: "n", count: 255), chunk: 1, in: &state)
        let pages = Self.pages(of: state)
        var (encoder, decoder) = (
            SnapshotEncoder(state, target: 500, asManifest: true), SnapshotDecoder { try? Self.load($0, from: pages) }
        )
        while let piece = encoder.next() { try decoder.consume(piece) }
        let loaded = try decoder.finish()
        #expect(Self.flat(loaded) == Self.flat(state) && Self.pages(of: loaded) == pages)
        #expect(loaded.digestFaults() == [] && loaded.faults() == [])
    }

    /// These bytes are on users' disks (docs/formats/pages.md).
    @Test func theFormatIsFrozen() throws {
        var state = Self.state(files: 100)
        let inline = FileContent(inline: [UInt8](repeating: 1, count: 100), size: 100)
        let xattrs = [Xattr(name: Array("user.a".utf8), value: [2])]
        let reply = try state.apply(.putFile(PutFile(path: [120], content: inline, xattrs: xattrs)), context: Self.context).get()
        _ = try state.apply(.link(inode: try #require(reply.object).id, parent: .root, name: [121]), context: Self.context).get()
        #expect(state.tree.records.root.height > 0)
        #expect(AddressedPage(rootOf: state.tree).address.hex == "578f71c0223c8b36cba429d41bf2023ae5840464e56769fc0d20c82b113e2257")
    }

    @Test func anAddressCoversWhatTheDigestOmitsAndFollowsChangesInPlace() {
        var state = Self.state(files: 300)
        let (address, digest) = (AddressedPage(rootOf: state.tree).address, state.tree.digest)
        let patch = AttributePatch(accessed: .exact(WallTime(nanoseconds: 5)))
        #expect(state.apply(.setAttributes(inode: InodeID(40), patch: patch), context: Self.context).error == nil)
        #expect(state.tree.digest == digest && AddressedPage(rootOf: state.tree).address != address)
        var rebuilt = state.tree
        rebuilt.records = NamespaceTree.Records(sorted: Array(state.tree.records), salt: state.tree.salt)
        #expect(AddressedPage(rootOf: rebuilt).address == AddressedPage(rootOf: state.tree).address)
    }

    /// A peer's page with a valid address can still be malformed. Whatever is accepted must be safe to read.
    @Test func malformedPagesAreRefused() throws {
        let state = try NamespaceFormatTests.busyState(1)
        var (generator, refused) = (SeededGenerator(seed: 1), 0)
        let leaves = state.roots.flatMap { $0.children.isEmpty ? [$0] : $0.children }
        for _ in 0..<5_000 {
            let page = leaves[generator.below(leaves.count)]
            var bytes = Self.bytes(of: page)
            bytes[generator.below(bytes.count)] ^= UInt8(1 << generator.below(8))
            #expect(throws: PageError.self) { try DecodedPage(bytes[...], as: page.reference) }
            let forged = PageReference(address: SHA256.hash(bytes), digest: page.reference.digest, records: page.reference.records)
            guard let whole = try? DecodedPage(bytes[...], as: forged).assembled(with: page.children) else {
                refused += 1
                continue
            }
            #expect(Array(NamespaceTree.Records(root: whole.page, count: 0, salt: 0)).count == forged.records)
        }
        #expect(refused > 500)
    }

    @Test func aCheckFindsAWrongDigestInAReference() throws {
        var state = NamespaceState(settings: NamespaceSettings(salt: 1), time: WallTime(nanoseconds: 0))
        let root = AddressedPage(rootOf: state.tree)
        let wrong = PageReference(address: root.address, digest: SortedMapDigest(content: .zero, volatile: 0), records: 1)
        let page = try DecodedPage(Self.bytes(of: root)[...], as: wrong).assembled(with: [])
        state.tree.records = NamespaceTree.Records(root: page.page, count: 1, salt: 1)
        #expect(state.digestFaults().count == 1)
    }

    @Test func aCheckFindsAWrongSummary() throws {
        var state = Self.state(files: 100)
        let (root, pages) = (AddressedPage(rootOf: state.tree), Self.pages(of: state))
        try #require(root.page.height == 1)
        var bytes = Self.bytes(of: root)
        bytes[bytes.count - 5] ^= 1
        let forged = PageReference(address: SHA256.hash(bytes), digest: root.reference.digest, records: root.reference.records)
        let page = try Self.load(forged, from: pages.merging([forged.address: bytes]) { $1 })
        state.tree.records = NamespaceTree.Records(root: page.page, count: forged.records, salt: state.tree.salt)
        #expect(state.digestFaults() == ["page \(forged.address) does not match its summary"])
    }

    /// The model reads every record.
    @Test(arguments: 0..<12) func scansFindExactlyTheChunksThatTheOtherTreeLacks(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        let old = Self.state(files: [20, 700, 2_500][Int(seed % 3)], perChunk: [1, 50][Int(seed % 2)], salt: seed)
        var new = old
        for round in 0..<3 {
            _ = new.apply(.removeTree(parent: .root, name: Array("d\(generator.below(8))".utf8), limit: 0), context: Self.context)
            for _ in 0..<generator.below(600) {
                let number = generator.below(4_000)
                Self.put("d\(number / 500)/f\(number)", chunk: 5_000 + generator.below(round * 300 + 1), in: &new)
            }
            if seed % 4 == 0 { _ = (old.tree.digest, new.tree.digest) }
            for (tree, other) in [(old.tree, new.tree), (new.tree, old.tree), (new.tree, nil)] as [(NamespaceTree, NamespaceTree?)] {
                let expected = tree.records.compactMap { key, record -> ChunkID? in
                    if case .extent(_, let chunk, _) = record, other?.records[key] != record { chunk.id } else { nil }
                }
                #expect(Self.chunks(ChunkScan(tree, besides: other)).found == Set(expected))
            }
        }
    }

    @Test func aScanCostsItsChunksAndChangesRatherThanItsFiles() {
        let small = Self.state(files: 10, perChunk: 500)
        var large = small
        for number in 10..<10_000 { Self.put("d\(number / 500)/f\(number)", chunk: number / 500, in: &large) }
        let whole = Self.chunks(ChunkScan(large.tree, besides: nil))
        #expect(whole.found.count == 20 && whole.work < 500)
        #expect(Self.chunks(ChunkScan(large.tree, besides: small.tree)).work < 1_000)
        #expect(Self.chunks(ChunkScan(small.tree, besides: large.tree)).work < 100)
        #expect(large.deduplicatedBytes() == 100_000)
    }

    @Test func aCloneOfALargeTreeLeavesOutRemovedFilesAndSharesTheOtherPages() throws {
        var state = Self.state(files: 5_000)
        Self.put("d3/.atoll-open-0123456789abcdef", chunk: 9_001, in: &state)
        Self.put("open", chunk: 9_002, in: &state)
        let open = try #require(state.tree.entry(.root, Array("open".utf8))).inode
        let before = Self.pages(of: state)
        _ = try state.apply(
            .batch([.openReference(inode: open, owner: 1), .unlink(parent: .root, name: Array("open".utf8))]), context: Self.context
        ).get()
        let clone = try state.clone(info: CommitInfo(), time: WallTime(nanoseconds: 1))
        #expect(state.statistics.files == 5_002 && clone.statistics.files == 5_000 && clone.faults() == [])
        #expect(Self.pages(of: clone).keys.count { before[$0] == nil } < 20)
    }

    @Test func aLimitedDiffIsTheBeginningOfTheWholeOne() throws {
        var state = Self.state(files: 1_200)
        state.sealDirectChanges(Self.context)
        _ = state.apply(.removeTree(parent: .root, name: Array("d1".utf8), limit: 0), context: Self.context)
        let (from, to) = (EntryName(directory: .root, name: Array("d2".utf8)), EntryName(directory: .root, name: Array("a".utf8)))
        _ = try state.apply(.rename(from: from, to: to, how: .replace), context: Self.context).get()
        for number in 0..<900 { Self.put("d0\(number % 3)/f\(number)", chunk: number, in: &state) }
        state.sealDirectChanges(Self.context)
        let whole = try state.diff(from: VersionID(1), to: VersionID(2)).changes
        #expect(whole.count == 501 + 1 + 903)
        for limit in [0, 1, 7, 400, 1_404, 1_405] {
            let part = try state.diff(from: VersionID(1), to: VersionID(2), limit: limit)
            #expect(part.changes == Array(whole.prefix(limit)) && part.truncated == (limit < whole.count))
        }
    }
}
