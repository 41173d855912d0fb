import NFSProtocol
import Primitives
import TestSupport

/// Operations as text: encoded as a client does, by the XDR of the RFCs and not by the server's code. Handles and stateids are kept
/// under names.
struct Names {
    var handles: [String: [UInt8]] = [:]
    var states: [String: [UInt8]] = [:]
    var sessions: [String: [UInt8]] = [:]
    var client: UInt64 = 0
    /// Where the results of this compound go, by the place of the operation.
    var kept: [(number: UInt32, name: String)] = []

    static let attributes: [(name: String, number: Int)] = [
        ("supported", 0), ("type", 1), ("change", 3), ("size", 4), ("fsid", 8), ("lease", 10), ("rdattr_error", 11), ("acl", 12),
        ("aclsupport", 13), ("fileid", 20),
        ("mode", 33), ("links", 35), ("owner", 36), ("group", 37), ("quota_available", 38),
        ("quota_soft", 39), ("quota_used", 40), ("available", 42), ("free", 43), ("total", 44), ("create", 50), ("modify", 53),
        ("mounted", 55),
        ("clone_blksize", 77), ("mode_umask", 81), ("xattrs", 82),
    ]

    private struct Words {
        let plain: [String]
        let named: [String: String]
        init(_ line: Substring) {
            let words = line.split(separator: " ").map(String.init)
            // `x*256`: so many letters.
            plain = words.filter { !$0.contains("=") }.map { word in
                word.hasPrefix("x*") ? String(repeating: "x", count: Int(word.dropFirst(2)) ?? 0) : word
            }
            named = Dictionary(
                words.filter { $0.contains("=") }.map { word in
                    let place = word.firstIndex(of: "=")!
                    return (String(word[..<place]), String(word[word.index(after: place)...]))
                }, uniquingKeysWith: { $1 })
        }
        subscript(_ place: Int) -> String { place < plain.count ? plain[place] : "" }
        func number(_ key: String, _ fallback: UInt64) -> UInt64 { named[key].flatMap { $0 == "max" ? .max : UInt64($0) } ?? fallback }
    }

    static func bitmap(_ names: [String], to writer: inout XDRWriter) {
        var words: [UInt32] = [0, 0, 0]
        for name in names {
            let number = Int(name) ?? attributes.first { $0.name == name }?.number ?? (name == "set_modify" ? 54 : 48)
            while words.count <= number / 32 { words.append(0) }
            words[number / 32] |= 1 << UInt32(number % 32)
        }
        writer.write(UInt32(words.count))
        for word in words { writer.write(word) }
    }

    /// What a compound gives a name is known after it: within it there is `current`. `bad` is of no server.
    private func state(_ name: String) throws(ScriptError) -> [UInt8] {
        switch name {
        case "-": return [UInt8](repeating: 0, count: 16)
        case "current": return [0, 0, 0, 1] + [UInt8](repeating: 0, count: 12)
        case "bad": return [UInt8](repeating: 9, count: 16)
        default:
            guard let state = states[name] else {
                throw ScriptError(file: "", line: 0, reason: "no compound before this one has given \(name)")
            }
            return state
        }
    }

    /// fattr4 of `size=`, `acl=`, `mode=`, `owner=`, `group=`, `set_modify=`, `mode_umask=` with `umask=`.
    private static func fattr(_ words: Words, to writer: inout XDRWriter) {
        let order = ["size", "acl", "mode", "owner", "group", "set_modify", "mode_umask"]
        bitmap(order.filter { words.named[$0] != nil }, to: &writer)
        var values = XDRWriter()
        if words.named["size"] != nil { values.write(words.number("size", 0)) }
        if let acl = words.named["acl"] { ACLText.encode(acl, to: &values) }
        if let mode = words.named["mode"] { values.write(UInt32(mode, radix: 8)!) }
        for name in ["owner", "group"] { if let number = words.named[name] { values.write(number) } }
        if words.named["set_modify"] != nil {
            values.write(UInt32(1))
            values.write(words.number("set_modify", 0))
            values.write(UInt32(0))
        }
        if let mode = words.named["mode_umask"] {
            values.write(UInt32(mode, radix: 8)!)
            values.write(UInt32(words.named["umask"] ?? "0", radix: 8)!)
        }
        writer.write(opaque: values.bytes)
    }

