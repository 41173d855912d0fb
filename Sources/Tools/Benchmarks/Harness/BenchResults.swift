import APISchema
import Console
import Experiments

/// The results of a benchmark, which print as tables or as one JSON object.
protocol BenchResults: Sendable, JSONEncodable {
    /// Prints the tables.
    func show()
}

extension BenchResults {
    func show(asJSON: Bool) {
        if asJSON { Show.json { write(to: &$0) } } else { show() }
    }
}

/// The description of the build, the machine and the method that precedes a benchmark's results.
enum BenchHeader {
    #if DEBUG
        static let build = "debug"
    #else
        static let build = "release"
    #endif

    /// `2 × Intel Xeon …, 7.8 GiB of memory`
    private static var machine: String { String(Machine.description.prefix { $0 != ";" }) }

    /// Warns of a debug build and of `disk`, then prints the machine followed by `details`.
    static func show(_ details: String = ".", disk: BenchDisk? = nil) {
        #if DEBUG
            Terminal.error("This is a debug build: its results do not represent a release build.")
        #endif
        disk?.warn()
        Terminal.line(machine + details)
    }

    /// Writes the first fields of a benchmark's JSON object.
    static func write(to writer: inout JSONWriter, disk: BenchDisk?) {
        writer.field("build", build)
        writer.field("machine", machine)
        guard let disk else { return }
        writer.field("disk", disk.name)
        writer.field("note", disk.warning)
    }

    /// The legend for a table of `Spread` values.
    static func legend(rounds: Int) -> String { "Median of \(rounds) \(rounds == 1 ? "round" : "rounds") (lowest–highest)" }
}
