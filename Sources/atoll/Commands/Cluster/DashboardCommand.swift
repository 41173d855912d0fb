import ArgumentParser
import Console
import LocalCluster

/// `atoll dashboard`: opens the web interface with a login link.
struct DashboardCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dashboard", abstract: "Open the web dashboard, logged in.",
        discussion: """
            The login link works once, for two minutes, and grants the rights of your token. It opens in the program that BROWSER \
            names, or in the desktop's browser. Without either, it is printed.

            Examples:
              atoll dashboard
              atoll dashboard models --print-url
            """)

    @Argument(help: "File system whose page to open, as NAME, KIND/NAME or id (default: overview).", transform: FilesystemName.unversioned)
    var name: FilesystemName?
    @Flag(help: "Print the login link instead of opening it.") var printUrl = false
    @Option(help: "Use a node of this region (default: the last region, so that faults in the first do not stop the dashboard).")
    var region: String?
    @OptionGroup var scope: EnvironmentOptions
    @OptionGroup var cluster: EndpointOptions

    func run() async throws {
        let link = try await DashboardLink.create(cluster, name: name, environment: scope.name, region: region)
        if printUrl { return Terminal.line(link) }
        if await DashboardLink.open(link) { return Terminal.line("Opened the dashboard in your browser.") }
        Terminal.line("Cannot open a browser here. Open this link within two minutes:\n\(link)")
    }
}
