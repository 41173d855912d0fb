import Catalog
import FileAPI
import FileServer
import Primitives

// Sends compounds to the leader, with the session's conditions and fences, and retries them after recalls.
extension RemoteFileClient {
    /// Like `compound`. If the session expects a file version, a replacement, rename or removal fails with `conflict` unless the file has
    /// it.
    private mutating func conditionalCompound(
        _ place: Step, _ requests: [FileRequest], _ session: SessionContext, payload: Payload?, change: Bool, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (results: [FileResult], data: Payload?) {
        guard let expected = session.options.expectedFile, requests.last?.mayBeConditional == true else {
            return try compound(place, requests, session, payload: payload, change: change, &node, &progress)
        }
        let answer = try compound(place, [expected.request] + requests, session, payload: payload, change: change, &node, &progress)
        var results = answer.results
        if case .done? = results.first { results.removeFirst() }
        if case .failed(let failure)? = results.last, failure.code == .stale, failure.isAbout(expected.inode) {
            let gone = FileFailure(.conflict, operation: failure.operation, object: failure.object, cause: "it was replaced or removed")
            results[results.count - 1] = .failed(gone)
        } else if case .done? = results.last, case .replace? = requests.last {
            // The log returns no attributes for a batch. A replacement ends its handle, so placeholders suffice.
            results[results.count - 1] = .attributes(node.emptyAttributes)
        }
        return (results, answer.data)
    }

    /// Sends one compound to the leader. Returns its results in order; the last one may be a failure.
    mutating func compound(
        _ place: Step, _ requests: [FileRequest], _ session: SessionContext, payload: Payload? = nil, change: Bool = false,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> (results: [FileResult], data: Payload?) {
        var place = place
        while true {
            let answer = try compoundOnce(place, requests, session, payload: payload, change: change, &node, &progress)
            // The session's own unlock overtook the request. Commits precede an unlock, so a commit is never repeated here.
            if case .failed(let failure)? = answer.results.last, failure.has(.lockLost),
                progress.hasBegun(place.afterRecall) || progress.remote.committing == nil && hasReleased(progress.remote.fence)
            {
                place = place.afterRecall
                continue
            }
            // Nothing was executed: an NFS client must return its delegation first. A commit cannot be abandoned, so it always waits.
            let waits = session.options.waitsForRecalls || progress.remote.committing != nil
            if case .failed(let failure)? = answer.results.last, failure.has(.recall), waits {
                progress.remote.beginRecallWait()
            } else {
                progress.remote.endRecallWait()
                return answer
            }
            place = place.afterRecall
            try node.backOff(place.pause, for: .milliseconds(50), &progress)
        }
    }

    private mutating func compoundOnce(
        _ place: Step, _ requests: [FileRequest], _ session: SessionContext, payload: Payload?, change: Bool, _ node: inout NodeServices,
        _ progress: inout RequestProgress
    ) throws(Interrupt) -> (results: [FileResult], data: Payload?) {
        if change, !progress.hasBegun(place), let failure = node.tooManyProposals(session.group, "change", session.filesystem.description) {
            throw .failure(failure)
        }
        let checked = change || progress.remote.checked?.isQuestion == true ? progress.remote.checked : nil
        let client = progress.remote.client.map { [FileRequest.asClient($0)] } ?? []
        if !progress.hasBegun(place) { progress.remote.fence = self.fence(for: requests, session.id) }
        let fence = progress.remote.fence
        let cachesNames = session.options.expectedFile == nil && (session.options.asksOnce || session.options.attributeCache > .zero)
        let queriesDirectories =
            change && cachesNames && checked == nil && DirectoryChangeQuery.applies(to: requests.last)
        let value = try node.step(place, &progress) { node, token in
            var compound = Compound(
                filesystem: session.filesystem, session: session.id, userID: checked?.user.user ?? session.options.userID,
                groupID: checked?.user.group ?? session.options.groupID, requests: client + (checked?.around(requests) ?? requests))
            if queriesDirectories { compound.requests.append(DirectoryChangeQuery.request) }
            if change, !session.conditions.isEmpty { compound.requests.append(.ifNamed(session.conditions)) }
            if change, let mark = session.mark { compound.requests.append(.marked(mark)) }
            if let fence { compound.requests.append(.ifLocked(fence.inode, owner: fence.owner.owner)) }
            if let version = session.options.version { compound.requests.append(.inSnapshot(version)) }
            let stamp = change ? node.makeStamp(session.group) : nil
            if let stamp { node.proposers.track(stamp, of: session.group, until: token) }
            if case .batch(let portion)? = requests.last { node.proposers.reserve(portion.stamps - 1, in: session.group) }
            node.call(session.group, .compound(compound, stamp, payload), token: token)
        }
        guard case .results(var results, let data) = value else { preconditionFailure("a compound ended as \(value)") }
        if !client.isEmpty, case .done? = results.first { results.removeFirst() }
        if queriesDirectories, results.count > requests.count {
            let changes = DirectoryChangeQuery.changes(in: results.removeLast())
            updateCaches(session.id, node) { caches, _ in for change in changes { caches.learn(change) } }
            if session.options.asksOnce { progress.remote.directories = changes }
        }
        if let checked {
            let (own, attributes) = checked.taken(from: results, count: requests.count)
            results = own
            progress.remote.endCheck(attributes)
        }
        if change, case .failed(let failure)? = results.last {
            node.renewIfForgotten(session.group, failure)
            if failure.has(.sessionReplaced) {
                // A client that still uses the session must learn that it has ended.
                for buffer in closeSession(session.id, &node) { node.deferred.append(.dropBuffer(buffer)) }
                throw .failure(failure)
            }
        }
        return (results, data)
    }

    /// Like `conditionalCompound`, but throws if one of the requests has failed.
    mutating func compoundOrFail(
        _ place: Step, _ requests: [FileRequest], _ session: SessionContext, _ operation: FileOperation, payload: Payload? = nil,
        change: Bool = false, _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> (results: [FileResult], data: Payload?) {
        let answer = try conditionalCompound(place, requests, session, payload: payload, change: change, &node, &progress)
        if case .failed(let failure)? = answer.results.last { throw .failure(failure.about(operation)) }
        guard answer.results.count == requests.count else { throw .refusal(.ioError, operation, "the server's reply is truncated") }
        return answer
    }

    /// A compound of one request that returns attributes.
    mutating func requestAttributes(
        _ place: Step, _ request: FileRequest, _ session: SessionContext, _ operation: FileOperation, change: Bool = false,
        _ node: inout NodeServices, _ progress: inout RequestProgress
    ) throws(Interrupt) -> FileAttributes {
        let answer = try compoundOrFail(place, [request], session, operation, change: change, &node, &progress)
        guard case .attributes(let attributes) = answer.results[0] else { throw .unexpected(operation) }
        return attributes
    }
}
