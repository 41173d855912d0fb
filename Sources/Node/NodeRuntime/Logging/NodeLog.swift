import Dispatch
package import Logging
import Primitives
import Synchronization

/// Turns the ids in a node's log into names, and collapses repeated lines into a count.
///
/// In a message, `{field}` stands for the name of the node or file system whose id is in that metadata field. A known id that the message
/// does not mention gets a field `field_name`. The ids themselves stay, for scripts.
package final class NodeLog: Sendable {
    private struct Line: Sendable {
        let event: LogEvent
        let output: StreamLogHandler
    }

    private struct Handler: LogHandler {
        let owner: NodeLog
        var output: StreamLogHandler

        var logLevel: Logger.Level {
            get { output.logLevel }
            set { output.logLevel = newValue }
        }

        var metadata: Logger.Metadata {
            get { output.metadata }
            set { output.metadata = newValue }
        }

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { output[metadataKey: key] }
            set { output[metadataKey: key] = newValue }
        }

        func log(event: LogEvent) { owner.write(event, to: output) }
    }

    /// The fields whose value begins with an id.
    private static let idFields = ["as", "filesystem", "from", "group", "leader", "member", "of", "peer", "relay", "to", "volume"]

    package let names = LogNames()
    private let stream: any TextOutputStream & Sendable
    private let flush: @Sendable () -> Void
    private let clock = NodeClock()
    private let repeats = Mutex(RepeatCounter<Line>())
    private let timer = Mutex<(any DispatchSourceTimer)?>(nil)

    /// `flush` waits for the stream. It follows each critical line, after which the process may end at once.
    package init(stream: any TextOutputStream & Sendable, flush: @escaping @Sendable () -> Void = {}) {
        (self.stream, self.flush) = (stream, flush)
    }

    package func handler(label: String) -> any LogHandler { Handler(owner: self, output: StreamLogHandler(label: label, stream: stream)) }

    /// Begins to write the counts of repeats as their minutes end.
    package func start() {
        timer.withLock { timer in
            let source = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "atoll.log-repeats"))
            source.schedule(deadline: .now() + .seconds(5), repeating: .seconds(5), leeway: .seconds(1))
            source.setEventHandler { [weak self] in if let self { self.writeCounts(now: self.clock.now) } }
            source.activate()
            timer = source
        }
    }

    /// Writes the remaining counts.
    package func stop() {
        timer.withLock { $0.take()?.cancel() }
        writeCounts(now: .distantFuture)
    }

    private func write(_ event: LogEvent, to output: StreamLogHandler) {
        // Elections that differ only in their term are repeats.
        let fields = (event.metadata ?? [:]).filter { $0.key != "term" }.map { "\($0.key)=\($0.value)" }.sorted()
        let key = "\(event.level) \(event.message) \(fields.joined(separator: " "))"
        let (line, now) = (Line(event: naming(event), output: output), clock.now)
        if repeats.withLock({ $0.admit(line, key: key, now: now) }) { output.log(event: line.event) }
        if event.level == .critical { flush() }
    }

    private func writeCounts(now: Instant) {
        for held in repeats.withLock({ $0.takeExpired(now: now) }) {
            var event = held.line.event
            event.message = "\(event.message) (repeated \(held.count) more \(held.count == 1 ? "time" : "times") in the last minute)"
            held.line.output.log(event: event)
        }
    }

    private func naming(_ original: LogEvent) -> LogEvent {
        guard var metadata = original.metadata else { return original }
        var text = original.message.description
        for field in Self.idFields {
            guard let value = metadata[field]?.description else { continue }
            let name = names[String(value.prefix { $0 != " " })]
            let parts = text.split(separator: "{\(field)}", omittingEmptySubsequences: false)
            if parts.count > 1 {
                text = parts.joined(separator: name ?? value)
            } else if let name {
                metadata["\(field)_name"] = .string(name)
            }
        }
        var event = original
        event.message = Logger.Message(stringLiteral: text)
        event.metadata = metadata
        return event
    }
}
