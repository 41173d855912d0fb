import ArgumentParser
import Console
import FileCommands

struct CheckContent: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "content", abstract: "Ask the running nodes which chunks they have, and list the files that cannot be read.",
        discussion: """
            It covers the retained versions of a volume too, and reads no chunk. Exits with 1 if content is unreachable, or if a file \
            system could not be checked.
            """)
    @Argument(help: "File system, as NAME or KIND/NAME[@VERSION] (default: all in the environment).", transform: FilesystemName.versioned)
    var name: FilesystemName?
    @Option(help: ArgumentHelp("List the files of this version or tag instead of the newest.", valueName: "version")) var at: String?
    @Flag(help: "Include all environments.") var allEnvironments = false
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        try await ContentListing(target: target.resolved, allEnvironments: allEnvironments).show(name, at: at, json: output.json)
    }
}
