import APIClient
package import APISchema
import Console
import FileAPI
import FileService
import LocalCluster
package import Primitives

/// `volume regions` and `volume warm`.
extension FilesystemVerb {
    /// Shows the regions, after changing those that are given. With `waits` it returns once the content has moved.
    package func regions(_ name: String, replicateTo: [String]?, onDemand: [String]?, home: String?, force: Bool, waits: Bool, json: Bool)
        async throws
    {
        let report = try await run { connection in
            let (found, client) = (try await find(name, connection), connection.client)
            return try await FailureNames(found, operation).run {
                var report = try await client.regions(of: found.id)
                let earlier = report.regions.map(\.name)
                if replicateTo != nil || onDemand != nil { await warnOfLostContent(in: found, client) }
                if replicateTo != nil || onDemand != nil || home != nil {
                    report = try await client.setRegions(
                        of: found.id, replicateTo: replicateTo, onDemand: onDemand, home: home, force: force)
                }
                if waits, report.isChanging { Terminal.error("Waiting for the content to move. Ctrl-C stops waiting; the move continues.") }
                let wanted = report.regions.filter { $0.role != "leaving" }.map(\.name)
                var polls = 0
                while waits, report.isChanging {
                    polls += 1
                    if polls == 120 {
                        Terminal.error(
                            "Still moving. It cannot finish while a needed region is down or nearly full, or a version has lost content; "
                                + "see `atoll doctor`.")
                    }
                    try await Task.sleep(for: .milliseconds(500))
                    if let end = connection.end, .now >= end - .seconds(1) {
                        throw CommandFailure(
                            operation, "'\(found.label)'", "its content is still moving", hint: "the move continues; see `atoll doctor`")
                    }
                    report = try await client.regions(of: found.id)
                }
                if waits, replicateTo != nil, !wanted.allSatisfy(report.regions.map(\.name).contains) {
                    throw CommandFailure(
                        operation, "'\(found.label)'", "its regions were changed again meanwhile", hint: "see `atoll volume regions`")
                }
                let excluded = earlier.filter { name in !report.regions.contains { $0.name == name && $0.role != "leaving" } }
                // The move has read the remaining copies, and may have found losses that no earlier survey knew.
                if waits, !excluded.isEmpty,
                    let health = try? await client.content(of: found.id, since: .now, until: .now + .seconds(10)), health.state == .lost
                {
                    Terminal.error("warning: the volume has \(health.condition). An excluded region deletes any copy that returns there.")
                }
                let removed = excluded.isEmpty ? [] : try await client.nodes().filter { $0.state == "removed" }.map(\.id)
                for region in excluded {
                    let absent = try await client.members().filter { $0.region.name == region && $0.status != "alive" }
                    guard absent.contains(where: { !removed.contains($0.id) }) else { continue }
                    Terminal.error(
                        "warning: \(Terminal.escaped(region)) has unreachable nodes. They keep the volume, and may serve it, "
                            + "until they reconnect.")
                }
                return report
            }
        }
        guard !json else { return Show.json { report.write(to: &$0) } }
        var table = Table("Region", "Role", ">Copies", ">Nodes", ">Cached")
        for region in report.regions {
            let role = region.role.replacing("_", with: " ") + (region.name == report.home ? ", home" : "")
            table.add(region.name, role, "\(region.copies)", "\(region.nodes)", region.cachedBytes.map { Show.bytes($0) } ?? "-")
        }
        table.show()
        if report.isChanging { Terminal.error("Content is still moving; `atoll volume regions \(name) --wait` waits for it.") }
    }

    private func warnOfLostContent(in volume: FilesystemReport, _ client: APIClient) async {
        guard (try? await client.nodes())?.contains(where: { $0.state == "removed" }) == true,
            (try? await client.content(of: volume.id, since: .now - .seconds(3_600), until: .now + .seconds(3)))?.state == .lost
        else { return }
        Terminal.error(
            "warning: the volume has lost content. If a removed node's bucket holds it, keep that region replicated, "
                + "and give a node there that bucket.")
    }

    package func warm(_ name: String, _ text: String, version: VersionReference?, json: Bool) async throws {
        let path = try path(text)
        let total = try await run { connection in
            let found = try await find(name, connection)
            let version = try await connection.client.resolve(optional: version, in: found.id)
            let size: UInt64? = try await session(found, connection, readOnly: true, version: version.map { .number($0) }) { files in
                guard path.isRoot, case .statistics(let statistics) = try await files.perform(.statistics).value else { return nil }
                return statistics.bytes
            }
            let progress = ProgressLine("warm \(name)", total: size)
            defer { progress.end() }
            var total = WarmReport()
            repeat {
                let cursor = total.nextCursor
                var step = try await FailureNames(found, operation).run {
                    try await connection.client.warm(found.id, path, version: version, cursor: cursor)
                }
                progress.add(Int(step.bytes))
                (step.files, step.bytes) = (step.files + total.files, step.bytes + total.bytes)
                step.brokenLinks += total.brokenLinks
                total = step
            } while total.nextCursor != nil
            return total
        }
        try Self.show(total, of: text, json: json)
    }

    package static func show(_ warmed: WarmReport, of path: String, json: Bool) throws {
        let links = warmed.brokenLinks == 1 ? "1 link leads" : "\(warmed.brokenLinks) links lead"
        guard warmed.files > 0 || warmed.brokenLinks == 0 else {
            throw CommandFailure(
                "volume warm", path, "nothing was warmed: \(links) to nothing in the volume", hint: "give links relative targets")
        }
        if warmed.brokenLinks > 0 { Terminal.error("warning: \(links) to nothing in the volume") }
        if warmed.files == 0 { Terminal.error("warning: nothing was warmed, because \(Terminal.escaped(path)) has no files") }
        // The nodes' shares are not equal, so one fills before the total is reached.
        if let capacity = warmed.cacheBytes, warmed.bytes > capacity - capacity / 8 {
            Terminal.error(
                "warning: the cache holds about \(Show.bytes(capacity)), so some of this may have been evicted; enlarge it, or warm less")
        }
        guard !json else { return Show.json { warmed.write(to: &$0) } }
        Terminal.line("Warmed \(warmed.files) \(warmed.files == 1 ? "file" : "files") of v\(warmed.version), \(Show.bytes(warmed.bytes)).")
    }
}
