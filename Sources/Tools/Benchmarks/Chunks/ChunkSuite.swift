import APISchema
import Console
import Experiments

/// `atoll bench chunks`: runs `ChunkBench` on random bytes and on a second input.
package enum ChunkSuite {
    private struct Results: BenchResults {
        let disk: BenchDisk
        let rounds: Int
        let inputs: [ChunkFigures]
        let otherCores: Double

        func show() {
            BenchHeader.show("; \(disk.name). \(BenchHeader.legend(rounds: rounds)); MB is 1,000,000 bytes.", disk: disk)
            for input in inputs { input.show() }
        }

        func write(to writer: inout JSONWriter) {
            writer.object {
                BenchHeader.write(to: &$0, disk: disk)
                $0.field("cores_used_by_others", otherCores)
                $0.field("inputs", inputs)
            }
        }
    }

    /// `input` is the path of the second input; nil uses this program's machine code.
    package static func run(bytes: Int, input: String?, rounds: Int, scratch: String?, json: Bool) async throws {
        let sources: [@Sendable () throws -> BenchInput] = [
            { .random(bytes) }, { try input.map { try .file($0, bytes) } ?? .machineCode(bytes) },
        ]
        // Report a bad input before measuring anything.
        if let input { _ = try BenchInput.file(input, BenchInput.minimumBytes) }
        if Terminal.errorIsTerminal { Terminal.error("Measuring two inputs in \(rounds + 1) rounds…") }
        let figures = try await BenchDirectory.run("bench chunks", in: scratch, needs: UInt64(bytes) * 2 + 128 << 20) { directory, stop in
            let others = OtherWork()
            var inputs: [ChunkFigures] = []
            for source in sources {
                let figures = try await Interruptible.thread {
                    let input = try source()
                    return ChunkFigures(input, try ChunkBench(input: input, rounds: rounds, directory: directory.path, stop: stop).run())
                }
                inputs.append(figures)
            }
            return Results(disk: directory.disk, rounds: rounds, inputs: inputs, otherCores: others.cores())
        }
        // Print only after the directory is removed: a closed pipe ends the program at once.
        if !json { figures.show() }
        OtherWork.warn(figures.otherCores)
        if json { figures.show(asJSON: true) }
    }
}
