package import Primitives

// Small words of the codecs of this module.

extension XDRReader {
    /// An enumeration by its number.
    mutating func choice<Value: RawRepresentable>(_ what: String) throws(XDRError) -> Value where Value.RawValue == UInt32 {
        let raw = try uint32()
        guard let value = Value(rawValue: raw) else { throw .badValue(what: what, value: UInt64(raw)) }
        return value
    }

    /// A number that must lie in `range`.
    mutating func uint32(_ what: String, in range: ClosedRange<UInt32>) throws(XDRError) -> UInt32 {
        let value = try uint32()
        guard range.contains(value) else { throw .badValue(what: what, value: UInt64(value)) }
        return value
    }

    mutating func optionalString(limit: Int) throws(XDRError) -> String? { try bool() ? try string(limit: limit) : nil }

    /// A span of whole nanoseconds, never negative.
    mutating func duration() throws(XDRError) -> Duration {
        let value = try uint64()
        guard value <= UInt64(Int64.max) else { throw .badValue(what: "duration", value: value) }
        return .nanoseconds(Int64(value))
    }

    /// A list whose keys must ascend strictly: the form of every table in a snapshot.
    mutating func table<Key: Comparable, Value: XDRCodable>(
        _ what: String, limit: Int, key: (Value) -> Key
    ) throws(XDRError) -> OrderedTable<Key, Value> {
        var table = OrderedTable<Key, Value>()
        for position in 0..<(try count(limit: limit)) {
            let value = try Value(from: &self)
            let name = key(value)
            if let last = table.last, last.key >= name { throw .badValue(what: "ascending \(what)", value: UInt64(position)) }
            _ = table.insert(name, value)
        }
        return table
    }
}

extension XDRWriter {
    mutating func write(optional text: String?) {
        write(text != nil)
        if let text { write(text) }
    }

    mutating func write(_ duration: Duration) { write(UInt64(max(0, duration.inNanoseconds))) }
}

extension WallTime {
    package static func + (time: WallTime, span: Duration) -> WallTime {
        let (sum, overflow) = time.nanoseconds.addingReportingOverflow(span.inNanoseconds)
        return WallTime(nanoseconds: overflow ? (span < .zero ? .min : .max) : sum)
    }
}
