import Comparison
import Console
import FileTrace
import Foundation
import Reports
import Workloads

/// `atoll migrate check`: reads recordings one at a time, and prints what would behave differently on a volume.
package struct MigrationCheckJob: Sendable {
    /// Files, or directories that hold only recordings.
    let paths: [String]
    let printsJSON: Bool

    private static let operation = "migrate check"
    /// About 2 GiB of memory.
    private static let sizeMax = 1 << 27

    package init(paths: [String], printsJSON: Bool) {
        self.paths = paths
        self.printsJSON = printsJSON
    }

    /// Exits with 1 if there are findings, and with 2 if the recordings are unusable or cannot show that there are none.
    package func run() throws {
        let report = MigrationReport(try check().results)
        if printsJSON { Terminal.write(try report.json()) } else { Terminal.line(report.text) }
        switch report.result {
        case .clean: return
        case .findings: throw Exit(1)
        case .inconclusive: throw Exit(2)
        }
    }

    private func check() throws -> MigrationCheck {
        var check = MigrationCheck()
        var mounts: [String: String] = [:]
        for file in try files() {
            let trace = try read(file)
            // A copy would count as another host that does the same.
            if let mount = trace.mount, let client = trace.clients.first,
                let other = mounts.updateValue(file, forKey: "\(mount.id) \(client.name) \(mount.mounted)")
            {
                throw CommandFailure.usage(Self.operation, file, "it records the same mount as \(other)", hint: "remove one of them")
            }
            check.add(trace, named: file)
            guard check.size <= Self.sizeMax else {
                throw CommandFailure.usage(Self.operation, file, "the recordings have too many paths", hint: "record a smaller run")
            }
        }
        return check
    }

    private func read(_ file: String) throws -> Trace {
        do throws(SettingsError) { return try WorkloadTraceFile.readRecording(file) } catch {
            throw CommandFailure.usage(Self.operation, "", error.description)
        }
    }

    /// Each file once, without the hidden files of directories.
    private func files() throws -> [String] {
        var seen: Set<String> = []
        return try paths.flatMap(recordings).filter { seen.insert(URL(fileURLWithPath: $0).resolvingSymlinksInPath().path).inserted }
    }

    private func recordings(at path: String) throws -> [String] {
        guard LocalFiles.exists(path + "/.") else { return [path] }
        let names: [String]
        do { names = try LocalFiles.names(path, Self.operation).filter { !$0.hasPrefix(".") } } catch let failure as CommandFailure {
            throw CommandFailure.usage(Self.operation, failure.object, failure.cause)
        }
        guard !names.isEmpty else {
            throw CommandFailure.usage(
                Self.operation, path, "the directory has no recordings", hint: "record the job with `atoll run --record FILE`")
        }
        return names.sorted().map { path.hasSuffix("/") ? path + $0 : path + "/" + $0 }
    }
}