    mutating func operation(_ line: String, minor: UInt32, in command: ScriptCommand) throws -> [UInt8] {
        let parts = line.split(separator: ">").map { $0 }
        let words = Words(parts[0])
        let name = parts.count > 1 ? String(parts[1].drop { $0 == " " }) : ""
        guard let number = Self.numbers.first(where: { $0.name == words[0] })?.number ?? UInt32(words[0]) else {
            throw ScriptError(file: command.file, line: command.line, reason: "unknown operation \(words[0])")
        }
        var writer = XDRWriter()
        writer.write(number)
        if !name.isEmpty { kept.append((number, name)) }
        switch words[0] {
        case "putfh": writer.write(opaque: handles[words[1]] ?? [9, 9])
        case "lookup", "remove", "link", "secinfo": writer.write(words[1])
        case "rename":
            writer.write(words[1])
            writer.write(words[2])
        case "getattr": Self.bitmap(Array(words.plain.dropFirst()), to: &writer)
        case "setattr":
            writer.write(fixed: try state(words.named["state"] ?? "-"))
            Self.fattr(words, to: &writer)
        case "verify", "nverify": Self.fattr(words, to: &writer)
        case "access": writer.write(UInt32(words[1])!)
        case "readdir":
            writer.write(words.number("cookie", 0))
            writer.write(UInt64(0))
            writer.write(UInt32(words.number("max", 8_192)))
            writer.write(UInt32(words.number("max", 8_192)))
            Self.bitmap(Array(words.plain.dropFirst()), to: &writer)
        case "create":
            writer.write(UInt32(words[1]) ?? (words[1] == "dir" ? 2 : words[1] == "link" ? 5 : 7))
            if words[1] == "link" { writer.write(words[3]) }
            writer.write(words[2])
            Self.fattr(words, to: &writer)
        case "open": try open(words, minor, to: &writer)
        case "open_confirm":
            writer.write(fixed: try state(words[1]))
            writer.write(UInt32(words.number("seq", 0)))
        case "open_downgrade":
            writer.write(fixed: try state(words[1]))
            writer.write(UInt32(words.number("seq", 0)))
            writer.write(UInt32(words.number("access", 1)))
            writer.write(UInt32(words.number("deny", 0)))
        case "close":
            writer.write(UInt32(words.number("seq", 0)))
            writer.write(fixed: try state(words[1]))
        case "read":
            writer.write(fixed: try state(words[1]))
            writer.write(UInt64(words[2])!)
            writer.write(UInt32(words[3])!)
        case "write":
            writer.write(fixed: try state(words[1]))
            writer.write(UInt64(words[2])!)
            writer.write(UInt32(words.number("stable", 0)))
            writer.write(words[3])
        case "commit":
            writer.write(words.number("offset", 0))
            writer.write(UInt32(words.number("count", 0)))
        case "setclientid", "36", "exchange_id", "create_session": try setUp(words, to: &writer)
        case "lock", "locku", "lockt": try lock(words, to: &writer)
        case "allocate", "deallocate":
            writer.write(fixed: try state(words[1]))
            writer.write(UInt64(words[2])!)
            writer.write(UInt64(words[3])!)
        case "copy", "clone":
            // Of the saved file, of the current one; from, to, how many.
            writer.write(fixed: try state(words[1]))
            writer.write(fixed: try state(words[2]))
            for place in 3...5 { writer.write(UInt64(words[place])!) }
            guard words[0] == "copy" else { break }
            writer.write(true)
            writer.write(words.number("async", 0) == 0)
            writer.write(UInt32(words.number("servers", 0)))
        case "seek":
            writer.write(fixed: try state(words[1]))
            writer.write(UInt64(words[2])!)
            writer.write(UInt32(words[3] == "hole" ? 1 : 0))
        case "getxattr", "removexattr": writer.write(words[1])
        case "setxattr":
            writer.write(UInt32(words.number("how", 0)))
            writer.write(words[1])
            writer.write(words[2])
        case "listxattrs":
            writer.write(words.number("cookie", 0))
            writer.write(UInt32(words.number("max", 4_096)))
        case "delegreturn", "free_stateid": writer.write(fixed: try state(words[1]))
        case "test_stateid":
            writer.write(UInt32(words.plain.count - 1))
            for name in words.plain.dropFirst() { writer.write(fixed: try state(name)) }
        case "secinfo_no_name", "reclaim_complete": writer.write(UInt32(words.number("of", 0)))
        case "destroy_session": writer.write(fixed: sessions[words[1]] ?? [UInt8](repeating: 9, count: 16))
        case "bind":
            writer.write(fixed: sessions[words[1]] ?? [UInt8](repeating: 9, count: 16))
            writer.write(UInt32(words.number("direction", 3)))
            writer.write(UInt32(0))
        // The program that is called already, with AUTH_NONE.
        case "backchannel_ctl": for word: UInt32 in [0x4000_0000, 1, 0] { writer.write(word) }
        case "destroy_clientid", "renew": writer.write(client)
        case "release_lockowner":
            writer.write(client)
            writer.write(words[1])
        default: break
        }
        return writer.bytes
    }

