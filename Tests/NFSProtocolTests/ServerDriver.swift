import NFSProtocol
import Primitives
import TestSupport

/// Clients that send a server compounds.
///
/// `client NAME [verifier=N] [callbacks] [request=BYTES] [reply=BYTES] [kept=BYTES] [reclaims]` (EXCHANGE_ID, CREATE_SESSION, and
/// RECLAIM_COMPLETE unless it `reclaims`; with `callbacks` it may be called, and the calls are told), `zero NAME
/// [callback=ADDRESS]` (SETCLIENTID and its confirmation), `accept` and `hangup` (the connection that the server has dialled last),
/// `compound [client=NAME] [user=N] [minor=N] [slot=N] [high=N] [again] [keep] [hold] [renumbered]` with an
/// operation a line (`renumbered`: with the RPC number of the one before, over another connection), `resend [same] [from=ADDRESS] [back=N]` (the
/// record of the last compound, or of the Nth before it, over another connection unless `same`), `reply [sequence=STATUS] [recall=STATUS]` (to
/// the oldest call), `reconnect [from=ADDRESS]` (all of them over another connection), `another from=ADDRESS` (a connection that says nothing),
/// `raw` (bytes of a record in hexadecimal). Other commands
/// are the server's.
final class ServerDriver {
    private struct Client {
        var id: UInt64
        var session: [UInt8] = []
        var sequences: [Int: UInt32] = [:]
        var minor: UInt32
    }

    private let server: any ScriptServer
    private var clients: [String: Client] = [:]
    private var names = Names()
    private var transaction: UInt32 = 0
    private var connection = ConnectionID(1)
    /// Calls to clients that were not answered: transaction, session, slot, sequence, the operation.
    private var callbacks: [(transaction: UInt32, session: [UInt8], numbers: [UInt32], operation: UInt32)] = []

    private var dialled = ConnectionID(0)
    private var others: UInt64 = 0

