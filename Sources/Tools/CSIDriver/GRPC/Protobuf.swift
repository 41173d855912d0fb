/// A decoded Protocol Buffers message (https://protobuf.dev/programming-guides/encoding). A missing field has its default value.
struct ProtobufMessage: Sendable {
    private var numbers: [UInt64: UInt64] = [:]
    private var records: [UInt64: [ArraySlice<UInt8>]] = [:]

    private static let malformed = RPCError(.invalidArgument, "the request is not a valid protobuf message")

    init(_ bytes: ArraySlice<UInt8>) throws {
        var rest = bytes
        while !rest.isEmpty {
            let key = try Self.varint(&rest)
            guard key >> 3 > 0 else { throw Self.malformed }
            switch key & 7 {
            case 0: numbers[key >> 3] = try Self.varint(&rest)
            case 1: _ = try Self.take(8, &rest)
            case 2: records[key >> 3, default: []].append(try Self.take(try Self.varint(&rest), &rest))
            case 5: _ = try Self.take(4, &rest)
            default: throw Self.malformed
            }
        }
    }

    /// The body of a unary gRPC call: a compression flag, a length of 4 bytes, and one message.
    init(framed body: [UInt8]) throws {
        guard body.count >= 5, body[1..<5].reduce(0, { $0 << 8 | Int($1) }) == body.count - 5 else {
            throw RPCError(.invalidArgument, "expected exactly one message")
        }
        guard body[0] == 0 else { throw RPCError(.unimplemented, "compression is not supported") }
        try self.init(body[5...])
    }

    func number(_ field: UInt64) -> UInt64 { numbers[field] ?? 0 }

    func string(_ field: UInt64) throws -> String { try strings(field).last ?? "" }

    func strings(_ field: UInt64) throws -> [String] {
        try records[field, default: []].map {
            guard let text = String(validating: $0, as: UTF8.self) else { throw Self.malformed }
            return text
        }
    }

    /// Several occurrences of a message are merged.
    func message(_ field: UInt64) throws -> ProtobufMessage? { try records[field].map { try ProtobufMessage(ArraySlice($0.joined())) } }

    /// The occurrences of a repeated message.
    func messages(_ field: UInt64) throws -> [ProtobufMessage] { try records[field, default: []].map(ProtobufMessage.init) }

    /// The occurrences of a length-delimited field, unchanged, under another number.
    func copies(of field: UInt64, as number: UInt64) -> [ProtobufField] { records[field, default: []].map { .encoded(number, Array($0)) } }

    func map(_ field: UInt64) throws -> [String: String] {
        var pairs: [String: String] = [:]
        for entry in try messages(field) { pairs[try entry.string(1)] = try entry.string(2) }
        return pairs
    }

    private static func varint(_ rest: inout ArraySlice<UInt8>) throws -> UInt64 {
        var value: UInt64 = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            guard let byte = rest.popFirst() else { break }
            value |= UInt64(byte & 0x7f) << shift
            if byte < 0x80 { return value }
        }
        throw malformed
    }

    private static func take(_ count: UInt64, _ rest: inout ArraySlice<UInt8>) throws -> ArraySlice<UInt8> {
        guard count <= rest.count else { throw malformed }
        defer { rest = rest.dropFirst(Int(count)) }
        return rest.prefix(Int(count))
    }
}

/// A field to encode, with its number. A message is an array of them.
enum ProtobufField: Sendable {
    case number(UInt64, UInt64)
    case string(UInt64, String)
    case message(UInt64, [ProtobufField])
    case encoded(UInt64, [UInt8])

    var bytes: [UInt8] {
        switch self {
        case .number(let field, let value): Self.varint(field << 3) + Self.varint(value)
        case .string(let field, let text): Self.record(field, Array(text.utf8))
        case .message(let field, let fields): Self.record(field, fields.flatMap(\.bytes))
        case .encoded(let field, let body): Self.record(field, body)
        }
    }

    private static func record(_ field: UInt64, _ body: [UInt8]) -> [UInt8] { varint(field << 3 | 2) + varint(UInt64(body.count)) + body }

    private static func varint(_ value: UInt64) -> [UInt8] {
        value < 0x80 ? [UInt8(value)] : [UInt8(value & 0x7f) | 0x80] + varint(value >> 7)
    }
}
