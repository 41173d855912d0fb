internal import FileAPI
package import FileTrace
internal import Foundation
internal import Primitives
internal import SettingsFiles
package import Workloads

/// A trace as a file of JSON lines: a header, then one object for each event (`docs/reference/workloads.md`).
/// Every error names file, line and key.
package enum WorkloadTraceFile {
    static let keys = ["at", "client", "region", "op", "path", "to", "offset", "bytes", "thread", "think", "flags"]
    private static let mountKeys = ["filesystem", "id", "root", "machine", "mounted"]
    /// Clients of one recording that is not replayed.
    private static let recordedClientsMax = 4_096

    package static func read(_ path: String) throws(SettingsError) -> Trace { try parse(contents(path), name: path) }

    /// Reads a trace without the limits of a replay. It may have no events, as that of an idle mount.
    package static func readRecording(_ path: String) throws(SettingsError) -> Trace {
        try decode(contents(path), name: path, clientsMax: recordedClientsMax)
    }

    private static func contents(_ path: String) throws(SettingsError) -> String {
        let bytes = try InputText.bytes(path, sizeMax: Trace.sizeMax)
        let text: String
        do {
            text = try InputText.decode(bytes, name: path)
        } catch {
            // A truncated last line may end within a character.
            guard let end = bytes.lastIndex(of: UInt8(ascii: "\n")), let whole = try? InputText.decode(Array(bytes[...end]), name: path)
            else { throw error }
            text = whole
        }
        return text
    }

    package static func parse(_ text: String, name file: String) throws(SettingsError) -> Trace {
        let trace = try decode(text, name: file, clientsMax: Trace.clientsMax)
        guard !trace.events.isEmpty else { throw SettingsError(file: file, line: 1, key: "", reason: "has no events") }
        try DataLimits.check(trace, name: file)
        return trace
    }

    private static func decode(_ text: String, name file: String, clientsMax: Int) throws(SettingsError) -> Trace {
        var trace: Trace?
        var eventLines = 0
        let lines = Lines(rest: InputText.normalized(text)[...])
        for (number, line, isLast) in lines {
            let reader: Line
            do throws(SettingsError) { reader = try Line(line, file: file, number: number) } catch {
                // Whoever recorded was killed while it wrote this.
                if trace != nil, isLast { break }
                throw error
            }
            do throws(SettingsError) {
                if trace == nil {
                    trace = try header(reader)
                } else if reader.has("mark") {
                    try mark(reader, after: eventLines, in: &trace!)
                } else {
                    try add(reader, to: &trace!, clientsMax: clientsMax)
                    eventLines += 1
                }
            } catch {
                throw error.isMissingKey ? missingKeys(lines, file: file).completing(error) : error
            }
        }
        guard var trace else { throw SettingsError(file: file, line: 1, key: "", reason: "is empty") }
        // A mount writes what is done when it has ended, and what began later may end sooner.
        trace.events = trace.events.enumerated().sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }.map(\.element)
        return trace
    }

    /// Each missing key once, with the first line that lacks it.
    private static func missingKeys(_ lines: Lines, file: String) -> MissingKeys {
        var missing = MissingKeys()
        var seen: Set<String> = []
        for (index, entry) in lines.prefix(Trace.eventsMax + 1).enumerated() {
            guard let line = try? Line(entry.text, file: file, number: entry.number) else { break }
            var required = index == 0 ? ["atoll_trace", "name"] : ["at", "region", "op"]
            if line.has("mark") { required = (try? line.text("mark")) == "cut" ? [] : ["time"] }
            if (try? line.text("mark")) == "end" { required.append("events") }
            if index == 0, mountKeys.contains(where: line.has) { required += mountKeys.filter { $0 != "root" } }
            if let word = try? line.text("op"), let verb = Trace.Verb(rawValue: word) {
                if ![.commit, .reload, .list].contains(verb) { required.append("path") }
                if [.rename, .copy, .link].contains(verb) { required.append("to") }
                if [.read, .write, .copy].contains(verb) { required.append("bytes") }
            }
            for key in required where !line.has(key) && seen.insert(key).inserted { missing.add(key, line: line.number) }
        }
        return missing
    }

    private static func header(_ line: Line) throws(SettingsError) -> Trace {
        let version = try line.number("atoll_trace", 1...1_000_000)
        guard version <= Trace.schema else {
            throw line.error("atoll_trace", "unsupported version \(version); this program reads versions up to \(Trace.schema)")
        }
        try line.only(["atoll_trace", "name", "home"] + mountKeys)
        let name = try line.text("name")
        guard (1...64).contains(name.utf8.count), name.utf8.allSatisfy({ $0 == 45 || (97...122).contains($0) || (48...57).contains($0) })
        else { throw line.error("name", "invalid name '\(name)'; use 1 to 64 of a–z, 0–9 and -") }
        var trace = Trace(name: name, home: line.has("home") ? try line.text("home") : nil, clients: [], events: [])
        guard mountKeys.contains(where: line.has) else { return trace }
        trace.mount = Trace.Mount(
            filesystem: try line.text("filesystem"), id: try line.text("id"), root: line.has("root") ? try line.path("root") : "",
            machine: try line.text("machine"), mounted: try line.time("mounted"))
        return trace
    }

    private static func mark(_ line: Line, after eventLines: Int, in trace: inout Trace) throws(SettingsError) {
        guard var mount = trace.mount else { throw line.error("mark", "the header describes no mount") }
        switch try line.text("mark") {
        case "begin":
            try line.only(["mark", "time"])
            mount.began = try line.time("time")
        case "cut":
            try line.only(["mark"])
            mount.isCut = true
        case "end":
            try line.only(["mark", "time", "events"])
            mount.ended = try line.time("time")
            if try line.number("events", 0...UInt64(Trace.eventsMax)) != UInt64(eventLines) { mount.isCut = true }
        default: throw line.error("mark", "unknown mark; use begin, cut or end")
        }
        trace.mount = mount
    }

    private static func flags(_ line: Line) throws(SettingsError) -> [Trace.Flag] {
        var flags: [Trace.Flag] = []
        for word in try line.text("flags").split(separator: ",") {
            guard let flag = Trace.Flag(rawValue: String(word)) else {
                let advice = Suggestion.sentence(for: String(word), among: Trace.Flag.allCases.map(\.rawValue))
                throw line.error("flags", "unknown flag; \(advice)")
            }
            flags.append(flag)
        }
        return flags
    }

    private static func add(_ line: Line, to trace: inout Trace, clientsMax: Int) throws(SettingsError) {
        try line.only(keys)
        guard trace.events.count < Trace.eventsMax else { throw line.error("", "too many events; the limit is \(Trace.eventsMax)") }
        let word = try line.text("op")
        guard let verb = Trace.Verb(rawValue: word) else {
            throw line.error("op", "unknown operation; \(Suggestion.sentence(for: word, among: Trace.Verb.allCases.map(\.rawValue)))")
        }
        let at = try line.seconds("at")
        let region = try line.text("region")
        let name = line.has("client") ? try line.text("client") : region
        var event = Trace.Event(at: at, client: try client(name, region, line, &trace, limit: clientsMax), verb: verb)
        if line.has("thread") { event.thread = Int(try line.number("thread", 0...UInt64(UInt32.max))) }
        if line.has("think") { event.think = try line.seconds("think") }
        if line.has("flags") { event.flags = try flags(line) }
        switch verb {
        case .commit, .reload: break
        case .list: event.path = line.has("path") ? try line.path("path") : ""
        default: event.path = try line.path("path")
        }
        if verb == .rename || verb == .copy || verb == .link { event.to = try line.path("to") }
        let isLock = [.lock, .lockShared, .unlock].contains(verb)
        guard isLock || [.read, .write, .copy].contains(verb) else { return trace.events.append(event) }
        event.offset = line.has("offset") ? try line.size("offset", 0...Trace.offsetMax) : 0
        if isLock || verb == .copy {
            event.bytes = isLock && !line.has("bytes") ? 0 : UInt32(try line.size("bytes", (isLock ? 0 : 1)...Trace.rangeMax))
            return trace.events.append(event)
        }
        // Longer ones are several.
        var left = try line.size("bytes", 1...(1 << 30))
        while left > 0 {
            event.bytes = UInt32(min(left, UInt64(Trace.bytesMax)))
            trace.events.append(event)
            event.offset += UInt64(event.bytes)
            event.think = event.think.map { _ in .zero }
            left -= UInt64(event.bytes)
        }
    }

    private static func client(_ name: String, _ region: String, _ line: Line, _ trace: inout Trace, limit: Int) throws(SettingsError)
        -> Int
    {
        if let known = trace.clients.firstIndex(where: { $0.name == name }) {
            guard trace.clients[known].region == region else {
                throw line.error("client", "\(name) was in \(trace.clients[known].region) before; a client cannot change its region")
            }
            return known
        }
        guard trace.clients.count < limit else {
            throw line.error("client", "too many clients; the limit is \(limit)")
        }
        trace.clients.append(Trace.Client(name: name, region: region))
        return trace.clients.count - 1
    }

    /// The text of a trace, as `parse` reads it.
    package static func text(_ trace: Trace) -> String {
        var lines = [trace.header]
        if let began = trace.mount?.began { lines.append(Trace.line(.begin(began))) }
        lines += trace.events.map { Trace.line($0, of: trace.clients[$0.client]) }
        if trace.mount?.isCut == true { lines.append(Trace.line(.cut)) }
        if let ended = trace.mount?.ended { lines.append(Trace.line(.end(ended, events: trace.events.count))) }
        return lines.joined(separator: "\n") + "\n"
    }
}

