import APIClient
import APISchema
import FileAPI
import LocalCluster
import Primitives

/// Checks that the content of file systems is on reachable nodes.
struct ContentExamination {
    let cluster: ClusterNodes
    let rows: [StatusRows.Row]

    /// A file system that cannot be surveyed in time is judged by its leader's last survey.
    func findings(for filesystems: [FilesystemReport]) async -> [Finding] {
        guard !filesystems.isEmpty, let node = rows.first(where: { !$0.groups.isEmpty })?.node else { return [] }
        let answers = await cluster.ask([node], within: .seconds(30)) { try await ContentChecks.run(filesystems, $0, within: .seconds(20)) }
        guard let outcomes = answers.first?.answer else { return [Finding(.doubtful, "content", "not checked: the node did not answer")] }
        let earlier = ClusterOutages.content(rows)
        var (surveyed, unchecked): ([ContentHealth], [(label: String, failure: FileFailure)]) = ([], [])
        for (filesystem, outcome) in outcomes {
            switch outcome {
            case .success(let health): surveyed.append(health)
            case .failure(let failure):
                if let health = earlier.first(where: { $0.filesystem == filesystem.id }) { surveyed.append(health) }
                unchecked.append(("'\(filesystem.label)'", failure))
            }
        }
        var out = surveyed.filter { $0.unreachableChunks > 0 }.map { Finding(.wrong, $0.subject, "has \($0.condition); \($0.advice)") }
        let single = surveyed.filter { $0.state == .singleCopy }
        if let first = single.first {
            let others = single.count > 1 ? "; likewise \(Self.list(single.dropFirst().map(\.subject)))" : ""
            out.append(Finding(.doubtful, "content", "\(first.subject) has \(first.condition)\(others); \(first.advice)"))
        }
        if let failure = unchecked.first?.failure {
            let reason = "\(failure.cause); run `atoll check content`"
            out.append(Finding(.doubtful, "content", "not checked for \(Self.list(unchecked.map(\.label))): \(reason)"))
        }
        let scope = "every chunk of the \(surveyed.count == 1 ? "1 file system" : "\(surveyed.count) file systems") checked"
        return out.isEmpty ? [Finding(.good, "content", "\(scope) is on two or more reachable nodes")] : out
    }

    private static func list(_ names: [String]) -> String {
        names.prefix(5).joined(separator: ", ") + (names.count > 5 ? " and \(names.count - 5) more" : "")
    }
}
