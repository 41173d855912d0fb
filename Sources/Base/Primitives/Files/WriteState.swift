/// Which changes a network file system accepts. The raw values are wire numbers.
package enum WriteMode: UInt32, Hashable, Sendable, CaseIterable {
    case writable = 0
    /// No file can be created, opened for writing or destroyed, but programs can finish with the files that they have open.
    case draining = 1
    case readOnly = 2

    /// Its name in JSON.
    package var word: String {
        switch self {
        case .writable: "writable"
        case .draining: "draining"
        case .readOnly: "read_only"
        }
    }
}

/// A write mode and the number of times that it has been set.
///
/// A request to set the mode is the state that it wants, and applies only to the revision before. A request that arrives late therefore
/// has no effect, and two equal read-only states prove that no file has changed between them.
package struct WriteState: Hashable, Sendable, XDRCodable {
    package let mode: WriteMode
    package let revision: UInt64

    package init(mode: WriteMode = .writable, revision: UInt64 = 0) { (self.mode, self.revision) = (mode, revision) }

    /// The request that changes this state to `mode`.
    package func next(_ mode: WriteMode) -> WriteState { WriteState(mode: mode, revision: revision &+ 1) }

    package func encode(to writer: inout XDRWriter) {
        writer.write(mode.rawValue)
        writer.write(revision)
    }

    package init(from reader: inout XDRReader) throws(XDRError) {
        let number: UInt32 = try reader.uint32()
        guard let mode = WriteMode(rawValue: number) else { throw .badValue(what: "write mode", value: UInt64(number)) }
        self.init(mode: mode, revision: try reader.uint64())
    }
}
