import Consensus
import FileAPI
import FileServer
import Membership
import NodeCore
import Primitives

// What nodes want done, with messages that take their time, disks in memory, and dictionaries for content.

extension TestCluster {
    func roundTrip(_ from: Int, _ to: Int) -> Duration { delay(from, to) * 2 }

    func delay(_ from: Int, _ to: Int) -> Duration {
        let trip = regionOf[from] == regionOf[to] ? 1 : distance(regionOf[from].name, regionOf[to].name)
        return .microseconds(trip * 500)
    }

    func interpret(_ effects: [Effect], on node: Int) {
        let host = hosts[node]
        for effect in effects {
            switch effect {
            case .send(let to, _, let message, let attachment):
                let target = index(of: to)
                guard !cut(node, target), hosts[target].isUp else { continue }
                if case .answer(_, .applied(_, let result)) = message, result.count > resultLimit { continue }
                // The bytes are encoded and decoded, as on the wire.
                guard let decoded = try? Message(xdr: message.xdrBytes) else {
                    faults.append("node \(node + 1) sends what cannot be read: \(message)")
                    continue
                }
                let payload = attachment.flatMap { buffer -> Payload? in
                    guard let bytes = host.buffers[buffer] else {
                        faults.append("node \(node + 1) sends a buffer that it has dropped")
                        return nil
                    }
                    return hosts[target].insert(bytes)
                }
                let event = Event.message(from: NodeID(UInt64(node) + 1), decoded, attachment: payload)
                if stalls(node, decoded) { stalled.append((target, event)) } else { post(event, to: target, after: delay(node, target)) }
            case .gossip(let to, let packet):
                guard let target = hosts.indices.first(where: { Self.gossip($0) == to }), !cut(node, target) else { continue }
                post(.gossip(from: Self.gossip(node), packet), to: target, after: delay(node, target))
            case .sync(let id, let endpoint, _, let payload):
                guard let target = hosts.indices.first(where: { Self.peer($0) == endpoint }), !cut(node, target), hosts[target].isUp else {
                    post(.syncFailed(id), to: node, after: .milliseconds(10))
                    continue
                }
                syncSerial += 1
                let token = SyncToken(syncSerial)
                syncs[token] = (node, id)
                post(.syncRequest(token, payload), to: target, after: delay(node, target))
            case .answerSync(let token, let payload):
                guard let (asker, id) = syncs.removeValue(forKey: token) else { continue }
                post(.syncReply(id, payload), to: asker, after: delay(node, asker))
            case .join(let endpoint, let request):
                guard let target = hosts.indices.first(where: { Self.peer($0) == endpoint }), !cut(node, target), hosts[target].isUp else {
                    post(.joinReply(nil), to: node, after: .milliseconds(10))
                    continue
                }
                syncSerial += 1
                let token = SyncToken(syncSerial)
                syncs[token] = (node, SyncID(0))
                guard let decoded = try? JoinRequest(xdr: request.xdrBytes) else {
                    faults.append("node \(node + 1) asks to join with what cannot be read")
                    continue
                }
                post(.joinRequest(token, from: host.id, decoded), to: target, after: delay(node, target))
            case .answerJoin(let token, let reply):
                guard let (asker, _) = syncs.removeValue(forKey: token) else { continue }
                post(.joinReply(try? JoinReply(xdr: reply.xdrBytes)), to: asker, after: delay(node, asker))
            case .publish(.fault(let what)): host.faults.append(what)
            case .publish(.contentLost(_, _, let chunks, let files)): host.contentLost.append((chunks, files))
            case .publish(.groupHalted(let halt)): host.halts.append(halt)
            case .publish(.handedOver): host.hasHandedOver = true
            case .removeGroup(let group, let state): host.disk.remove(group, leaving: state)
            case .peer, .publish: break
            case .compute(let job):
                guard let result = job.run() else { continue }
                host.jobsBegun += 1
                observeJob(result)
                post(.computed(result), to: node, after: jobTime(node))
            case .startTimer(let key, let generation, let at):
                timerSerial += 1
                let serial = timerSerial << 32 | UInt64(node)
                generations[serial] = generation
                host.timers[key] = serial
                post(.timer(key, generation: serial), to: node, after: at > now ? at - now : .zero)
            case .cancelTimer(let key): host.timers[key] = nil
            case .persist(let token, let writes):
                host.disk.write(writes)
                post(.logDurable(token: token), to: node, after: syncTime(node))
            case .saveSnapshot(let group, let metadata, let machine):
                host.disk.save(group, metadata, machine)
                post(.snapshotSaved(group, metadata, ok: true), to: node, after: .milliseconds(5))
            case .sendSnapshot(let group, let to, _):
                let target = index(of: to)
                guard let saved = host.disk.groups[group]?.snapshot, !cut(node, target), hosts[target].isUp,
                    !hosts[target].state.isLoading(group)
                else {
                    post(.snapshotSent(group, to: to, ok: false), to: node, after: .milliseconds(5))
                    continue
                }
                hosts[target].disk.save(group, saved.metadata, saved.machine)
                post(.snapshotReceived(group, saved.metadata, saved.machine), to: target, after: delay(node, target))
                post(.snapshotSent(group, to: to, ok: true), to: node, after: delay(node, target) * 2)
            case .saveImage(let group, let image, let token):
                let failure = refusesImages(node) ? "no space" : nil
                if failure == nil { host.disk.save(image: image, of: group) }
                post(.imageSaved(group, token, failure: failure), to: node, after: .milliseconds(5))
            case .sendImage(let group, let to, let image):
                let target = index(of: to)
                guard !cut(node, target), !losesImages(target), hosts[target].isUp else { continue }
                post(.imageReceived(group, image), to: target, after: delay(node, target))
            case .stageWrite(let stage, let offset, let buffer, _, let token):
                host.stages[stage, default: []].append((offset, host.buffers[buffer]!))
                post(.stageWritten(token, ok: true, reason: ""), to: node, after: .microseconds(100))
            case .stageBatch(let stage, let buffer, _, let token):
                host.stages[stage, default: []].append((PackedContent.stageOffset, host.buffers[buffer]!))
                post(.stageWritten(token, ok: true, reason: ""), to: node, after: .microseconds(100))
            case .storeStage(let stage, let inPlace, let limit, _, let token):
                post(
                    .stageStored(token, store(host.stages.removeValue(forKey: stage) ?? [], inPlace, limit, host)), to: node,
                    after: storeTime(node))
            case .dropStage(let stage): host.stages[stage] = nil
            case .readExtents(let extents, let under, let offset, let length, let token):
                read(extents, under, offset, length, token, node)
            case .makeBuffer(let bytes, let token): post(.bytesRead(token, host.insert(bytes)), to: node, after: .zero)
            case .sliceBuffer(let buffer, let offset, let length, let token):
                guard let whole = host.buffers[buffer] else {
                    faults.append("node \(node + 1) takes a slice of a buffer that it has dropped")
                    continue
                }
                let part = Array(whole[Int(offset)..<Int(offset) + Int(length)])
                post(.bytesRead(token, host.insert(part)), to: node, after: .zero)
            case .pushChunks(let chunks, let to, let token, let group):
                let target = index(of: to)
                let ok = !cut(node, target) && hosts[target].isUp && !isStarved(target) && !hosts[target].refused.contains { $0 == group }
                pushesSent += 1
                if ok { post(.chunks(.touched(chunks, group: group)), to: target, after: .zero) }
                let isStored = ok && copy(chunks, from: node, to: target)
                if losesAcknowledgements(target) { continue }
                post(.chunksPushed(token, ok: isStored), to: node, after: delay(node, target) * 2)
            case .fetchChunks(let chunks, let from, let token, _, let cached):
                fetch(chunks, from: index(of: from), token, node, cached)
            case .chunks(let work): perform(work, node)
            case .dropBuffer(let buffer): host.buffers[buffer] = nil
            case .reply(let request, let reply):
                if !host.answered.insert(request).inserted { faults.append("request \(request) of node \(node + 1) was answered twice") }
                host.replies[request] = reply
            }
        }
    }

