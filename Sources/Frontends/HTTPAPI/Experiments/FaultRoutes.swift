internal import APISchema
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

/// The routes that inject and clear faults in a whole local cluster, and that change its map.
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
                try await change("faults") { try await $0.inject(fault) }
                return Response(status: .noContent)
            },
            APIRoute(
                method: .delete, path: "/v1/faults", name: "healFaults",
                about: "Clears link faults, resumes paused nodes and restarts stopped nodes. Local clusters only.", access: .admin,
                gives: .none, status: 204
            ) { _ in
                try await change("faults") { try await $0.heal() }
                return Response(status: .noContent)
            },
            APIRoute(
                method: .get, path: "/v1/map", name: "getMap",
                about: "The round-trip time that the region map gives each link. Local clusters only.", access: .admin, givesSchema: "Map"
            ) { _ in try map(changes: nil) },
            APIRoute(
                method: .post, path: "/v1/map", name: "changeMap",
                about: "Sets round-trip times or replaces the region map, without a restart. Local clusters only.", access: .admin,
                takes: .json, takesSchema: "MapChange", givesSchema: "Map"
            ) { request in
                let edit = try await edit(in: request)
                return try map(changes: await change("map") { try await $0.changeMap(edit) })
            },
        ]
    }

    private func requireInjector(_ operation: String, _ object: String) throws -> any FaultInjector {
        guard let injector else {
            throw FileFailure(
                .notPermitted, operation: operation, object: object, cause: "this node is not part of a local cluster that allows faults",
                hint: "start one with `atoll up`", reason: .needsLocalCluster)
        }
        return injector
    }

    private func change<Result>(_ object: String, _ body: (any FaultInjector) async throws -> Result) async throws -> Result {
        let injector = try requireInjector("change", object)
        let isAlone = changes.begin()
        defer { changes.end() }
        guard isAlone else {
            throw FileFailure(.busy, operation: "change", object: object, cause: "another change is in progress", hint: "try again")
        }
        return try await body(injector)
    }

    private func map(changes: [String]?) throws -> Response {
        let (name, links) = try requireInjector("read", "map").map()
        return .json { writer in
            writer.object { writer in
                writer.field("name", name)
                writer.key("links")
                writer.array { writer in
                    for link in links {
                        writer.object {
                            $0.field("regions", strings: link.regions)
                            $0.field("rtt_ms", link.roundTripMilliseconds)
                        }
                    }
                }
                if let changes { writer.field("changes", strings: changes) }
            }
        }
    }

    private func edit(in request: APIRequest) async throws -> MapEdit {
        let json = try await request.json(knownFields: ["links", "table"])
        guard (json["links"] == nil) != (json["table"] == nil) else { throw JSON.invalid("body", "must have either links or table") }
        if json["table"] != nil { return .table(try json.string("table")) }
        var pairs = Set<Set<String>>()
        let links = try json.array("links").map { link in
            try link.requireKnownFields(["regions", "rtt_ms"], in: "links")
            let (regions, roundTrip) = (try link.strings("regions"), try link.real("rtt_ms"))
            guard regions.count == 2, regions[0] != regions[1] else { throw JSON.invalid("regions", "must name two different regions") }
            guard pairs.insert(Set(regions)).inserted else { throw JSON.invalid("links", "must list each pair once") }
            guard (0.001...10_000).contains(roundTrip) else { throw JSON.invalid("rtt_ms", "must be 0.001 to 10,000") }
            return MapLink(regions: regions, roundTripMilliseconds: roundTrip)
        }
        guard !links.isEmpty else { throw JSON.invalid("links", "must not be empty") }
        return .links(links)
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
