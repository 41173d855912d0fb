import APISchema
package import Catalog
package import FileAPI
package import FileService
import Foundation
import Logging
import Membership
package import NIOCore
package import NodeAPI
import NodeCore
package import Primitives
import Storage
import Synchronization
import Transport

extension LiveNode: NodeService {
    /// Few processors do little at once: there the time goes into one thread waking the other. With more, a thread of its own lets a front
    /// end work while the core does.
    package var eventLoop: (any EventLoop)? { ProcessInfo.processInfo.activeProcessorCount <= 4 ? loop.loop : nil }

    package var chunks: (any ChunkService)? { heldChunks }

    /// Beyond the core's own deadline a reply is not waited for.
    private static let longest: Duration = .seconds(3_600)

    private func deadline(_ within: Duration?, from start: Instant? = nil) -> Instant {
        (start ?? clock.now) + min(max(within ?? APILimits.timeout, .milliseconds(1)), Self.longest)
    }

    private func ask(_ make: (RequestID) -> Event) async -> Reply {
        await waiters.ask({ [loop] in loop.post($0) }, make)
    }

    package func openSession(_ filesystem: FilesystemID, options: SessionOptions, within: Duration?) async throws(FileFailure) -> SessionID
    {
        let end = deadline(within)
        let staleOpens = loop.staleOpens.load(ordering: .sequentiallyConsistent)
        switch await ask({ .openSession($0, filesystem, options, deadline: end) }) {
        case .session(let id):
            guard loop.staleOpens.load(ordering: .sequentiallyConsistent) != staleOpens else { return id }
            let mayBeStale = await loop.read { $0.mayBeStale(session: id) }
            if mayBeStale { StaleReads.note() }
            return id
        case .failed(let failure): throw failure
        case .outcome, .catalog: preconditionFailure("a session was opened with another reply")
        }
    }

    package func closeSession(_ session: SessionID, within: Duration?) async { loop.post(.closeSession(session)) }

    package func perform(_ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration?)
        async throws(FileFailure) -> FileReply
    {
        let start = clock.now
        defer { latencies[operation].record(clock.now - start) }
        // Other steps may undo those of a request whose client has left.
        if case .commit = operation, Task.isCancelled {
            throw FileFailure(.timedOut, operation: operation.name, object: operation.object, cause: "cancelled", hint: "commit again")
        }
        if operation.isChange { try await refuseOnFullDisk(operation.name, operation.object) { $0.needsOwnDisk(session) } }
        let end = deadline(within, from: start)
        let bytes = payload.map { Payload(buffer: data.buffers.insert($0), length: UInt32($0.readableBytes)) }
        switch await ask({ .operation($0, session, operation, payload: bytes, deadline: end) }) {
        case .outcome(let outcome, let buffer): return (outcome, buffer.flatMap { data.buffers.remove($0) })
        case .failed(let failure): throw await addingRemedy(to: explained(failure), session: session)
        case .session, .catalog: preconditionFailure("an operation was answered with another reply")
        }
    }

    @discardableResult
    package func submit(
        _ operation: FileOperation, session: SessionID, payload: ByteBuffer?, within: Duration,
        then: @escaping @Sendable (FileAnswer) -> Void
    ) -> @Sendable () -> Void {
        let start = clock.now
        if let (value, bytes) = loop.localAnswer(operation, in: session, now: start, data.answer) {
            latencies[operation].record(clock.now - start)
            then(.success((FileOutcome(value: value, cost: OperationCost()), bytes)))
            return {}
        }
        // Whether a change can do without the full disk is for the core to say first.
        guard !operation.isChange || !isDiskFull else {
            return performInTask(operation, session: session, payload: payload, within: within, then: then)
        }
        let bytes = payload.map { Payload(buffer: data.buffers.insert($0), length: UInt32($0.readableBytes)) }
        return post(operation, session, bytes, start, within, then)
    }

    package func submit(
        _ write: FileOperation, session: SessionID, bytes: ArraySlice<UInt8>, within: Duration,
        then: @escaping @Sendable (FileAnswer) -> Void
    ) {
        if isDiskFull {
            submit(write, session: session, payload: ByteBuffer(bytes: bytes), within: within, then: then)
        } else {
            _ = post(write, session, Payload(buffer: data.buffers.insert(bytes), length: UInt32(bytes.count)), clock.now, within, then)
        }
    }

