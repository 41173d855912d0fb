import ArgumentParser
import Console
import Diagnostics

/// `atoll doctor`: diagnoses problems on this machine and in its cluster, and suggests fixes.
struct Doctor: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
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
        let findings = try await Examination.findings(cluster)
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