/// The lines of a trace that are neither blank nor comments.
private struct Lines: Sequence, IteratorProtocol {
    var rest: Substring
    var number = 0

    /// `isLast`: no line end follows.
    mutating func next() -> (number: Int, text: Substring, isLast: Bool)? {
        while !rest.isEmpty {
            let end = rest.utf8.firstIndex(of: UInt8(ascii: "\n"))
            let line = rest[..<(end ?? rest.endIndex)]
            rest = end.map { rest[rest.utf8.index(after: $0)...] } ?? ""
            number += 1
            if !line.allSatisfy(\.isWhitespace), !line.hasPrefix("#") { return (number, line, end == nil) }
        }
        return nil
    }
}

/// One line of a trace: a flat JSON object.
private struct Line {
    let file: String
    let number: Int
    private let values: [String: Any]

    init(_ text: Substring, file: String, number: Int) throws(SettingsError) {
        self.file = file
        self.number = number
        guard let values = (try? JSONSerialization.jsonObject(with: Data(text.utf8))) as? [String: Any] else {
            throw SettingsError(file: file, line: number, key: "", reason: "expected a JSON object")
        }
        self.values = values
    }

    func error(_ key: String, _ reason: String) -> SettingsError { SettingsError(file: file, line: number, key: key, reason: reason) }

