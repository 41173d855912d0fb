import Foundation
import Testing

extension Processes {
    @Suite struct BuiltinTests {
        private func run(_ line: String) -> CommandResult {
            LocalCluster.run(line.split(separator: " ").map(String.init), environment: [:], in: FileManager.default.temporaryDirectory)
        }

        @Test func filesAreListedAndPrinted() throws {
            #expect(run("builtin list map").output.contains("map\ttoy\tThree regions with round numbers\n"))
            let listing = try JSONDecoder().decode([String: [[String: String]]].self, from: Data(run("builtin list --json").output.utf8))
            let rows = try #require(listing["builtins"])
            #expect(Set(rows.compactMap { $0["kind"] }) == ["map", "scenario", "workload"])
            #expect(rows.contains(["kind": "workload", "name": "dataset", "title": "Large files read everywhere"]))

            let source = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent("../../simulations")
            let text = try String(contentsOf: source.appendingPathComponent("workloads/dataset.yaml"), encoding: .utf8)
            #expect(run("builtin show workload dataset").output == text)
            for (line, hint) in [("show workload datset", "did you mean dataset?"), ("list scenaro", "did you mean scenario?")] {
                let refused = run("builtin \(line)")
                #expect(refused.status == 2 && refused.output.isEmpty && refused.errors.contains(hint), "\(refused)")
            }
        }
    }
}
