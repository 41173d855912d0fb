/// The entries of one leaf, packed into a single allocation.
///
/// The buffer holds `count + 1` offsets of 32 bits, then each entry's key and value, then at least `padding` unused bytes.
/// Offsets count from the first entry. No entry's bytes depend on its neighbors, so leaves split, join and compare without unpacking.
@usableFromInline package struct PackedEntries: Sendable {
    @inlinable static var padding: Int { 8 }

    /// Empty exactly when there are no entries.
    @usableFromInline var buffer: [UInt8] = []
    /// One for each entry, or none at all if no entry has needed one.
    @usableFromInline var attachments: [[UInt8]] = []
    @usableFromInline package var count = 0

    @inlinable package init() {}

    /// The bytes that the buffer and the table of attachments take, for measurements.
    package var allocatedBytes: Int { buffer.capacity + attachments.capacity * MemoryLayout<[UInt8]>.stride }

    // MARK: Reading

    @inlinable @inline(__always) static func offset(_ index: Int, in base: UnsafeRawPointer) -> Int {
        Int(base.loadUnaligned(fromByteOffset: index &* 4, as: UInt32.self))
    }

    @inlinable @inline(__always) func start(of index: Int, in base: UnsafeRawPointer) -> UnsafeRawPointer {
        base + ((count &+ 1) &* 4 &+ Self.offset(index, in: base))
    }

    @inlinable @inline(__always) package func read<Result>(at index: Int, _ body: (inout Unpacker) -> Result) -> Result {
        precondition(index >= 0 && index < count, "no such entry in the leaf")
        return buffer.withUnsafeBytes { bytes in
            attachments.withUnsafeBufferPointer { attached in
                var unpacker = Unpacker(
                    start(of: index, in: bytes.baseAddress!), attached: attached.isEmpty ? nil : attached.baseAddress! + index)
                return body(&unpacker)
            }
        }
    }

    /// The index of `key`, or the index at which it would be inserted.
    @inlinable func search<Key: SortedMapKey>(_ key: Key) -> (index: Int, isFound: Bool) {
        buffer.withUnsafeBytes { bytes in
            var low = 0
            var high = count
            while low < high {
                let middle = (low &+ high) &>> 1
                var unpacker = Unpacker(start(of: middle, in: bytes.baseAddress.unsafelyUnwrapped))
                let order = key.compare(toPacked: &unpacker)
                if order == 0 { return (middle, true) }
                if order > 0 { low = middle &+ 1 } else { high = middle }
            }
            return (low, false)
        }
    }

    /// True proves that the two entries are equal; false proves nothing.
    @usableFromInline func hasSameBytes(at index: Int, as other: PackedEntries, at otherIndex: Int) -> Bool {
        guard attachment(at: index) == other.attachment(at: otherIndex) else { return false }
        return withBytes(of: index..<index + 1) { mine in
            other.withBytes(of: otherIndex..<otherIndex + 1) { theirs in
                guard mine.count == theirs.count else { return false }
                var place = 0
                while place + 8 <= mine.count {
                    let word = mine.loadUnaligned(fromByteOffset: place, as: UInt64.self)
                    guard word == theirs.loadUnaligned(fromByteOffset: place, as: UInt64.self) else { return false }
                    place += 8
                }
                return mine[place...].elementsEqual(theirs[place...])
            }
        }
    }

    package func attachment(at index: Int) -> [UInt8] { attachments.isEmpty ? [] : attachments[index] }

    private func offset(_ index: Int) -> Int { count == 0 ? 0 : buffer.withUnsafeBytes { Self.offset(index, in: $0.baseAddress!) } }

    package func withBytes<Result>(of range: Range<Int>, _ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "no such entries in the leaf")
        let table = (count + 1) * 4
        let place = table + offset(range.lowerBound)..<table + offset(range.upperBound)
        return buffer.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[place])) }
    }

    // MARK: Storing

    package var hasAttachments: Bool { attachments.contains { !$0.isEmpty } }

    /// The offsets and the entries, without the unused bytes. They depend only on the entries.
    package func withImage<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        let length = count == 0 ? 0 : (count + 1) * 4 + offset(count)
        return buffer.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[..<length])) }
    }

    /// Copies an image. Nil unless its offsets divide it into `count` entries; the caller must validate those before it reads them.
    package init?(image: UnsafeRawBufferPointer, count: Int, attachments: [[UInt8]]) {
        guard attachments.isEmpty || attachments.count == count else { return nil }
        guard count > 0 else { if image.isEmpty { return } else { return nil } }
        let table = (count + 1) * 4
        guard table <= image.count, let base = image.baseAddress, Self.offset(0, in: base) == 0,
            table + Self.offset(count, in: base) == image.count,
            (0..<count).allSatisfy({ Self.offset($0, in: base) < Self.offset($0 + 1, in: base) })
        else { return nil }
        buffer = [UInt8](unsafeUninitializedCapacity: image.count + Self.padding) { new, initialized in
            UnsafeMutableRawBufferPointer(new).copyMemory(from: image)
            (new.baseAddress! + image.count).initialize(repeating: 0, count: Self.padding)
            initialized = image.count + Self.padding
        }
        (self.count, self.attachments) = (count, attachments)
    }

    // MARK: Changing

    /// Replaces the entries in `range` with one entry. An empty range inserts.
    @inlinable mutating func replace(_ range: Range<Int>, key: some Packable, value: some Packable) {
        withUnsafeTemporaryAllocation(byteCount: key.packedSizeLimit + value.packedSizeLimit, alignment: 8) { scratch in
            var packer = Packer(scratch)
            key.pack(into: &packer)
            value.pack(into: &packer)
            replace(range, with: UnsafeRawBufferPointer(rebasing: scratch[..<packer.count]), attachment: packer.attachment)
        }
    }

    @usableFromInline mutating func replace(_ range: Range<Int>, with entry: UnsafeRawBufferPointer, attachment: [UInt8]) {
        if !attachments.isEmpty || !attachment.isEmpty {
            fillAttachments()
            attachments.replaceSubrange(range, with: CollectionOfOne(attachment))
        }
        splice(range, with: entry, entries: 1, leavesRoom: true) { _ in 0 }
    }

    @usableFromInline mutating func remove(at index: Int) {
        guard count > 1 else { return self = PackedEntries() }
        if !attachments.isEmpty { attachments.remove(at: index) }
        splice(index..<index + 1, with: UnsafeRawBufferPointer(start: nil, count: 0), entries: 0, leavesRoom: false) { _ in 0 }
    }

    @usableFromInline mutating func append(contentsOf other: PackedEntries) { append(0..<other.count, of: other) }

    /// A copy of the entries in `range`, with no spare room.
    @usableFromInline func slice(_ range: Range<Int>) -> PackedEntries {
        var part = PackedEntries()
        part.append(range, of: self)
        return part
    }

    private mutating func append(_ range: Range<Int>, of other: PackedEntries) {
        guard !range.isEmpty else { return }
        if !attachments.isEmpty || (!other.attachments.isEmpty && other.attachments[range].contains { !$0.isEmpty }) {
            fillAttachments()
            attachments.reserveCapacity(count + range.count)
            for index in range { attachments.append(other.attachment(at: index)) }
        }
        let first = other.offset(range.lowerBound)
        other.withBytes(of: range) { bytes in
            splice(count..<count, with: bytes, entries: range.count, leavesRoom: false) { other.offset(range.lowerBound + $0) - first }
        }
    }

    private mutating func fillAttachments() {
        if attachments.isEmpty { attachments = Array(repeating: [], count: count) }
    }

    /// Replaces the entries in `range` with the `added` entries in `bytes`, each of which begins at `start`.
    @inline(__always) private mutating func splice(
        _ range: Range<Int>, with bytes: UnsafeRawBufferPointer, entries added: Int, leavesRoom: Bool, start: (Int) -> Int
    ) {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "no such entries in the leaf")
        let (head, cut, end) = (offset(range.lowerBound), offset(range.upperBound), offset(count))
        let newCount = count - range.count + added
        let (oldTable, newTable) = ((count + 1) * 4, (newCount + 1) * 4)
        let growth = bytes.count - (cut - head)
        let needed = newTable + end + growth + Self.padding
        // Array would double its capacity. This wastes far less, at the price of more copies of a small buffer.
        if needed > buffer.count { reallocate(needed + (leavesRoom ? Self.room(for: needed) : 0), keeping: oldTable + end) }
        let firstKept = range.lowerBound + added
        buffer.withUnsafeMutableBytes { all in
            let base = all.baseAddress!
            func move(_ from: Int, _ length: Int, to: Int) {
                if from != to, length > 0 { (base + to).copyMemory(from: base + from, byteCount: length) }
            }
            // Two blocks move: the later offsets with the earlier entries, and the later entries. Neither may overwrite the other.
            let middle = range.upperBound * 4
            let tailIsFirst = newTable > oldTable
            if tailIsFirst { move(oldTable + cut, end - cut, to: newTable + cut + growth) }
            move(middle, oldTable + head - middle, to: firstKept * 4)
            if !tailIsFirst { move(oldTable + cut, end - cut, to: newTable + cut + growth) }
            if let source = bytes.baseAddress { (base + newTable + head).copyMemory(from: source, byteCount: bytes.count) }
            for index in 0..<added {
                base.storeBytes(of: UInt32(head + start(index)), toByteOffset: (range.lowerBound + index) * 4, as: UInt32.self)
            }
            guard growth != 0 else { return }
            precondition(end + growth <= UInt32.max, "a leaf holds less than 4 GiB")
            for index in firstKept..<newCount + 1 {
                let moved = UInt32(truncatingIfNeeded: Self.offset(index, in: base) &+ growth)
                base.storeBytes(of: moved, toByteOffset: index &* 4, as: UInt32.self)
            }
        }
        count = newCount
        if buffer.count > needed + 2 * Self.room(for: needed) { reallocate(needed, keeping: needed) }
    }

    private static func room(for size: Int) -> Int { max(size / 8, 128) }

    /// Moves to a buffer of `size` bytes that is zero after the first `kept`.
    private mutating func reallocate(_ size: Int, keeping kept: Int) {
        buffer = buffer.withUnsafeBytes { old in
            [UInt8](unsafeUninitializedCapacity: size) { new, initialized in
                let kept = min(kept, old.count)
                UnsafeMutableRawBufferPointer(new).copyMemory(from: UnsafeRawBufferPointer(rebasing: old[..<kept]))
                (new.baseAddress! + kept).initialize(repeating: 0, count: size - kept)
                initialized = size
            }
        }
    }
}
