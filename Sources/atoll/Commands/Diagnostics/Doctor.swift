import APISchema
import ArgumentParser

/// `atoll doctor`: diagnoses problems on this machine and in its cluster, and suggests fixes.
struct Doctor: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Diagnose problems on this machine and in its cluster.",
        discussion: """
            Writes, syncs and removes one small file, and changes nothing else. Exits with 1 if a check fails.

            Examples:
              atoll doctor
              atoll doctor --json
            """)
    @OptionGroup var cluster: EndpointOptions
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let directory = ClusterDirectory(cluster.dataDirectory)
        let isRemote = try RemoteEndpoint.named(by: cluster, "doctor") != nil
        let nodes = isRemote ? [] : MachineExamination.nodes(of: directory)
        var findings = await MachineExamination(directory: directory.path, nodes: nodes).findings()
        if isRemote || LocalFiles.exists(directory.clusterFile) {
            do {
                findings += await ClusterExamination(cluster: try await ClusterNodes.find(cluster, "doctor")).findings()
            } catch let failure as CommandFailure where isRemote {
                findings.append(Finding(.wrong, "cluster", "\(failure.object): \(failure.cause); \(failure.hint)"))
            }
        } else {
            findings.append(Finding(.note, "cluster", "no cluster at \(directory.path); start one with `atoll up`"))
        }
        if output.json { Show.json("findings", findings) } else { Self.show(findings) }
        let wrong = findings.count { $0.grade == .wrong }
        guard wrong == 0 else { throw CommandFailure("doctor", "", "\(wrong) of \(findings.count) checks failed", hint: "see above") }
    }

    private static func show(_ findings: [Finding]) {
        var table = Table("Result", "Check", "Details")
        for finding in findings { table.add(finding.grade.label, finding.what, finding.text) }
        table.show()
    }
}
