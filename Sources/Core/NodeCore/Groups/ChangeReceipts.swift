import FileAPI
import Primitives

/// The results of the changes that the clients of a network file system may not have received (docs/internals/mount.md#receipts).
///
/// A session's receipts below its latest `SequenceMark.floor` are dropped, because its client waits for none of them.
struct ChangeReceipts: Sendable, XDRCodable {
    enum Outcome: Equatable {
        case applied(result: [UInt8])
        case notApplied
        /// Its receipt may have been evicted.
        case unknown
    }

    private struct Receipt: Sendable, XDRCodable {
        let number: UInt64
        let time: WallTime
        let result: [UInt8]

        init(_ mark: SequenceMark, result: [UInt8]) { (number, time, self.result) = (mark.number, mark.time, result) }

        func encode(to writer: inout XDRWriter) {
            writer.write(number)
            writer.write(time)
            writer.write(opaque: result)
        }

        init(from reader: inout XDRReader) throws(XDRError) {
            (number, time, result) = (try reader.uint64(), try reader.value(), Array(try reader.opaque()))
        }
    }

    private struct Sender: Sendable {
        /// Its key in `byUse`.
        var use: UInt64
        var floor: UInt64
        /// Oldest first, and never empty.
        var receipts: [Receipt]
    }

    static let capacity = 4_096

    private var senders = OrderedTable<LoggedSession, Sender>()
    /// Least recently used first.
    private var byUse = OrderedTable<UInt64, LoggedSession>()
    private var count = 0
    /// The latest time of an evicted receipt. A query carries its receipt's own time, so the comparison does not depend on clocks.
    private var horizon = WallTime(nanoseconds: .min)

    init() {}

    var isEmpty: Bool { senders.isEmpty }

    func outcome(of mark: SequenceMark, from session: LoggedSession) -> Outcome {
        if let receipt = senders[session]?.receipts.last(where: { $0.number == mark.number && $0.time == mark.time }) {
            return .applied(result: receipt.result)
        }
        return mark.time > horizon && !isAbandoned(mark, by: session) ? .notApplied : .unknown
    }

    /// Whether the client had stopped waiting for this change when it sent one that has been applied.
    func isAbandoned(_ mark: SequenceMark, by session: LoggedSession) -> Bool { mark.number < senders[session]?.floor ?? 0 }

    mutating func record(_ result: [UInt8], of mark: SequenceMark, from session: LoggedSession) {
        var sender = take(session) ?? Sender(use: 0, floor: 0, receipts: [])
        sender.floor = max(sender.floor, mark.floor)
        sender.receipts.removeAll { [floor = sender.floor] in $0.number < floor }
        sender.receipts.append(Receipt(mark, result: result))
        add(sender, as: session)
        guard count > Self.capacity, let oldest = byUse.first?.value, let evicted = senders.update(oldest, { $0.receipts.removeFirst() })
        else { return }
        count -= 1
        horizon = max(horizon, evicted.time)
        if senders[oldest]?.receipts.isEmpty == true { _ = take(oldest) }
    }

    private mutating func take(_ session: LoggedSession) -> Sender? {
        guard let sender = senders.remove(session) else { return nil }
        _ = byUse.remove(sender.use)
        count -= sender.receipts.count
        return sender
    }

    private mutating func add(_ sender: Sender, as session: LoggedSession) {
        let use = (byUse.last?.key ?? 0) + 1
        senders[session] = Sender(use: use, floor: sender.floor, receipts: sender.receipts)
        byUse[use] = session
        count += sender.receipts.count
    }

    func encode(to writer: inout XDRWriter) {
        writer.write(horizon)
        writer.write(UInt32(senders.count))
        for (_, session) in byUse {
            writer.write(session)
            writer.write(senders[session]?.floor ?? 0)
            writer.write(senders[session]?.receipts ?? [])
        }
    }

    init(from reader: inout XDRReader) throws(XDRError) {
        horizon = try reader.value()
        for position in 0..<(try reader.count(limit: Self.capacity)) {
            let session: LoggedSession = try reader.value()
            let sender = Sender(use: 0, floor: try reader.uint64(), receipts: try reader.array(limit: Self.capacity - count))
            guard senders[session] == nil, !sender.receipts.isEmpty else {
                throw .badValue(what: "session with receipts", value: UInt64(position))
            }
            add(sender, as: session)
        }
    }
}

extension FilesMachine {
    /// Performs a command. A marked one is performed at most once, and not after its client has given it up and made a later change.
    mutating func performOnce(_ command: FilesCommand, adopting: inout [ChunkReference]) throws(UndecodableEntry) -> FilesResult {
        guard let origin = command.origin, let mark = command.mark else { return try perform(command, adopting: &adopting) }
        if case .applied(let bytes) = receipts.outcome(of: mark, from: origin), let result = try? FilesResult(xdr: bytes) { return result }
        guard !receipts.isAbandoned(mark, by: origin) else {
            return .failed(
                FileFailure(.ioError, operation: "change", object: "request \(mark.number)", cause: "its client has stopped waiting for it")
            )
        }
        let result = try perform(command, adopting: &adopting)
        if case .failed = result { return result }
        receipts.record(result.xdrBytes, of: mark, from: origin)
        return result
    }
}
