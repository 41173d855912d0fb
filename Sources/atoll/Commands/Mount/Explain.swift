import ArgumentParser
import FUSEMount
import MountHost

/// `atoll explain`: what the last requests on a file of a mount waited for.
struct Explain: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "explain", abstract: "Show a latency breakdown of recent operations on a file in a mount.",
        discussion: """
            Lists the last 16 operations, newest first. Each shows its duration, its requests to each node, its retries, and where the \
            time went: links between nodes, disks, quorum, chunks or locks. Operations that waited are kept longer than others.
            """)

    @Flag(help: "Print JSON.")
    var json = false
    @Argument(help: ArgumentHelp("File or directory in a mount.", valueName: "path"))
    var path: String

    func run() async throws {
        let told = try MountTold.read(.explanation, path, "explain", as: PathExplanation.self)
        if json { return try MountTold.showJSON(told) }
        ExplanationText.show(told, of: path)
    }
}
