import ArgumentParser

struct WriterOptions: ParsableArguments {
    @Flag(help: "For volumes: be the only writer. Other clients can read, and their changes are refused.")
    var exclusive = false
    @Flag(help: "With --exclusive: replace a dead or unreachable writer. Its uncommitted changes are set aside.")
    var takeOver = false

    var words: [String] { (exclusive ? ["--exclusive"] : []) + (takeOver ? ["--take-over"] : []) }

    func validate() throws {
        guard exclusive || !takeOver else { throw ValidationError("--take-over requires --exclusive") }
    }
}
