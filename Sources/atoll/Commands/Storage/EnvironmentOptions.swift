import ArgumentParser
import Foundation

/// Which workspace an environment's name belongs to.
protocol WorkspaceSelection {
    var workspace: String? { get }
}

extension WorkspaceSelection {
    static var help: ArgumentHelp {
        ArgumentHelp("Workspace of the environment (default: ATOLL_WORKSPACE, else default).", valueName: "name")
    }

    /// Nil if none was chosen.
    var chosen: String? { workspace ?? Self.variable("ATOLL_WORKSPACE") }

    /// The name as the API takes it. `WORKSPACE/NAME` names its own workspace.
    func qualified(_ environment: String) -> String {
        guard !environment.contains("/"), let chosen, chosen != "default" else { return environment }
        return "\(chosen)/\(environment)"
    }

    /// An empty variable counts as unset.
    static func variable(_ name: String) -> String? { ProcessInfo.processInfo.environment[name].flatMap { $0.isEmpty ? nil : $0 } }
}

struct WorkspaceOptions: ParsableArguments, WorkspaceSelection {
    @Option(help: WorkspaceOptions.help) var workspace: String?
}

/// Which environment holds the file systems and apps that a command names.
struct EnvironmentOptions: ParsableArguments, WorkspaceSelection {
    @Option(name: [.customShort("e"), .long], help: "Environment, as NAME or WORKSPACE/NAME (default: ATOLL_ENVIRONMENT, else main).")
    var env: String?
    @Option(help: WorkspaceOptions.help) var workspace: String?

    var name: String { qualified(env ?? Self.variable("ATOLL_ENVIRONMENT") ?? "main") }
}
