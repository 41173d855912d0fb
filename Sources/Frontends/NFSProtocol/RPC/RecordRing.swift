/// The memory of the last long records, for those to come. A burst of WRITEs takes dozens of MiB
/// for a moment. Given back to the allocator they go to the system or the cache, and the next burst waits for each of its pages.
///
/// The oldest is taken without asking whether it is still in use: an array that is shared is not written to, but replaced.
package struct RecordRing: Sendable {
    /// Bytes from which on a record is long.
    static let longBytes = 128 << 10
    /// Ticks, of a second each, without a long record after which all is given back.
    private static let patience = 300

    private let limit: Int
    /// The oldest first.
    private var records: [[UInt8]] = []
    package private(set) var bytes = 0
    private var idle = 0

    /// `limit`: bytes that it keeps, but for one record.
    package init(limit: Int) { self.limit = limit }

    mutating func keep(_ record: [UInt8]) {
        guard record.count >= Self.longBytes, limit > 0 else { return }
        records.append(record)
        bytes += record.capacity
        idle = 0
        while bytes - records[0].capacity >= limit { bytes -= records.removeFirst().capacity }
    }

    /// An empty array with room for so many bytes, and not for twice as many.
    mutating func take(_ count: Int) -> [UInt8] {
        var record: [UInt8] = []
        if count >= Self.longBytes, limit > 0, bytes >= limit, (count..<2 * count).contains(records[0].capacity) {
            record = records.removeFirst()
            bytes -= record.capacity
            record.removeAll(keepingCapacity: true)
        }
        // Headers differ by some bytes, which shall not make it too short for the next one.
        if record.capacity < count { record.reserveCapacity(count < Self.longBytes ? count : count + 1_024) }
        return record
    }

    package mutating func tick() {
        idle = min(idle + 1, Self.patience)
        if idle == Self.patience { (records, bytes) = ([], 0) }
    }
}