    func only(_ keys: [String]) throws(SettingsError) {
        for key in values.keys.sorted() where !keys.contains(key) {
            throw error(key, "unknown key; \(Suggestion.sentence(for: key, among: keys))")
        }
    }

    func has(_ key: String) -> Bool { values[key] != nil }

    func text(_ key: String) throws(SettingsError) -> String {
        guard let value = values[key] else { throw error(key, MissingKeys.reason) }
        guard let text = value as? String, !text.isEmpty, text.utf8.count <= 4_096 else {
            throw error(key, "expected text of 1 to 4096 bytes")
        }
        return text
    }

    func number(_ key: String, _ range: ClosedRange<UInt64>) throws(SettingsError) -> UInt64 {
        guard let value = values[key] else { throw error(key, MissingKeys.reason) }
        guard let number = value as? NSNumber, let whole = UInt64(exactly: number), range.contains(whole) else {
            throw error(key, "expected an integer from \(range.lowerBound) to \(range.upperBound)")
        }
        return whole
    }

    /// A number of bytes, or a string with a unit.
    func size(_ key: String, _ range: ClosedRange<UInt64>) throws(SettingsError) -> UInt64 {
        guard let text = values[key] as? String else { return try number(key, range) }
        return try SettingsNode(.scalar(text), file: file, line: number, path: key).bytes(in: range)
    }

    func seconds(_ key: String) throws(SettingsError) -> Duration {
        guard let value = values[key] else { throw error(key, MissingKeys.reason) }
        guard let number = (value as? NSNumber)?.doubleValue, (0...86_400).contains(number) else {
            throw error(key, "expected a number of seconds from 0 to 86400")
        }
        return .nanoseconds(Int64((number * 1e9).rounded()))
    }

    /// Seconds since the Unix epoch, to a microsecond.
    func time(_ key: String) throws(SettingsError) -> Duration {
        guard let value = values[key] else { throw error(key, MissingKeys.reason) }
        guard let number = (value as? NSNumber)?.doubleValue, (0...9e9).contains(number) else {
            throw error(key, "expected a number of seconds since 1970")
        }
        return .microseconds(Int64((number * 1e6).rounded()))
    }

    /// Without a slash in front, without `.` and `..`.
    func path(_ key: String) throws(SettingsError) -> String {
        let text = try text(key)
        let parts = text.split(separator: "/").map(String.init)
        guard !parts.isEmpty, !parts.contains("."), !parts.contains(".."), FilePath(parts.joined(separator: "/")) != nil else {
            throw error(key, "invalid path '\(text)'")
        }
        return parts.joined(separator: "/")
    }
}