    /// What is returned gives the operation up.
    private func post(
        _ operation: FileOperation, _ session: SessionID, _ bytes: Payload?, _ start: Instant, _ within: Duration,
        _ then: @escaping @Sendable (FileAnswer) -> Void
    ) -> @Sendable () -> Void {
        let end = deadline(within, from: start)
        let latency = latencies[operation]
        let id = waiters.ask({ loop.post($0) }, { .operation($0, session, operation, payload: bytes, deadline: end) }) { [self] reply in
            latency.record(clock.now - start)
            switch reply {
            case .outcome(let outcome, let buffer): then(.success((outcome, buffer.flatMap { data.buffers.remove($0) })))
            case .failed(let failure) where failure.code == .noSpace || failure.code == .quotaExceeded:
                Task { then(.failure(await self.addingRemedy(to: failure, session: session))) }
            case .failed(let failure): then(.failure(explained(failure)))
            case .session, .catalog: preconditionFailure("an operation was answered with another reply")
            }
        }
        return { [loop] in loop.post(.abandoned(id)) }
    }

    package func journal(of session: SessionID, after place: JournalPart.Place?) async -> JournalPart? {
        // The bytes are made here, off the node's loop.
        await loop.journalToWrite(of: session, after: place)?.part
    }

    package func change(_ command: CatalogCommand, within: Duration) async throws(FileFailure) -> CatalogResult {
        try await refuseOnFullDisk("change", "catalog") { $0.needsOwnDisk(.catalog) }
        let end = deadline(within)
        switch await ask({ .changeCatalog($0, command, deadline: end) }) {
        case .catalog(let result): return result
        case .failed(let failure): throw explained(failure)
        case .session, .outcome: preconditionFailure("a change of the catalog was answered with another reply")
        }
    }

    var isDiskFull: Bool { life.withLock { $0.isDiskFull }?() ?? false }

    /// What no majority could write down without this node's disk, which is full, would only wait, and might happen
    /// long after the caller has given up: it is refused before it begins.
    private func refuseOnFullDisk(
        _ operation: String, _ object: String, _ isNeeded: @escaping @Sendable (borrowing NodeState) -> Bool
    ) async throws(FileFailure) {
        guard isDiskFull, await loop.read(isNeeded) else { return }
        throw FileFailure(
            .noSpace, operation: operation, object: object, cause: FileFailure.ReleasedText.diskFull,
            hint: "free some space; reads still work", reason: .diskFull
        )
    }

    /// What began before the disk was full may happen yet: the answer to the wait says what it waited for.
    private func explained(_ failure: FileFailure) -> FileFailure {
        if failure.code == .timedOut,
            let cause = failure.failed(in: .read) ? data.store.coldReadFailure?.description : data.exchange.recentRefusal
        {
            return FileFailure(
                .timedOut, operation: failure.operation, object: failure.object, cause: "\(failure.cause); \(cause)", hint: failure.hint)
        }
        guard failure.code == .timedOut, isDiskFull else { return failure }
        return FileFailure(
            .timedOut, operation: failure.operation, object: failure.object,
            cause: "\(failure.cause); the disk of node \(config.node.name) is full, writes are blocked until space is freed",
            hint: failure.hint)
    }

    package func catalog() async -> CatalogState { await loop.read { $0.catalog } }

    package func snapshot(of group: GroupID) async -> (metadata: [UInt8], content: [UInt8])? {
        guard let (metadata, machine) = await loop.read({ $0.snapshot(of: group) }) else { return nil }
        // Off the node's loop: a large tree takes a while.
        return await Task.detached {
            var content: [UInt8] = []
            // The caller refuses a state beyond the limit. Encoding all of it could exhaust this node's memory.
            try? machine.encodeSnapshot { piece throws(CancellationError) in
                content += piece
                if content.count > APILimits.snapshotBytes { throw CancellationError() }
            }
            return (metadata.xdrBytes, content)
        }.value
    }

    package func applyLinkRules(_ encoded: [UInt8]) async throws(FileFailure) {
        do {
            shaper.apply(try LinkRules(xdr: encoded))
        } catch {
            throw FileFailure(.invalid, operation: "apply link rules", object: "node \(config.node.id)", cause: "\(error)")
        }
    }

    package func stallDisk(_ isStalled: Bool) async throws(FileFailure) { watchdog.gate.isClosed = isStalled }

    package func gossipKeys(reloading: Bool) async throws(FileFailure) -> [UInt8] {
        if reloading {
            do {
                let ring = try KeyRing.load(from: config.gossipKeyFile)
                gossip.keys = ring
                logger.notice("gossip keys reloaded", metadata: ["seals": "\(ring.primary.id)", "keys": "\(ring.keys.map(\.id))"])
            } catch {
                throw FileFailure(
                    .invalid, operation: "reload gossip keys", object: "node \(config.node.id)", cause: "\(error)",
                    hint: "the keys are unchanged; copy the key file from another node, then try again")
            }
        }
        return gossip.keys.keys.map(\.id)
    }

