internal import APIClient
internal import APISchema
package import Catalog
package import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Placement
package import Primitives

/// The regions of a volume.
extension APIRoutes {
    var regionRoutes: [APIRoute] {
        [
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/regions", name: "getVolumeRegions",
                about: "The regions that store or cache a volume.", givesSchema: "VolumeRegions"
            ) { .json(await regions(of: try await volumeRecord($0, manage: false), $0)) },
            APIRoute(
                method: .patch, path: "/v1/filesystems/{id}/regions", name: "setVolumeRegions",
                about: "Changes the regions of a volume; content moves in the background. Requires the right to delete the volume.",
                takes: .json, takesSchema: "VolumeRegions", givesSchema: "VolumeRegions"
            ) { try await setRegions($0) },
            APIRoute(
                method: .get, path: "/v1/filesystems/{id}/cache", name: "getVolumeCache",
                about: "The bytes of a volume in this node's read cache.", givesSchema: "VolumeCache"
            ) { request in
                let cache = service.readCache(of: try await volumeRecord(request, manage: false).group)
                return .json { writer in
                    writer.object {
                        $0.field("bytes", cache.bytes)
                        $0.field("capacity", cache.capacity)
                    }
                }
            },
        ]
    }

    private func regions(of record: FilesystemRecord, _ request: APIRequest) async -> VolumeRegionsReport {
        let (scope, table) = (record.policy.scope, await service.catalog().regionTable)
        let placement = ChunkPlacement(plan: record.plan, policy: record.policy, table: table)
        let members = await service.status().liveMembers(among: table.nodes.filter { scope.onDemand.contains($0.region) }.map(\.id))
        let peers = Peers(connections: forwarder.client, for: request)
        let cached = await withTaskGroup(of: (RegionID, UInt64?).self) { group in
            for member in members {
                group.addTask { (member.region, await peers.call(member, within: .seconds(2)) { try await $0.cachedBytes(of: record.id) }) }
            }
            var sums: [RegionID: UInt64] = [:]
            for await case (let region, let bytes?) in group { sums[region, default: 0] &+= bytes }
            return sums
        }
        let rows = table.regions.filter(scope.mayHold).map { region in
            VolumeRegionsReport.Region(
                name: region.name, role: scope.stores(region) ? "replicated" : scope.admits(region) ? "on_demand" : "leaving",
                copies: placement.copies(in: region),
                nodes: table.nodes(in: region).count { $0.acceptsData && (table.spreadsContent || record.plan.contains($0.id)) },
                cachedBytes: cached[region])
        }
        return VolumeRegionsReport(
            replicateTo: scope.stored.map(\.name), onDemand: scope.onDemand.map(\.name), home: record.region.name,
            isChanging: scope.isChanging, regions: rows)
    }

    private func setRegions(_ request: APIRequest) async throws -> Response {
        let json = try await request.json(knownFields: ["replicate_to", "on_demand", "home", "force"])
        let isForced = try json.bool("force")
        let end = ContinuousClock.now + min(request.within, .seconds(10))
        while true {
            let (catalog, status) = (await service.freshCatalog(), await service.status())
            var table = PlanFilesystem.table(catalog, status)
            // Gossip does not know a node that has been down since the others started.
            for node in catalog.nodes.values where !status.members.contains(where: { $0.id == node.id }) { table.setAlive(node.id, false) }
            let record = try await volumeRecord(request, manage: true)
            var policy = record.policy
            policy.scope = try RegionScope(json, changing: policy.scope, among: table.regions)
            let home = try policy.scope.home(named: json["home"] == nil ? nil : try json.string("home"), near: record.region, table)
            guard policy.scope != record.policy.scope.target || home != record.region else {
                return .json(await regions(of: record, request))
            }
            let planner = ReplicaPlanner(
                group: record.group, purpose: .volume, policy: policy, table: table, keeping: record.plan, writers: record.writers)
            do {
                let plan = try planner.plan(home: home)
                if !isForced { try await requireSpace(for: record, in: ChunkPlacement(plan: plan, policy: policy, table: table), request) }
                _ = try await change(.setRegions(record.group, policy.scope, plan, expectedRevision: record.planRevision), request)
                return .json(await regions(of: try await volumeRecord(request, manage: true), request))
            } catch let error as PlanError {
                throw FileFailure(.unavailable, operation: "volume regions", object: "'\(record.label)'", cause: error.description)
            } catch let failure as FileFailure where failure.code == .conflict && .now < end {
                // The plan has changed meanwhile, or the volume is new.
                try await Task.sleep(for: .milliseconds(200))
            }
        }
    }

    /// Refuses to replicate a volume to a region that is too small for it. If no replica reports the size, the nodes' own limit remains.
    private func requireSpace(for record: FilesystemRecord, in placement: ChunkPlacement, _ request: APIRequest) async throws {
        let added = placement.regions.filter { !record.policy.scope.stores($0) }
        guard !added.isEmpty else { return }
        let status = await service.status()
        var space = await service.space(of: record.id)
        let peers = Peers(connections: forwarder.client, for: request)
        for member in status.liveMembers(among: record.plan.replicas.map(\.node)).prefix(2) where space == nil {
            space = await peers.call(member, within: .seconds(10)) { try await $0.space(of: record.id, within: .seconds(10)) }
        }
        guard let needed = space.map({ $0.deduplicatedBytes + $0.historyBytes }) else { return }
        for region in added {
            let room = placement.room(in: region) { node in
                guard let member = status.members.first(where: { $0.id == node }), let capacity = member.diskBytes else { return nil }
                return member.freeBytes.map { ChunkPlacement.spaceForMoves(capacity: capacity, free: $0) }
            }
            guard let room, room < needed else { continue }
            throw FileFailure(
                .noSpace, operation: "volume regions", object: "'\(record.label)'",
                cause: "it has \((needed + (1 << 20) - 1) >> 20) MiB before compression, and \(region) has space for \(room >> 20) MiB",
                hint: "add a node there, or prune the volume; with `atoll volume regions --force`, the move pauses when space runs out")
        }
    }
}

