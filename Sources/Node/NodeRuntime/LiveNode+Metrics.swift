import Catalog
import NodeAPI
import NodeCore
import Primitives
import ReplicaStorage
import Storage
import Synchronization
import Transport

// What `/metrics` shows (docs/reference/metrics.md): counters of the core, the store, the log and
// the links, as they stand.

extension LiveNode {
    /// The statistics of the log and the chunk store. Reading them takes locks that a hung disk can hold.
    struct StorageSample: Sendable {
        let log: LogStatistics
        /// Nil if the chunk index could not be read.
        let chunks: ChunkStatistics?
        /// Nil if the disk could not be measured.
        let disk: DiskSpace?
        let bucket: [NodeStatus.Metric]
    }

    func metrics(_ view: NodeView) async -> [NodeStatus.Metric] {
        let sample = await storageSampler.sample()
        let halted = view.groups.count { $0.halt != nil }
        let stale: Int = sample.isStale ? 1 : 0
        var out = core(view.counters)
        out.append(gauge("groups_halted", "Replicas that differ from their groups, or cannot decode a log entry.", halted))
        out.append(gauge("feature_level", "The cluster's feature level.", view.featureLevel.rawValue))
        out.append(gauge("storage_metrics_stale", "1 if the log and chunk metrics are old because the disk does not respond.", stale))
        let (files, fileLimit) = await loop.read { ($0.fileCount, $0.settings.fileLimit) }
        out.append(gauge("files", "Files and directories in this node's replicas and sessions.", files))
        out.append(gauge("files_limit", "The value of atoll_files at which the node refuses to create more; 0 for no limit.", fileLimit))
        if let spare = memory.spareBytes { out.append(gauge("memory_spare_bytes", "This node's share of the free memory.", spare)) }
        let pages = snapshots.snapshots.usage
        out.append(gauge("page_segment_bytes", "Bytes of the metadata pages on the disk.", pages.bytes))
        out.append(gauge("page_live_bytes", "Bytes of the metadata pages that a snapshot refers to.", pages.liveBytes))
        out.append(gauge("page_cache_bytes", "Bytes of the stored leaves that are in memory.", pages.cachedBytes))
        out.append(counter("page_reads_total", "Leaves read from the disk.", snapshots.snapshots.leafReads))
        out.append(gauge("pages_damaged", "Missing or corrupt pages that no other node has supplied yet.", pages.damagedPages))
        if let value = sample.value { out += storage(value) + value.bucket }
        out += process() + tcp()
        out += await loop.read { $0.health }.metrics
        out += latencies.metrics + heldChunks.metrics
        out += links()
        for source in life.withLock({ $0.moreMetrics }) { out += source() }
        return out
    }

    private func counter(_ name: String, _ help: String, _ value: some BinaryInteger, _ labels: [(String, String)] = [])
        -> NodeStatus.Metric
    {
        NodeStatus.Metric(name: "atoll_\(name)", help: help, kind: .counter, labels: labels, value: Double(value))
    }

    private func gauge(_ name: String, _ help: String, _ value: some BinaryInteger, _ labels: [(String, String)] = []) -> NodeStatus.Metric
    {
        NodeStatus.Metric(name: "atoll_\(name)", help: help, kind: .gauge, labels: labels, value: Double(value))
    }

    private func process() -> [NodeStatus.Metric] {
        let identity = [
            ("cluster_name", config.cluster.name), ("node_id", "\(config.node.id)"), ("node_name", config.node.name),
            ("region", config.node.region),
        ]
        let isFull: Int = isDiskFull ? 1 : 0
        return [
            gauge("build_info", "Always 1; the labels identify the program.", 1, [("version", Release.number)]),
            gauge("node_info", "Always 1; the labels identify the node.", 1, identity),
            gauge("uptime_seconds", "Time since the node started.", uptime.components.seconds),
            gauge("disk_full", "1 while the write-ahead log waits for free space.", isFull),
        ]
    }

    /// Empty if peers reach this node over loopback, where a round trip costs nothing.
    private func tcp() -> [NodeStatus.Metric] {
        guard !NodeConfig.isLoopback(config.advertisedHost(for: config.listen.peerHost)), let restarts = TCPSettings.restartsSlowStart
        else { return [] }
        let value: Int = restarts ? 1 : 0
        return [gauge("tcp_restarts_slow_start", "1 if the kernel restarts TCP slow start on a connection that was idle.", value)]
    }

