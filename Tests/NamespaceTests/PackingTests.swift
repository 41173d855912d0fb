import Namespace
import Primitives
import Testing

/// Keys and records come out of the packed leaves as they went in, and take little room there.
@Suite struct PackingTests {
    private typealias Records = NamespaceTree.Records

    /// Both sides of every length of a packed number, and of the sign bit.
    private static let extremes: [UInt64] = [0, .max] + [7, 14, 21, 28, 32, 35, 42, 49, 55, 56, 63].flatMap { [(1 << $0) - 1, 1 << $0] }

    private struct Source {
        var generator: SeededGenerator

        mutating func pick<Element>(_ choices: [Element]) -> Element { choices[generator.below(choices.count)] }
        mutating func number() -> UInt64 { pick(PackingTests.extremes) }
        mutating func small() -> UInt32 { UInt32(truncatingIfNeeded: number()) }

        mutating func bytes(_ lengths: [Int]) -> [UInt8] {
            var bytes = [UInt8](repeating: pick([0, 255]), count: pick(lengths))
            if !bytes.isEmpty { bytes[bytes.count - 1] = pick([0, 1, 255]) }
            return bytes
        }

        /// The wire form is the only way to make arbitrary keys and attributes outside the module.
        mutating func key() throws -> NamespaceKey {
            let kind = pick(NamespaceKey.Kind.allCases)
            var writer = XDRWriter()
            writer.write(number())
            writer.write(UInt32(kind.rawValue))
            if [.extent, .link, .entry].contains(kind) { writer.write(pick([0, 1, 1 << 56, UInt64.max])) }
            if [.xattr, .link, .entry].contains(kind) { writer.write(opaque: bytes([0, 1, 2, 128, 255])) }
            return try NamespaceKey(xdr: writer.bytes)
        }

        mutating func inode() throws -> Inode {
            var writer = XDRWriter()
            writer.write(pick(InodeType.allCases))
            writer.write(small() & 0o7777 | UInt32(generator.below(4)) << 16)
            for _ in 0..<3 { writer.write(small()) }
            for _ in 0..<12 { writer.write(number()) }
            return try Inode(xdr: writer.bytes)
        }

        mutating func record() throws -> NamespaceRecord {
            switch generator.below(6) {
            case 0: return .link
            case 1: return .entry(InodeID(number()), pick(InodeType.allCases))
            case 2: return .bytes(bytes([0, 1, 64, 65, 4_096]))
            case 3:
                let chunk = ChunkReference(id: ChunkID(words: (number(), number(), number(), number())), length: small())
                return .extent(length: number(), chunk: chunk, chunkOffset: small())
            default: return .attributes(try inode())
            }
        }
    }

    @Test func theLargestAttributesFit() throws {
        var source = Source(generator: SeededGenerator(seed: 1))
        var inode = try source.inode()
        (inode.mode, inode.links, inode.owner, inode.group) = (.max, .max, .max, .max)
        (inode.size, inode.allocated, inode.device, inode.verifier) = (.max, 0, .max, .max)
        (inode.changeID, inode.editID, inode.parent, inode.nameHash) = (.max, 0, InodeID(.max), .max)
        (inode.changed, inode.modified) = (WallTime(nanoseconds: 0), WallTime(nanoseconds: .min))
        (inode.born, inode.accessed) = (WallTime(nanoseconds: .max), WallTime(nanoseconds: 0))
        let key = try source.key()
        var records = Records()
        records.updateValue(.attributes(inode), forKey: key)
        #expect(records[key] == .attributes(inode))
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func extremeRecordsAgreeWithADictionary(seed: UInt64) throws {
        var source = Source(generator: SeededGenerator(seed: seed))
        var records = Records(salt: seed)
        var model: [NamespaceKey: NamespaceRecord] = [:]
        for _ in 0..<6 {
            let (earlier, earlierModel) = (records, model)
            for _ in 0..<500 {
                let key = try source.key()
                #expect(records[key] == model[key])
                if source.generator.below(4) == 0 {
                    let (removed, expected) = (records.removeValue(forKey: key), model.removeValue(forKey: key))
                    #expect(removed == expected)
                } else {
                    let record = try source.record()
                    let (replaced, expected) = (records.updateValue(record, forKey: key), model.updateValue(record, forKey: key))
                    #expect(replaced == expected)
                }
            }
            let doomed = model.keys.sorted().dropFirst(source.generator.below(model.count / 2)).prefix(60)
            records.removeRange(from: try #require(doomed.first), to: try #require(doomed.last))
            for key in doomed.dropLast() { model[key] = nil }

            records.checkInvariants()
            let sorted = model.sorted { $0.key < $1.key }
            #expect(records.elementsEqual(sorted) { $0 == $1 })
            #expect(records.digest == Records(sorted: sorted, salt: seed).digest)
            let differences = Array(records.differences(from: earlier))
            #expect(differences.map(\.key) == Set(model.keys).union(earlierModel.keys).filter { model[$0] != earlierModel[$0] }.sorted())
            #expect(differences.allSatisfy { $0.old == earlierModel[$0.key] && $0.new == model[$0.key] })
        }
    }

    @Test func smallFilesAreCompactBeforeAndAfterASnapshot() throws {
        let files = 2_000
        let context = CommandContext(time: WallTime(nanoseconds: 1_790_000_000_000_000_000))
        var state = NamespaceState(settings: NamespaceSettings(salt: 7), time: context.time)
        let extent = Extent(offset: 0, length: 3_000, chunk: ChunkReference(id: SHA256.hash([1]), length: 3_000), chunkOffset: 0)
        for number in 0..<files {
            let put = PutFile(path: Array("small-file-\(number)".utf8), content: FileContent(extents: [extent], size: 3_000))
            _ = try state.apply(.putFile(put), context: context).get()
        }
        var encoder = SnapshotEncoder(state)
        var decoder = SnapshotDecoder()
        while let piece = encoder.next() { try decoder.consume(piece) }
        let restored = try decoder.finish()
        #expect(state.tree.records.leafBytes < 150 * files)
        #expect(restored.tree.records.leafBytes <= state.tree.records.leafBytes)

        for number in 0..<files where number % 10 != 0 {
            _ = try state.apply(.unlink(parent: .root, name: Array("small-file-\(number)".utf8)), context: context).get()
        }
        #expect(state.tree.records.leafBytes < 170 * files / 10, "leaves shrink when files are removed")
    }
}
