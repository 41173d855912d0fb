import Console
import Foundation
import Reports

/// Writes the report of a comparison to its directory and to the terminal.
package struct ComparisonOutput: Sendable {
    let folder: String
    let printsJSON: Bool
    let verbose: Bool

    package init(folder: String, printsJSON: Bool, verbose: Bool) {
        self.folder = folder
        self.printsJSON = printsJSON
        self.verbose = verbose
    }

    var progress: CompareProgress { CompareProgress(verbose: verbose) }

    /// Throws after writing the report if an injected fault could not be cleared.
    func write(_ comparison: ComparisonReport) throws {
        progress.clear()
        let paths: [String]
        do {
            paths = try ReportFolder(path: folder).write(comparison)
        } catch let error as ReportFolder.WriteError {
            Terminal.line(TerminalReport(comparison).text())
            throw CommandFailure("compare", "", error.description)
        }
        if printsJSON {
            Terminal.write(try comparison.json())
        } else if verbose {
            Terminal.line(TerminalReport(comparison).text())
        } else {
            Terminal.line(TerminalReport(comparison).summary(reportPath: paths.first { $0.hasSuffix(".html") } ?? folder))
        }
        if printsJSON || verbose { Terminal.error("wrote \(paths.joined(separator: ", "))") }
        if let unmended = comparison.faults?.unmended {
            throw CommandFailure(
                "compare", "", unmended, hint: "run `atoll fault heal` and `atoll up` to restore the cluster")
        }
    }
}