extension RegionScope {
    /// From the fields `replicate_to` and `on_demand`. A missing field keeps its value, less the regions that the other one names.
    init(_ json: JSON, changing old: RegionScope, among known: [RegionID]) throws(FileFailure) {
        func regions(_ field: String) throws(FileFailure) -> [RegionID]? {
            guard json[field] != nil else { return nil }
            let named = try json.strings(field).map { RegionID($0) }
            guard named.count <= Self.regionLimit else { throw JSON.invalid(field, "must name at most \(Self.regionLimit) regions") }
            if let unknown = named.first(where: { !known.contains($0) }) {
                throw FileFailure(
                    .notFound, operation: "choose", object: "regions", cause: "unknown region '\(CatalogName.shown(unknown.name))'",
                    hint: "the cluster has \(known.prefix(16).map(\.name).joined(separator: ", "))", reason: .unknownRegion)
            }
            return named
        }
        let (stored, onDemand) = (try regions("replicate_to"), try regions("on_demand"))
        self.init(
            stored: stored ?? old.stored.filter { onDemand?.contains($0) != true },
            onDemand: onDemand ?? old.onDemand.filter { stored?.contains($0) != true })
        if let both = self.stored.first(where: self.onDemand.contains) {
            throw JSON.invalid("on_demand", "\(both) cannot also be replicated")
        }
        // An empty list would lift the restriction.
        guard known.contains(where: stores), stored != nil || self.stored.isEmpty == old.stored.isEmpty else {
            throw JSON.invalid("on_demand", "leaves no region that stores the volume")
        }
    }

    /// The region that a request names, or else the storing region that is nearest to `near`.
    func home(named: String?, near: RegionID, _ table: RegionTable) throws(FileFailure) -> RegionID {
        guard let named else { return table.nearestFirst(from: near).first(where: stores) ?? near }
        guard stores(RegionID(named)) else { throw JSON.invalid("home", "must be one of the regions that store the volume") }
        return RegionID(named)
    }
}

extension FilesystemRecord {
    /// Refuses a request that has reached a node of `region`, if the volume does not admit it.
    package func requireAdmission(of region: RegionID, _ operation: String) throws(FileFailure) {
        guard !policy.scope.admits(region) else { return }
        throw .outsideRegions(operation, volume: label, allowed: policy.scope.names, from: region)
    }
}
