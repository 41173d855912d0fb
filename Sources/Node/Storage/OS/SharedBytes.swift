/// Bytes in one piece that never change, however they are held.
package protocol ByteSource: Sendable {
    func withMemory<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result
}

extension ArraySlice<UInt8>: ByteSource {
    package func withMemory<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result { withUnsafeBytes(body) }
}

/// A part of bytes that stay where they came in: what is written is not copied on its way to the store. It keeps all of its source alive.
package struct SharedBytes: Sendable {
    private let source: any ByteSource
    private var range: Range<Int>

    package init(_ source: some ByteSource) {
        self.source = source
        range = 0..<source.withMemory(\.count)
    }

    package init(_ bytes: [UInt8]) { self.init(bytes[...]) }

    package var count: Int { range.count }

    /// Counted from the first of these bytes.
    package subscript(part: Range<Int>) -> SharedBytes {
        precondition(part.lowerBound >= 0 && part.upperBound <= count, "bytes \(part) of \(count)")
        var copy = self
        copy.range = range.lowerBound + part.lowerBound..<range.lowerBound + part.upperBound
        return copy
    }

    package func withMemory<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        source.withMemory { body(UnsafeRawBufferPointer(rebasing: $0[range])) }
    }

    /// A copy.
    package var array: [UInt8] { withMemory { Array($0) } }
}

extension [SharedBytes] {
    var byteCount: Int { reduce(0) { $0 + $1.count } }

    /// A copy of all, which takes no more memory than it needs.
    func joined() -> [UInt8] {
        var whole: [UInt8] = []
        whole.reserveCapacity(byteCount)
        for part in self { part.withMemory { whole += $0 } }
        return whole
    }

    /// The memory of each, at the same time.
    func withMemories<Result>(_ body: ([UnsafeRawBufferPointer]) -> Result) -> Result {
        var memories: [UnsafeRawBufferPointer] = []
        func goOn() -> Result {
            guard memories.count < count else { return body(memories) }
            return self[memories.count].withMemory {
                memories.append($0)
                return goOn()
            }
        }
        return goOn()
    }
}
