package import Comparison
import Console
import Foundation
import Primitives
import Reports
import Workloads

/// The settings and steps that live and simulated comparisons share.
package struct ComparisonJob: Sendable {
    let workloads: WorkloadSelection
    let output: ComparisonOutput
    /// The directory of input files.
    let input: String?
    let primary: String?
    /// The name or path of a region map.
    let map: String?
    /// Nil skips fault injection.
    let faults: FaultOptions?
    /// Whether workloads use the model of Linux's NFS client instead of mounts.
    package var usesModelledClient = false

    package init(
        workloads: WorkloadSelection, output: ComparisonOutput, input: String?, primary: String?, map: String?, faults: FaultOptions?
    ) {
        self.workloads = workloads
        self.output = output
        self.input = input
        self.primary = primary
        self.map = map
        self.faults = faults
    }

    /// Ctrl-C cancels the work, which then ends by itself; with the signal's name.
    static func interruptible<Value: Sendable>(
        _ note: String, stop: StopRequest? = nil, _ body: @escaping @Sendable () async throws -> Value
    ) async
        -> (result: Result<Value, any Error>, signal: String?)
    {
        let work = Task { try await body() }
        let stop = stop ?? StopRequest()
        let waiting = Task { () -> String? in
            let cause = await stop.wait()
            guard !Task.isCancelled else { return nil }
            if Terminal.errorIsTerminal { Terminal.progress("") }
            Terminal.error("stopping; \(note)")
            work.cancel()
            return cause
        }
        let result = await work.result
        waiting.cancel()
        return (result, await waiting.value)
    }

    static func unwrap<Value>(_ result: Result<Value, any Error>, _ signal: String? = nil) throws -> Value {
        do {
            return try result.get()
        } catch let error as ComparisonError {
            throw CommandFailure("compare", "", error.description)
        } catch let error as InputFinder.NoInput {
            throw CommandFailure.usage("compare", "", error.description)
        } catch let error as UnknownRegion {
            throw CommandFailure.usage("compare", "", error.description)
        } catch is CancellationError {
            throw CommandFailure(
                "compare", "", "interrupted before there were results", exitCode: signal.map { StopRequest.exitCode($0).code } ?? 1)
        }
    }

    static func describe(_ options: inout ComparisonOptions) {
        options.created = Date.now.formatted(.iso8601)
        options.command = ShellWords.line(["atoll"] + CommandLine.arguments.dropFirst())
        options.system = Machine.system
        options.machine = Machine.description
    }
}
