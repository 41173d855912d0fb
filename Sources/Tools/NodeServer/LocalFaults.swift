import Console
import FileAPI
import Foundation
import LocalCluster
import NodeAPI

/// Injects faults into a local cluster from one of its nodes, as `atoll fault` does.
struct LocalFaults: FaultInjector {
    let directory: ClusterDirectory

    func active() -> [RegionFault] {
        let links = ((try? LinkFaults.read(directory)) ?? []).compactMap { fault in
            RegionFault.Kind(rawValue: fault.kind).map {
                RegionFault(kind: $0, regions: fault.places, roundTripMilliseconds: fault.roundTripMilliseconds)
            }
        }
        return links + ((try? RegionOutage.stoppedRegions(directory)) ?? []).map { RegionFault(kind: .kill, regions: [$0]) }
    }

    func inject(_ fault: RegionFault) async throws(FileFailure) {
        do {
            if fault.kind == .kill { return try await RegionOutage.kill(fault.regions[0], directory, "inject fault") }
            let link = LinkFaults.Fault(
                kind: fault.kind.rawValue, places: fault.regions, roundTripMilliseconds: fault.roundTripMilliseconds)
            try await LinkFaults.add(link, directory, "inject fault")
        } catch {
            throw Self.failure(error)
        }
    }

    func heal() async throws(FileFailure) {
        do {
            try await LinkFaults.heal(directory, "heal")
            try await RegionOutage.restartStopped(directory, "heal")
        } catch {
            throw Self.failure(error)
        }
    }

    private static func failure(_ error: any Error) -> FileFailure {
        guard let failure = error as? CommandFailure else {
            return FileFailure(.ioError, operation: "change", object: "faults", cause: "\(error)")
        }
        return FileFailure(
            failure.exitCode == 2 ? .invalid : .ioError, operation: failure.operation, object: failure.object, cause: failure.cause,
            hint: failure.hint)
    }
}