    /// `setclientid OWNER [verifier=N] >ID` and its confirmation `36 ID`; `exchange_id OWNER [verifier=N] [flags=N] >ID`;
    /// `create_session ID [seq=N] [flags=N] [size=BYTES] [back_size=BYTES] >SESSION`, with 100 operations and 100 slots on each channel.
    private func setUp(_ words: Words, to writer: inout XDRWriter) throws {
        switch words[0] {
        case "setclientid":
            writer.write(words.number("verifier", 1))
            writer.write(words[1])
            writer.write(UInt32(0x4000_0000))
            writer.write("tcp")
            writer.write("127.0.0.1.0.0")
            writer.write(UInt32(7))
        case "exchange_id":
            writer.write(words.number("verifier", 1))
            writer.write(words[1])
            writer.write(UInt32(words.number("flags", 0)))
            for word: UInt32 in [0, 0] { writer.write(word) }
        case "create_session":
            writer.write(fixed: try state(words[1]))
            writer.write(UInt32(words.number("seq", 1)))
            writer.write(UInt32(words.number("flags", 0)))
            for key in ["size", "back_size"] {
                let size = UInt32(words.number(key, 8_192))
                for word: UInt32 in [0, size, size, size, 100, 100, 0] { writer.write(word) }
            }
            // The callback program, with AUTH_NONE.
            for word: UInt32 in [0x4000_0000, 1, 0] { writer.write(word) }
        default: writer.write(fixed: try state(words[1]))
        }
    }

    private func open(_ words: Words, _ minor: UInt32, to writer: inout XDRWriter) throws {
        writer.write(UInt32(words.number("seq", 0)))
        let wishes: [String: UInt32] = ["read": 0x100, "write": 0x200, "any": 0x300, "none": 0x400, "cancel": 0x500]
        writer.write(UInt32(words.number("access", 1)) | (words.named["want"].flatMap { wishes[$0] } ?? 0))
        writer.write(UInt32(words.number("deny", 0)))
        writer.write(client)
        writer.write(words.named["by"] ?? "o")
        let how = words.named["how"] ?? "none"
        writer.write(UInt32(how == "none" ? 0 : 1))
        switch how {
        case "unchecked", "guarded":
            writer.write(UInt32(how == "unchecked" ? 0 : 1))
            Self.fattr(words, to: &writer)
        case "exclusive":
            writer.write(UInt32(minor == 0 ? 2 : 3))
            writer.write(words.number("verifier", 5))
            if minor > 0 { Self.fattr(words, to: &writer) }
        default: break
        }
        switch words[1] {
        case "": writer.write(UInt32(4))
        case "-previous":
            writer.write(UInt32(1))
            // What was delegated to the client before.
            writer.write(UInt32(words.number("delegated", 0)))
        case "-delegated":
            // The state of the delegation, and a name in the current directory or none.
            writer.write(UInt32(words[3].isEmpty ? 5 : 2))
            writer.write(fixed: try state(words[2]))
            if !words[3].isEmpty { writer.write(words[3]) }
        default:
            writer.write(UInt32(0))
            writer.write(words[1])
        }
    }

    /// `lock STATE write start=0 length=10 [by=OWNER] [wait=1]`: a new owner where it is named; one that goes on to want it.
    private func lock(_ words: Words, to writer: inout XDRWriter) throws {
        let type = UInt32((words[2] == "write" ? 2 : 1) + 2 * words.number("wait", 0))
        let (start, length) = (words.number("start", 0), words.number("length", .max))
        switch words[0] {
        case "lock":
            writer.write(type)
            writer.write(UInt32(words.number("reclaim", 0)))
            writer.write(start)
            writer.write(length)
            writer.write(words.named["by"] != nil)
            if words.named["by"] != nil { writer.write(UInt32(words.number("seq", 0))) }
            writer.write(fixed: try state(words[1]))
            writer.write(UInt32(words.number("lockseq", 0)))
            if let owner = words.named["by"] {
                writer.write(words.number("clientid", client))
                writer.write(owner)
            }
        case "locku":
            writer.write(type)
            writer.write(UInt32(words.number("lockseq", 0)))
            writer.write(fixed: try state(words[1]))
            writer.write(start)
            writer.write(length)
        default:
            writer.write(type)
            writer.write(start)
            writer.write(length)
            writer.write(client)
            writer.write(words.named["by"] ?? "o")
        }
    }

    static let numbers: [(name: String, number: UInt32)] = [
        ("access", 3), ("close", 4), ("commit", 5), ("create", 6), ("delegreturn", 8), ("getattr", 9), ("getfh", 10), ("link", 11),
        ("lock", 12), ("lockt", 13),
        ("locku", 14), ("lookup", 15), ("lookupp", 16), ("nverify", 17), ("open", 18), ("open_confirm", 20), ("open_downgrade", 21),
        ("putfh", 22), ("putpubfh", 23), ("backchannel_ctl", 40), ("putrootfh", 24), ("read", 25), ("readdir", 26), ("readlink", 27),
        ("remove", 28), ("rename", 29), ("renew", 30),
        ("restorefh", 31), ("savefh", 32), ("secinfo", 33), ("setattr", 34), ("verify", 37), ("write", 38), ("release_lockowner", 39),
        ("bind", 41), ("destroy_session", 44), ("free_stateid", 45), ("secinfo_no_name", 52), ("sequence", 53), ("test_stateid", 55),
        ("allocate", 59), ("copy", 60), ("clone", 71), ("deallocate", 62), ("seek", 69), ("getxattr", 72), ("setxattr", 73),
        ("listxattrs", 74), ("removexattr", 75),
        ("setclientid", 35), ("exchange_id", 42), ("create_session", 43),
        ("destroy_clientid", 57), ("reclaim_complete", 58), ("illegal", 10_044),
    ]
}
