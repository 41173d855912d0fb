/// A key or value that a `SortedMap` can store as bytes in a leaf. The namespace stores its leaves, so the encoding of numbers is frozen.
///
/// Trivial types get a default that copies their memory.
@usableFromInline package protocol Packable {
    /// An upper bound on the bytes that `pack` writes.
    var packedSizeLimit: Int { get }
    func pack(into packer: inout Packer)
    /// Reads exactly what `pack` wrote.
    init(unpacking unpacker: inout Unpacker)
}

extension Packable where Self: BitwiseCopyable {
    @inlinable package var packedSizeLimit: Int { MemoryLayout<Self>.size }
    @inlinable package func pack(into packer: inout Packer) { packer.write(fixed: self) }
    @inlinable package init(unpacking unpacker: inout Unpacker) { self = unpacker.fixed() }
}

/// Writes one entry into scratch memory, and traps rather than overrun it.
@usableFromInline package struct Packer {
    /// The most bytes that one number takes.
    @inlinable package static var numberLimit: Int { 9 }

    @usableFromInline let scratch: UnsafeMutableRawBufferPointer
    @usableFromInline var count = 0
    @usableFromInline var attachment: [UInt8] = []

    @inlinable init(_ scratch: UnsafeMutableRawBufferPointer) { self.scratch = scratch }

    @inlinable @inline(__always) package mutating func write<Value: BitwiseCopyable>(fixed value: Value) {
        precondition(count &+ MemoryLayout<Value>.size <= scratch.count, "an entry exceeds its packed size limit")
        scratch.storeBytes(of: value, toByteOffset: count, as: Value.self)
        count &+= MemoryLayout<Value>.size
    }

    /// Writes 7 bits a byte. The trailing zeros of the first byte give the length, so reading needs no loop.
    /// A number of more than 56 bits is a zero byte followed by all 8 bytes.
    @inlinable @inline(__always) package mutating func write(number: UInt64) {
        guard number &>> 56 == 0 else {
            write(fixed: UInt8(0))
            return write(fixed: number)
        }
        let extra = (63 &- (number | 1).leadingZeroBitCount) / 7
        write(fixed: ((number &<< 1 | 1) &<< UInt64(truncatingIfNeeded: extra)).littleEndian)
        count &-= 7 &- extra
    }

    /// Writes `value` in few bytes if it is near `base`, on either side.
    @inlinable @inline(__always) package mutating func write(_ value: Int64, near base: Int64) {
        let delta = value &- base
        write(number: UInt64(bitPattern: (delta &<< 1) ^ (delta &>> 63)))
    }

    /// Writes the length as a number, then the bytes.
    @inlinable package mutating func write(bytes: [UInt8]) {
        write(number: UInt64(bytes.count))
        precondition(count + bytes.count <= scratch.count, "an entry exceeds its packed size limit")
        bytes.withUnsafeBytes { UnsafeMutableRawBufferPointer(rebasing: scratch[count...]).copyMemory(from: $0) }
        count += bytes.count
    }

    /// Keeps `bytes` by reference, so that copies of the leaf share them. An entry has at most one attachment.
    @inlinable package mutating func attach(_ bytes: [UInt8]) {
        precondition(attachment.isEmpty, "an entry has one attachment")
        attachment = bytes
    }
}

/// Reads one entry of a leaf. It checks no bounds, because it only reads what a `Packer` wrote or a loader has validated.
/// It points into the leaf and must not outlive the call that receives it.
@usableFromInline package struct Unpacker {
    @usableFromInline var position: UnsafeRawPointer
    @usableFromInline let attached: UnsafePointer<[UInt8]>?

    @inlinable init(_ position: UnsafeRawPointer, attached: UnsafePointer<[UInt8]>? = nil) {
        self.position = position
        self.attached = attached
    }

    @inlinable @inline(__always) package mutating func fixed<Value: BitwiseCopyable>() -> Value {
        defer { position += MemoryLayout<Value>.size }
        return position.loadUnaligned(as: Value.self)
    }

    /// Always loads 8 bytes, which is why a leaf's buffer ends in padding.
    @inlinable @inline(__always) package mutating func number() -> UInt64 {
        let word = UInt64(littleEndian: position.loadUnaligned(as: UInt64.self))
        guard word & 0xff != 0 else {
            position += 1
            return fixed()
        }
        let length = UInt64(truncatingIfNeeded: word.trailingZeroBitCount &+ 1)
        position += Int(truncatingIfNeeded: length)
        return (word &<< (64 &- 8 &* length)) &>> (64 &- 7 &* length)
    }

    @inlinable @inline(__always) package mutating func number(near base: Int64) -> Int64 {
        let folded = number()
        return base &+ Int64(bitPattern: (folded &>> 1) ^ (0 &- (folded & 1)))
    }

    /// What `Packer.write(bytes:)` wrote, without copying it.
    @inlinable @inline(__always) package mutating func bytes() -> UnsafeRawBufferPointer {
        let count = Int(truncatingIfNeeded: number())
        defer { position += count }
        return UnsafeRawBufferPointer(start: position, count: count)
    }

    /// Available to values only.
    @inlinable package var attachment: [UInt8] { attached?.pointee ?? [] }
}
