internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// The routes that inject and clear faults in a whole local cluster.
struct FaultRoutes: Sendable {
    let service: any NodeService
    let injector: (any FaultInjector)?
    private let changes = RequestLoad(limit: 1)

    init(service: any NodeService, injector: (any FaultInjector)?) {
        self.service = service
        self.injector = injector
    }

    var all: [APIRoute] {
        [
            APIRoute(
                method: .post, path: "/v1/faults", name: "injectFault",
                about: "Isolates or kills a region, or cuts or slows the link between two. Local clusters only.", access: .admin,
                takes: .json, gives: .none, takesSchema: "Fault", status: 204
            ) { request in
                let fault = try await fault(in: request)
                return try await change { try await $0.inject(fault) }
            },
            APIRoute(
                method: .delete, path: "/v1/faults", name: "healFaults",
                about: "Clears link faults, resumes paused nodes and restarts stopped nodes. Local clusters only.", access: .admin,
                gives: .none, status: 204
            ) { _ in try await change { try await $0.heal() } },
        ]
    }

    private func change(_ body: (any FaultInjector) async throws -> Void) async throws -> Response {
        guard let injector else {
            throw FileFailure(
                .notPermitted, operation: "change", object: "faults", cause: "this node is not part of a local cluster that allows faults",
                hint: "start one with `atoll up`")
        }
        let isAlone = changes.begin()
        defer { changes.end() }
        guard isAlone else {
            throw FileFailure(.busy, operation: "change", object: "faults", cause: "another change is in progress", hint: "try again")
        }
        try await body(injector)
        return Response(status: .noContent)
    }

    private func fault(in request: APIRequest) async throws -> RegionFault {
        let json = try await request.json(knownFields: ["kind", "regions", "rtt_ms"])
        guard let kind = RegionFault.Kind(rawValue: try json.string("kind")) else {
            throw JSON.invalid("kind", "must be isolate, partition, slow or kill")
        }
        let regions = try json.strings("regions")
        guard regions.count == kind.regionCount, Set(regions).count == regions.count else {
            throw JSON.invalid("regions", "must name \(kind.regionCount == 1 ? "one region" : "two different regions")")
        }
        let added = kind == .slow ? try json.real("rtt_ms") : 0
        guard kind != .slow || (1...10_000).contains(added) else { throw JSON.invalid("rtt_ms", "must be 1 to 10,000") }
        let own = await service.status().region.name
        guard kind != .kill || regions != [own] else {
            throw FileFailure(
                .invalid, operation: "kill", object: own, cause: "this node is in that region", hint: "use a node of another region")
        }
        return RegionFault(kind: kind, regions: regions, roundTripMilliseconds: added)
    }
}