    private func core(_ counters: Counters) -> [NodeStatus.Metric] {
        let buffers = data.buffers.load
        return [
            counter("events_total", "Events handled by the node's core.", counters.events),
            counter("operations_total", "File operations started.", counters.operations),
            counter("operation_failures_total", "File operations that failed.", counters.operationFailures),
            counter("compounds_served_total", "Compounds executed for network file systems.", counters.compoundsServed),
            counter("proposals_total", "Proposals submitted to Raft by this node as leader.", counters.proposals),
            counter("entries_applied_total", "Log entries applied.", counters.entriesApplied),
            counter("wide_area_round_trips_total", "Cross-region round trips made by file operations.", counters.wideAreaRoundTrips),
            counter("wide_area_bytes_total", "Bytes that crossed regions for file operations.", counters.wideAreaBytes),
            counter("call_retries_total", "Requests to leaders that were retried.", counters.callRetries),
            counter("leader_queries_total", "Leader lookups sent to voters after a leader did not respond.", counters.leaderQueries),
            counter("chunks_fetched_from_afar_total", "Chunks fetched from another region for a read.", counters.chunksFetchedFromAfar),
            counter("snapshots_saved_total", "Snapshots of state machines saved.", counters.snapshotsSaved),
            counter("adoptions_failed_total", "Chunks that could not be copied to their home region.", counters.adoptionsFailed),
            counter("background_commits_total", "Background commits of changes staged by sessions.", counters.backgroundCommits),
            counter(
                "background_commits_failed_total", "Background commits that failed; their changes stay staged.",
                counters.backgroundCommitsFailed),
            counter("chunk_rounds_total", "Maintenance rounds over all chunk references.", counters.chunkRounds),
            counter("chunks_missing_total", "Chunks found missing during maintenance.", counters.chunksMissing),
            counter("chunks_repaired_total", "Missing chunks that were repaired.", counters.chunksRepaired),
            counter("chunk_sweeps_total", "Garbage collection sweeps for unreferenced chunks.", counters.sweeps),
            counter("chunk_sweeps_held_back_total", "Sweeps skipped: not all references are known here.", counters.sweepsHeldBack),
            counter("chunks_swept_total", "Unreferenced chunks deleted.", counters.chunksSwept),
            counter("chunk_bytes_swept_total", "Stored bytes of the unreferenced chunks deleted.", counters.bytesSwept),
            gauge("buffers", "Buffers held for requests in flight.", buffers.count),
            gauge("buffer_bytes", "Bytes buffered for requests in flight.", buffers.bytes),
        ]
    }

    private func storage(_ sample: StorageSample) -> [NodeStatus.Metric] {
        let log = sample.log
        var out = [
            counter("log_syncs_total", "fdatasync calls of the write-ahead log.", log.syncs),
            counter("log_bytes_total", "Bytes appended to the write-ahead log.", log.appendedBytes),
            counter("log_sync_nanoseconds_total", "Time spent in fdatasync of the write-ahead log.", log.syncNanoseconds),
            gauge("log_segments", "Segments of the write-ahead log.", log.segments),
        ]
        if let disk = sample.disk {
            out.append(gauge("disk_size_bytes", "Size of the file system that holds the chunk store.", disk.capacity))
            out.append(gauge("disk_free_bytes", "Free space that file content may use; excludes the reserve.", disk.free))
        }
        guard let chunks = sample.chunks else { return out }
        out += [
            gauge("chunks", "Chunks stored here.", chunks.chunks),
            gauge("chunk_raw_bytes", "Bytes of stored chunks before compression.", chunks.rawBytes),
            gauge("chunk_stored_bytes", "Bytes of stored chunks after compression.", chunks.storedBytes),
            gauge("chunk_pack_bytes", "Bytes of all packs, dead ones included.", chunks.packBytes),
            counter("chunk_pack_bytes_freed_total", "Bytes of packs freed on disk.", chunks.freedBytes),
            counter("chunk_cache_hits_total", "Reads of chunks from memory.", chunks.cacheHits),
            counter("chunk_cache_misses_total", "Reads of chunks from disk.", chunks.cacheMisses),
            counter("chunk_duplicates_total", "Chunks that were stored already.", chunks.duplicateHits),
            gauge("chunks_quarantined", "Chunks quarantined because they are corrupt.", chunks.quarantined),
        ]
        return out
    }

    private func links() -> [NodeStatus.Metric] {
        var out: [NodeStatus.Metric] = []
        for peer in network.statistics {
            for (lane, counters) in [("control", peer.control), ("bulk", peer.bulk)] {
                let labels = [("peer", "\(peer.peer.rawValue)"), ("region", peer.region?.name ?? ""), ("lane", lane)]
                out.append(counter("link_bytes_out_total", "Bytes sent to a peer.", counters.bytesOut, labels))
                out.append(counter("link_bytes_in_total", "Bytes received from a peer.", counters.bytesIn, labels))
                out.append(counter("link_messages_out_total", "Messages sent to a peer.", counters.messagesOut, labels))
                out.append(counter("link_refused_total", "Messages refused because a queue was full.", counters.refusedFull, labels))
            }
        }
        return out
    }
}
