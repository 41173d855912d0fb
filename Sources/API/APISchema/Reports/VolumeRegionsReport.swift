package import FileAPI

/// `GET /v1/filesystems/{id}/regions`: where a volume is.
package struct VolumeRegionsReport: Sendable, JSONEncodable {
    package struct Region: Sendable, JSONEncodable {
        package let name: String
        /// `replicated`, `on_demand` or `leaving`.
        package let role: String
        /// Durable copies of each chunk, and the nodes that they or the cache are spread over.
        package let copies: Int
        package let nodes: Int
        /// In the read caches of the nodes that answered; nil if none did.
        package let cachedBytes: UInt64?

        package init(name: String, role: String, copies: Int, nodes: Int, cachedBytes: UInt64?) {
            (self.name, self.role, self.copies, self.nodes, self.cachedBytes) = (name, role, copies, nodes, cachedBytes)
        }

        package func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("region", name)
                $0.field("role", role)
                $0.field("copies", copies)
                $0.field("nodes", nodes)
                $0.field("cached_bytes", cachedBytes)
            }
        }
    }

    package let replicateTo: [String]
    package let onDemand: [String]
    package let home: String
    /// Content is still moving after a change of the regions.
    package let isChanging: Bool
    package let regions: [Region]

    package init(replicateTo: [String], onDemand: [String], home: String, isChanging: Bool, regions: [Region]) {
        (self.replicateTo, self.onDemand, self.home, self.isChanging, self.regions) = (replicateTo, onDemand, home, isChanging, regions)
    }

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("replicate_to", strings: replicateTo)
            $0.field("on_demand", strings: onDemand)
            $0.field("home", home)
            $0.field("changing", isChanging)
            $0.field("regions", regions)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        let regions = try json.rows("regions") { row throws(FileFailure) in
            Region(
                name: try row.string("region"), role: try row.string("role"), copies: Int(try row.small("copies")),
                nodes: Int(try row.small("nodes")), cachedBytes: try row.optionalUnsigned("cached_bytes"))
        }
        self.init(
            replicateTo: try json.strings("replicate_to"), onDemand: try json.strings("on_demand"), home: try json.string("home"),
            isChanging: try json.bool("changing"), regions: regions)
    }
}

/// One step of `POST /v1/filesystems/{id}/warm/{path}`.
package struct WarmReport: Sendable, JSONEncodable {
    package var version: UInt64 = 0
    package var files: UInt64 = 0
    package var bytes: UInt64 = 0
    /// Symbolic links that lead to nothing in the volume.
    package var brokenLinks: UInt64 = 0
    /// In an on-demand region: about how many compressed bytes its caches hold.
    package var cacheBytes: UInt64?
    package var nextCursor: String?

    package init() {}

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("version", version)
            $0.field("files", files)
            $0.field("bytes", bytes)
            $0.field("broken_links", brokenLinks)
            $0.field("cache_bytes", cacheBytes)
            $0.field("next_cursor", nextCursor)
        }
    }

    package init(json: JSON) throws(FileFailure) {
        (version, files, bytes) = (try json.unsigned("version"), try json.unsigned("files"), try json.unsigned("bytes"))
        brokenLinks = try json.optionalUnsigned("broken_links") ?? 0
        (cacheBytes, nextCursor) = (try json.optionalUnsigned("cache_bytes"), json["next_cursor"]?.text)
    }
}
