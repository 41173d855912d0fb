import Comparison
import Console
import FileTrace
import Foundation
import Primitives
import SettingsFiles
import Workloads

/// The workloads of a comparison: built-in ones, files, and a recorded trace.
package struct WorkloadSelection: Sendable {
    /// Workload names, paths, or `all`.
    let names: [String]
    /// The path of a trace to replay.
    let trace: String?
    /// `REGION=REGION` pairs that map the trace's regions to the cluster's.
    let regionMoves: [String]
    /// A user's command or `--faults` replaces the default workloads, as a trace does.
    let skipsDefaults: Bool

    package init(names: [String], trace: String?, regionMoves: [String], skipsDefaults: Bool) {
        self.names = names
        self.trace = trace
        self.regionMoves = regionMoves
        self.skipsDefaults = skipsDefaults
    }

    /// True if only a command or faults run.
    package var isEmpty: Bool { skipsDefaults && names.isEmpty && trace == nil }

    /// The workloads and a map, or what is wrong with their names or files.
    func settings<Map>(_ map: () async throws -> Map) async throws -> ([Workload], Map) {
        do {
            let names = names.flatMap { $0 == "all" && !LocalFiles.exists($0) ? BuiltinFile.workloads.map(\.name) : [$0] }
            var workloads = names.isEmpty && (trace != nil || skipsDefaults) ? [] : try SettingsLibrary.workloads(names)
            if let trace { workloads.append(Workload(replaying: try WorkloadTraceFile.read(trace), from: trace)) }
            return (workloads, try await map())
        } catch let error as SettingsError {
            throw CommandFailure.usage("compare", "", error.description)
        } catch let error as UnknownSetting {
            throw CommandFailure.usage("compare", "", error.description)
        } catch let error as UnknownRegion {
            throw CommandFailure.usage("compare", "", error.description)
        }
    }

    /// The modelled NFS client has one read in flight, so its rate is steady at once, and the built-in sizes would take minutes.
    static func shortenedForModelledClient(_ workloads: [Workload]) throws -> [Workload] {
        let builtIn = try SettingsLibrary.workloads([])
        return workloads.map { original in
            guard builtIn.contains(original) else { return original }
            var workload = original
            workload.inputs.largeFileSize = min(workload.inputs.largeFileSize, 8 << 20)
            workload.inputs.checkpointSize = min(workload.inputs.checkpointSize, 4 << 20)
            // Random reads would warm much of so short a file, so they get their own.
            if workload.count(.readRandom, .cold) > 0 { workload.inputs.largeFiles *= 2 }
            for line in workload.mix.indices where workload.mix[line].operation == .readSequential {
                workload.mix[line].cold = min(workload.mix[line].cold, 8)
            }
            return workload
        }
    }

    /// Puts the clients of a trace into these regions, and says where they are. Clients of one region run in each region in turn, unless
    /// `--map-region` places them.
    func placed(_ workloads: [Workload], in regions: [String], home: String) throws -> [Workload] {
        for workload in workloads {
            do { try workload.checkRegions(among: regions) } catch { throw CommandFailure.usage("compare", "", error.description) }
        }
        let wished = try regionMoves.map { text in
            let halves = text.split(separator: "=", omittingEmptySubsequences: false).map { $0.trimmingCharacters(in: .whitespaces) }
            guard halves.count == 2, !halves.contains("") else {
                throw CommandFailure.usage(
                    "compare", "--map-region \(text)", "is not REGION=REGION", hint: "put the trace's region first, as in north=us-east-1")
            }
            return Trace.Move(from: halves[0], to: RegionID(halves[1]))
        }
        return try workloads.map { workload in
            guard let recorded = workload.trace, let trace else { return workload }
            if recorded.hasOneRegion, wished.isEmpty { return Workload(replaying: recorded, from: trace, everywhere: true) }
            let moves: [Trace.Move]
            do throws(Trace.MoveError) {
                moves = try recorded.moves(to: ([home] + regions.filter { $0 != home }).map { RegionID($0) }, wished: wished)
            } catch {
                let object = error.object.isEmpty ? "--trace \(trace)" : "--map-region \(error.object)"
                throw CommandFailure.usage("compare", object, error.description, hint: error.hint)
            }
            let elsewhere = moves.filter { $0.from != $0.to.name }
            if !elsewhere.isEmpty { Terminal.error("\(trace): regions \(elsewhere.map(\.description).joined(separator: ", "))") }
            return Workload(replaying: recorded, from: trace, moves: moves)
        }
    }

    /// The primary region of a running cluster without `--primary`: the trace's home, or the cluster's first region.
    func defaultPrimary(among regions: [String]) throws -> String {
        guard let trace else { return regions[0] }
        do throws(SettingsError) {
            return RegionChoice.primary(among: regions, home: RegionChoice.home(of: try WorkloadTraceFile.read(trace), moves: regionMoves))
        } catch {
            throw CommandFailure.usage("compare", "", error.description)
        }
    }
}