    private var sent: [[UInt8]] = []
    /// To calls of 4.0, each with the count of what was sent before it.
    private var answers: [(place: Int, record: [UInt8])] = []
    /// All records that clients have sent, as they are on a connection.
    var stream: [UInt8] {
        var records = sent
        for answer in answers.reversed() { records.insert(answer.record, at: answer.place) }
        return records.flatMap { record in
            let mark = RecordAssembler.mark(record.count)
            return [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: mark >> UInt32($0)) } + record
        }
    }

    init(_ server: any ScriptServer = MemoryServer()) { self.server = server }

    func run(_ command: ScriptCommand) throws -> String {
        switch command.name {
        case "client": return try connect(command)
        case "zero": return try connectZero(command)
        case "compound": return try compound(command)
        case "resend":
            let record = sent[sent.count - 1 - (try command.integer("back", default: 0))]
            if !command.has("same") { connectAgain(from: command.value("from")) }
            return describe(server.handle(.record(connection, record))).joined(separator: "\n")
        case "reply": return try answerCallback(command)
        case "accept": return describe(server.handle(.connected(dialled, address: "192.0.2.1"))).joined(separator: "\n")
        case "hangup":
            callbacks = []
            return describe(server.handle(.disconnected(dialled))).joined(separator: "\n")
        case "reconnect":
            _ = server.handle(.disconnected(connection))
            callbacks = []
            connectAgain(from: command.value("from"))
            return ""
        case "another":
            others += 1
            return describe(server.handle(.connected(ConnectionID(1 << 32 + others), address: command.value("from") ?? "")))
                .joined(separator: "\n")
        case "raw":
            let digits = command.input.filter { !$0.isWhitespace }
            let bytes = stride(from: 0, to: digits.count, by: 2).map { place in
                UInt8(String(Array(digits)[place..<place + 2]), radix: 16)!
            }
            return server.handle(.record(connection, bytes)).map { effect in
                switch effect {
                case .reply(_, let parts): Self.digits(parts.joined())
                case .beginTLS(_, let reply): "tls after " + Self.digits(reply)
                case .close(_, let why): "closed: \(why)"
                default: "\(effect)"
                }
            }.joined(separator: "\n")
        default:
            let answer = try server.run(command)
            if ["server", "restart", "at"].contains(command.name) {
                callbacks = []
                _ = server.handle(.connected(connection, address: "192.0.2.1"))
            }
            return (describe(answer.effects) + [answer.text]).joined(separator: "\n")
        }
    }

    private static func digits(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
    }

    private func connectAgain(from address: String?) {
        connection = ConnectionID(connection.rawValue + 1)
        _ = server.handle(.connected(connection, address: address ?? "192.0.2.1"))
    }

    // MARK: Compounds

    private func call(_ user: UInt32, _ minor: UInt32, _ operations: [[UInt8]]) -> [NFSEffect] {
        transaction += 1
        let record = NFSCompound.record(operations, transaction: transaction, user: user, minor: minor)
        sent.append(record)
        return server.handle(.record(connection, record))
    }

    private func compound(_ command: ScriptCommand) throws -> String {
        let user = UInt32(try command.integer("user", default: 0))
        let name = command.value("client") ?? "a"
        let minor = UInt32(try command.integer("minor", default: Int(clients[name]?.minor ?? 1)))
        names.client = clients[name]?.id ?? 0
        var operations: [[UInt8]] = []
        if let client = clients[name], client.minor == 1, !command.has("bare") {
            let slot = try command.integer("slot", default: 0)
            let last = client.sequences[slot] ?? 0
            let sequence = command.has("again") ? last : last + UInt32(try command.integer("skip", default: 1))
            clients[name]!.sequences[slot] = max(last, sequence)
            operations.append(
                NFSCompound.sequence(
                    client.session, sequence, slot: slot, highest: try command.integer("high", default: slot),
                    isKept: command.has("keep") || server.losesReplies))
        }
        for line in command.input.split(separator: "\n") {
            operations.append(try names.operation(String(line), minor: minor, in: command))
        }
        server.isHolding = command.has("hold")
        if command.has("renumbered") {
            transaction -= 1
            connectAgain(from: nil)
        }
        return describe(call(user, minor, operations)).joined(separator: "\n")
    }

    private func describe(_ effects: [NFSEffect]) -> [String] {
        effects.compactMap { effect in
            switch effect {
            case .reply(_, let parts): names.reply(Array(parts.joined()))
            case .close(_, let why): "closed: \(why)"
            case .dial(let id, let host, let port): dial(id, host, port)
            case .callBack(dialled, let record): calledInZero(record)
            case .callBack(_, let record): called(record)
            case .endSession: nil
            case .beginTLS: "tls"
            case .call: "a call that was not answered"
            }
        }
    }

    // MARK: Calls to clients

    private func dial(_ id: ConnectionID, _ host: String, _ port: Int) -> String {
        (dialled, callbacks) = (id, callbacks.filter { !$0.session.isEmpty })
        return "dial \(host) \(port)"
    }

    /// CB_NULL or a recall, by the XDR of RFC 7531.
    private func calledInZero(_ record: [UInt8]) -> String {
        var reader = XDRReader(record)
        do {
            let head = try (0..<7).map { _ throws(XDRError) in try reader.uint32() }
            guard Array(head[1..<5]) == [0, 2, 0x4000_0000, 1], head[6] == 1 else { return "a call of \(head)" }
            _ = try reader.opaque()
            _ = try reader.fixed(8)
            callbacks.append((head[0], [], [], head[5] == 0 ? 0 : 4))
            guard head[5] == 1 else {
                try reader.finish()
                return "callback null"
            }
            guard try (0..<5).map({ _ throws(XDRError) in try reader.uint32() }) == [0, 0, 7, 1, 4] else {
                return "a call of something else"
            }
            let state = Array(try reader.fixed(16))
            _ = try reader.bool()
            let handle = Array(try reader.opaque())
            try reader.finish()
            return "callback minor=0 recall \(name(state, names.states)) of \(name(handle, names.handles))"
        } catch { return "a call that can not be read: \(error)" }
    }

    private func name(_ bytes: [UInt8], _ names: [String: [UInt8]]) -> String { names.filter { $0.value == bytes }.keys.min() ?? "?" }

    /// A recall, or the notice of a lock that is free, by the XDR of RFC 5662.
    private func called(_ record: [UInt8]) -> String {
        var reader = XDRReader(record)
        do {
            let head = try (0..<6).map { _ throws(XDRError) in try reader.uint32() }
            // A call of version 2; the program, version 1, CB_COMPOUND; by nobody, no verifier, no tag.
            guard Array(head[1...]) == [0, 2, 0x4000_0000, 1, 1] else { return "a call of \(head)" }
            for _ in 0..<5 { guard try reader.uint32() == 0 else { return "a call by somebody" } }
            let minor = try reader.uint32()
            _ = try reader.uint32()
            guard try reader.uint32() == 2, try reader.uint32() == 11 else { return "a call without CB_SEQUENCE" }
            let session = Array(try reader.fixed(16))
            let numbers = try (0..<5).map { _ throws(XDRError) in try reader.uint32() }
            guard numbers[3...] == [0, 0] else { return "a call that refers to others" }
            let told: String
            let operation = try reader.uint32()
            switch operation {
            case 4:
                let state = Array(try reader.fixed(16))
                _ = try reader.bool()
                told = "recall \(name(state, names.states)) of \(name(Array(try reader.opaque()), names.handles))"
            case 13:
                let handle = Array(try reader.opaque())
                let client = try reader.uint64()
                let owner = String(decoding: try reader.opaque(), as: UTF8.self)
                let whose = clients.filter { $0.value.id == client }.keys.min() ?? "?"
                told = "notify_lock \(owner) of \(whose) in \(name(handle, names.handles))"
            default: return "a call of something else"
            }
            try reader.finish()
            callbacks.append((head[0], session, Array(numbers[..<3]), operation))
            return "callback minor=\(minor) \(name(session, names.sessions)) slot=\(numbers[1]) seq=\(numbers[0]) \(told)"
        } catch { return "a call that can not be read: \(error)" }
    }

    /// `reply [sequence=STATUS] [recall=STATUS]`: the client answers the oldest call.
    private func answerCallback(_ command: ScriptCommand) throws -> String {
        func status(_ key: String) -> UInt32 { NFSStatus.allCases.first { "\($0)" == command.value(key) }?.rawValue ?? 0 }
        guard !callbacks.isEmpty else { return "nobody has called" }
        let call = callbacks.removeFirst()
        var writer = XDRWriter()
        for word in [call.transaction, 1, 0, 0, 0, 0] { writer.write(word) }
        let (sequence, recall) = (status("sequence"), status("recall"))
        guard !call.session.isEmpty else {
            if call.operation == 4 { for word in [recall, 0, 1, 4, recall] { writer.write(word) } }
            answers.append((sent.count, writer.bytes))
            return describe(server.handle(.record(dialled, writer.bytes))).joined(separator: "\n")
        }
        for word in [max(sequence, recall), 0, sequence == 0 ? 2 : 1, 11, sequence] { writer.write(word) }
        if sequence == 0 {
            writer.write(fixed: call.session)
            for word in call.numbers + [call.numbers[2], call.operation, recall] { writer.write(word) }
        }
        return describe(server.handle(.record(connection, writer.bytes))).joined(separator: "\n")
    }

    // MARK: Clients

    private func connect(_ command: ScriptCommand) throws -> String {
        let name = command.arguments[0].key
        let user = UInt32(try command.integer("user", default: 0))
        let exchange = NFSCompound.exchangeID(name, verifier: UInt64(try command.integer("verifier", default: 1)))
        guard var reader = names.results(call(user, 1, [exchange])), (try? reader.uint32()) == 42,
            let status = try? reader.uint32()
        else { return "no reply" }
        guard status == 0, let id = try? reader.uint64(), let sequence = try? reader.uint32(), let flags = try? reader.uint32() else {
            return "exchange_id \(names.word(status))"
        }
        var sizes = ChannelSizes()
        sizes.request = try command.integer("request", default: sizes.request)
        sizes.reply = try command.integer("reply", default: sizes.reply)
        sizes.keptReply = try command.integer("kept", default: sizes.keptReply)
        let create = NFSCompound.createSession(id, sequence, isCalled: command.has("callbacks"), sizes: sizes)
        guard var made = names.results(call(user, 1, [create])), (try? made.uint32()) == 43, let status = try? made.uint32() else {
            return "no reply"
        }
        guard status == 0, let session = try? made.fixed(16) else { return "create_session \(names.word(status))" }
        let isCalled = try made.fixed(12).dropFirst(7).first == 2
        let channel = (0..<6).map { _ in (try? made.uint32()) ?? 0 }
        clients[name] = Client(id: id, session: Array(session), minor: 1)
        names.sessions[name] = Array(session)
        if !command.has("reclaims") {
            clients[name]!.sequences[0] = 1
            _ = call(user, 1, [NFSCompound.sequence(Array(session), 1), NFSCompound.reclaimComplete])
        }
        return "client \(id & 0xffff) flags \(String(flags, radix: 16)) slots \(channel[4])\(isCalled ? " callbacks" : "")"
    }

    private func connectZero(_ command: ScriptCommand) throws -> String {
        let name = command.arguments[0].key
        var first = XDRWriter()
        first.write(UInt32(35))
        first.write(UInt64(try command.integer("verifier", default: 1)))
        first.write(name)
        first.write(UInt32(0x4000_0000))
        first.write("tcp")
        first.write(command.value("callback") ?? "127.0.0.1.0.0")
        first.write(UInt32(7))
        guard var reader = names.results(call(0, 0, [first.bytes])), (try? reader.uint32()) == 35, (try? reader.uint32()) == 0,
            let id = try? reader.uint64(), let confirmation = try? reader.uint64()
        else { return "refused" }
        var second = XDRWriter()
        second.write(UInt32(36))
        second.write(id)
        second.write(confirmation)
        let answer = describe(call(0, 0, [second.bytes]))
        clients[name] = Client(id: id, minor: 0)
        return (["client \(id & 0xffff)"] + answer).joined(separator: "\n")
    }
}
