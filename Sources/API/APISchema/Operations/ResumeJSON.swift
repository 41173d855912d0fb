internal import FileAPI
internal import Primitives

extension SequenceMark {
    func writeFields(to writer: inout JSONWriter) {
        writer.field("sequence", identifier: number)
        writer.field("floor", identifier: floor)
        writer.field("time_ns", identifier: UInt64(bitPattern: time.nanoseconds))
        if isReplay { writer.field("replay", true) }
    }

    init(json: JSON) throws(FileFailure) {
        self.init(
            number: try json.identifier("sequence"), floor: try json.identifier("floor"),
            time: WallTime(nanoseconds: Int64(bitPattern: try json.identifier("time_ns"))), isReplay: try json.bool("replay"))
        guard floor <= number, number < 1 << 62 else { throw JSON.invalid("sequence", "must be at least floor, and below 2^62") }
    }
}

extension ResumeStep {
    func writeFields(to writer: inout JSONWriter) {
        switch self {
        case .begin: writer.field("step", "begin")
        case .prepareReload(let mode, let discard):
            writer.field("step", "prepare_reload")
            mode.writeFields(to: &writer)
            writer.field("discard", discard)
        case .reopen(let inode):
            writer.field("step", "reopen")
            writer.field("inode", identifier: inode.rawValue)
        case .settle(let commit):
            writer.field("step", "settle")
            writer.field("commit", identifier: commit)
        case .checkpoint(let part):
            writer.field("step", "checkpoint")
            writer.field("part", part)
        case .confirm: writer.field("step", "confirm")
        case .restore(let part):
            writer.field("step", "restore")
            writer.field("value", bytes: part)
        case .attempt(let commit):
            writer.field("step", "attempt")
            writer.field("commit", identifier: commit)
        case .dropUnsynced: writer.field("step", "drop_unsynced")
        case .release: writer.field("step", "release")
        case .changeWriter(.claim(let nonce, let name, let takeOver)):
            writer.field("step", "claim")
            writer.field("nonce", identifier: nonce)
            writer.field("name", name)
            writer.field("take_over", takeOver)
        case .changeWriter(.release(let claim)):
            writer.field("step", "release_claim")
            writer.field("claim", claim)
        case .changeWriter(.lease): preconditionFailure("only nodes change a lease")
        case .confirmWriter(let generation):
            writer.field("step", "confirm_writer")
            writer.field("generation", generation)
        }
    }

    init(json: JSON) throws(FileFailure) {
        switch try json.string("step") {
        case "begin": self = .begin
        case "prepare_reload": self = .prepareReload(try ReloadMode(json: json), discard: try json.bool("discard"))
        case "reopen": self = .reopen(InodeID(try json.identifier("inode")))
        case "settle": self = .settle(commit: try json.identifier("commit"))
        case "checkpoint": self = .checkpoint(part: try json.small("part"))
        case "confirm": self = .confirm
        case "restore": self = .restore(try json.bytes("value"))
        case "attempt": self = .attempt(commit: try json.identifier("commit"))
        case "drop_unsynced": self = .dropUnsynced
        case "release": self = .release
        case "claim":
            self = .changeWriter(
                .claim(nonce: try json.identifier("nonce"), name: try json.string("name"), takeOver: try json.bool("take_over")))
        case "release_claim": self = .changeWriter(.release(claim: try json.unsigned("claim")))
        case "confirm_writer": self = .confirmWriter(generation: try json.unsigned("generation"))
        default: throw JSON.invalid("step", "unknown step; see docs/formats/wire.md")
        }
    }
}
