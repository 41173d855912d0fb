internal import Primitives

// A trace as it is written: lines of JSON (`docs/reference/workloads.md`).
extension Trace {
    /// 2: locks, attributes, copies, names that are missing, opens by themselves. 3: `thread` and `think`. 4: the mount, marks, flags
    /// and links.
    package static let schema = 4

    /// The first line.
    package var header: String {
        var out = "{\"atoll_trace\":\(Self.schema),\"name\":\(Self.quoted(name))"
        if let home { out += ",\"home\":\(Self.quoted(home))" }
        if let mount {
            out += ",\"filesystem\":\(Self.quoted(mount.filesystem)),\"id\":\(Self.quoted(mount.id))"
            if !mount.root.isEmpty { out += ",\"root\":\(Self.quoted(mount.root))" }
            out += ",\"machine\":\(Self.quoted(mount.machine)),\"mounted\":\(Self.seconds(mount.mounted))"
        }
        return out + "}"
    }

    package static func line(_ mark: Mark) -> String {
        switch mark {
        case .begin(let time): "{\"mark\":\"begin\",\"time\":\(seconds(time))}"
        case .cut: "{\"mark\":\"cut\"}"
        case .end(let time, let count): "{\"mark\":\"end\",\"time\":\(seconds(time)),\"events\":\(count)}"
        }
    }

    package static func line(_ event: Event, of client: Client) -> String {
        var out = "{\"at\":\(seconds(event.at))"
        out += ",\"client\":\(quoted(client.name)),\"region\":\(quoted(client.region)),\"op\":\"\(event.verb.rawValue)\""
        if !event.path.isEmpty { out += ",\"path\":\(quoted(event.path))" }
        switch event.verb {
        case .rename, .link: out += ",\"to\":\(quoted(event.to))"
        case .copy: out += ",\"to\":\(quoted(event.to)),\"offset\":\(event.offset),\"bytes\":\(event.bytes)"
        case .read, .write, .lock, .lockShared, .unlock: out += ",\"offset\":\(event.offset),\"bytes\":\(event.bytes)"
        default: break
        }
        if !event.flags.isEmpty { out += ",\"flags\":" + quoted(event.flags.map(\.rawValue).joined(separator: ",")) }
        if let thread = event.thread { out += ",\"thread\":\(thread)" }
        if let think = event.think { out += ",\"think\":\(seconds(think))" }
        return out + "}"
    }

    private static func seconds(_ span: Duration) -> String {
        let microseconds = span.inNanoseconds / 1_000
        let fraction = String(microseconds % 1_000_000)
        return "\(microseconds / 1_000_000).\(String(repeating: "0", count: 6 - fraction.utf8.count))\(fraction)"
    }

    /// As RFC 8259, §7, wants it.
    private static func quoted(_ text: String) -> String {
        var out = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"", "\\": out += "\\\(scalar)"
            case _ where scalar.value < 0x20:
                let digits = String(scalar.value, radix: 16)
                out += "\\u" + String(repeating: "0", count: 4 - digits.utf8.count) + digits
            default: out.unicodeScalars.append(scalar)
            }
        }
        return out + "\""
    }
}