    private func store(_ writes: [(offset: UInt64, bytes: [UInt8])], _ inPlace: Bool, _ limit: UInt32, _ host: Host) -> StoredContent {
        var whole: [UInt8] = []
        for write in writes {
            let end = Int(write.offset) + write.bytes.count
            if whole.count < end { whole += [UInt8](repeating: 0, count: end - whole.count) }
            whole.replaceSubrange(Int(write.offset)..<end, with: write.bytes)
        }
        if whole.count <= Int(limit) {
            return inPlace ? .patches(writes.map { ContentPatch(offset: $0.offset, bytes: $0.bytes) }) : .inline(whole)
        }
        // Between what was written lies what the file had, or a hole.
        var runs: [Range<Int>] = []
        for write in writes.sorted(by: { $0.offset < $1.offset }) {
            let range = Int(write.offset)..<Int(write.offset) + write.bytes.count
            if let last = runs.last, range.lowerBound <= last.upperBound {
                runs[runs.count - 1] = last.lowerBound..<max(last.upperBound, range.upperBound)
            } else {
                runs.append(range)
            }
        }
        let extents = runs.map { run in
            let piece = Array(whole[run])
            let chunk = ChunkReference(id: SHA256.hash(piece), length: UInt32(piece.count))
            host.chunks[chunk.id] = piece
            host.touched[chunk.id] = now
            return Extent(offset: UInt64(run.lowerBound), length: UInt64(piece.count), chunk: chunk, chunkOffset: 0)
        }
        return .extents(extents, size: UInt64(whole.count))
    }

    /// `remote` has the chunks whose ranges neighbours supply.
    func read(
        _ extents: [Extent], _ under: [UInt8], _ offset: UInt64, _ length: UInt32, _ token: WaitToken, _ node: Int,
        remote: [ChunkID: [UInt8]] = [:]
    ) {
        let host = hosts[node]
        let missing = extents.filter { host.readable($0.chunk.id) == nil && remote[$0.chunk.id] == nil }.map(\.chunk.id)
        guard missing.isEmpty else {
            post(.bytesMissing(token, missing, reason: ""), to: node, after: .microseconds(50))
            return
        }
        var bytes = [UInt8](repeating: 0, count: Int(length))
        let inline = under.dropFirst(Int(clamping: offset)).prefix(Int(length))
        bytes.replaceSubrange(0..<inline.count, with: inline)
        for extent in extents {
            let raw = remote[extent.chunk.id] ?? host.readable(extent.chunk.id)!
            let range = max(extent.offset, offset)..<min(extent.end, offset + UInt64(length))
            let (from, to) = (Int(range.lowerBound - extent.offset) + Int(extent.chunkOffset), Int(range.lowerBound - offset))
            bytes.replaceSubrange(to..<to + range.count, with: raw[from..<from + range.count])
        }
        post(.bytesRead(token, host.insert(bytes)), to: node, after: .microseconds(200))
    }
}

extension FileRequest {
    /// Programs that speak version 2 of the wire can not read it.
    fileprivate var isOfVersionThree: Bool {
        switch self {
        case .allocate, .asClient, .client(.delegate(_, _, writes: true)): true
        case .client(.register(let identity)): identity.former != 0
        default: false
        }
    }
}