    /// Stops taking requests, hands leadership away, leaves the gossip and flushes.
    package func drain(within: Duration) async {
        life.withLock { $0.state = "draining" }
        // A handover takes a round trip and a vote; whoever cannot be handed over to must not hold up the end.
        await told(within: within * 2 / 3, by: .handOver) { $0.onHandedOver = $1 }
        await told(within: within / 3, by: .leave) { $0.onLeft = $1 }
    }

    /// Posts an event and waits, within a bound, until the core tells that it is done.
    private func told(within: Duration, by event: Event, _ listen: (inout Life, @escaping @Sendable () -> Void) -> Void) async {
        let (ends, tell) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        life.withLock { listen(&$0) { tell.yield() } }
        loop.post(event)
        let limit = Task {
            try? await Task.sleep(for: within)
            tell.finish()
        }
        for await _ in ends { break }
        limit.cancel()
    }

    package var catalogFailure: FileFailure? {
        let halt = life.withLock { $0.catalogHalt }
        return halt?.failure(operation: "request", object: "node \(config.node.name)", node: NodeID(config.node.id))
    }

    package func status() async -> NodeStatus { await collectStatus(nil) }

    package func status(with detail: NodeStatus.Detail) async -> NodeStatus { await collectStatus(detail) }

    private func collectStatus(_ detail: NodeStatus.Detail?) async -> NodeStatus {
        let withDigests = detail == .digests
        let (view, slowNodes) = await loop.read { ($0.makeView(withDigests: withDigests), $0.slowNodes) }
        let (phase, endpoints) = life.withLock { ($0.state, $0.endpoints) }
        let isHalted = view.groups.contains { $0.halt != nil }
        let state = phase == "ready" && isHalted ? "halted" : phase
        var status = NodeStatus(
            node: NodeID(config.node.id), region: RegionID(config.node.region), clusterName: config.cluster.name, version: Release.number,
            state: state, uptime: uptime, dataDirectory: config.dataDirectory, endpoints: endpoints, members: view.members.map(Self.member),
            groups: view.groups.map { group($0, withDigest: withDigests) },
            regions: view.regions.map {
                NodeStatus.RegionPair(from: $0.from, to: $0.to, median: $0.median, p90: $0.p90, least: $0.least, samples: $0.samples)
            },
            metrics: [])
        status.clusterID = config.cluster.id
        status.featureLevel = view.featureLevel
        status.pendingUpgrade = view.pendingUpgrade
        status.certificateExpiry = certificates.expiry
        status.isDiskStalled = watchdog.isStalled
        status.isLoading = await loop.read { $0.isLoading }
        status.slowNodes = slowNodes
        if detail != nil {
            (status.outages, status.content, status.partialFaults) = await loop.read { ($0.outages, $0.contentAtRisk, $0.partialFaults) }
            if detail != .metrics { status.timeline = await loop.read { $0.timeline } }
        }
        if detail == .metrics {
            let own = status.partialFaults.filter { $0.peer != nil || $0.node == config.node.name }
            status.metrics = await metrics(view) + status.outages.metrics + status.content.metrics + own.metrics
        }
        if detail == .sizes { status.groups = await addingSizes(to: status.groups) }
        return status
    }

    package func waits() async -> [NodeStatus.Wait] {
        let now = clock.now
        return await loop.read { $0.waits(longerThan: .seconds(1), now: now) }.map {
            NodeStatus.Wait(
                operation: $0.operation, object: $0.object, filesystem: $0.filesystem, session: $0.session, waitsFor: $0.waitsFor,
                waited: $0.waited, left: $0.left)
        }
    }

    private static func member(_ member: NodeView.Member) -> NodeStatus.Member {
        let facts = member.record.facts
        var status = NodeStatus.Member(
            id: member.record.id, region: member.record.region, status: member.record.status.description,
            incarnation: member.record.incarnation, roundTrip: member.roundTrip,
            endpoints: member.record.endpoints.map { ($0.name, $0.endpoint.description) },
            diskBytes: facts.capacityBytes > 0 ? facts.capacityBytes : nil, freeBytes: facts.capacityBytes > 0 ? facts.freeBytes : nil)
        status.downFor = member.downFor
        return status
    }

    private func group(_ group: NodeView.Group, withDigest: Bool) -> GroupReport {
        let digest: Digest? = withDigest ? group.digest : nil
        var status = GroupReport(
            id: group.id, filesystem: group.filesystem, role: group.role, term: group.term, leader: group.leader,
            commitIndex: group.commitIndex, appliedIndex: group.appliedIndex, digest: digest, voters: group.voters,
            learners: group.learners, version: group.version)
        status.subject = group.subject
        if let halt = group.halt {
            (status.halted, status.hasDiverged) = ("\(halt); \(halt.advice(node: config.node.name))", halt.hasDiverged)
        }
        return status
    }
}
