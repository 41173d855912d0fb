import Catalog
import FileAPI
package import NFSProtocol
import NodeCore
package import Primitives

/// Makes the NFS server of a node that starts.
package typealias NFSServerMaker = @Sendable (_ identity: String, _ started: WallTime) -> NFSState

/// The NFS server of a node: the live one's `NFSState`, and its sessions with the node as `SeamSessions` keeps them.
struct NFSFront {
    struct Call {
        let id: NFSProtocol.CallID
        let user: SeamUser
        let operation: FileOperation
        let payload: ArraySlice<UInt8>
        /// Its session had ended, and it was given to another one.
        var isRepeated = false
    }

    enum Question {
        case session(SeamUser)
        case call(Call, SessionID)
    }

    var state: NFSState
    fileprivate var sessions: [SeamUser: SessionID] = [:]  // looked up only
    /// Calls that wait for their session.
    fileprivate var waiting: [SeamUser: [Call]] = [:]  // looked up only
    /// What the node has been asked and has not answered yet.
    fileprivate var questions: [RequestID: Question] = [:]  // looked up only
}

/// What happens between a client of NFS and a node's server, and in these.
enum NFSStep {
    case server(node: Int, life: UInt32, NFSEvent)
    case answer(client: Int, ConnectionID, [UInt8])
    case client(Int, turn: UInt64)
}

// The node's side: what its NFS server wants done.
extension World {
    /// Instead of a client's number: the node's own NFS server has asked.
    static var nfsFront: Int { .min + 1 }

    /// It starts with the node, where there are clients for it.
    mutating func startNFS(_ node: Int) {
        guard let makeNFS else { return }
        let started = WallTime(nanoseconds: Self.civilOrigin + now + hosts[node].clock.civilOffset)
        hosts[node].nfs = NFSFront(state: makeNFS("simulated n\(node + 1)", started))
        tell(.tick, to: node, after: 1_000_000_000)
    }

    mutating func tell(_ event: NFSEvent, to node: Int, after delay: Int64) {
        after(delay, .nfs(.server(node: node, life: hosts[node].life, event)))
    }

    mutating func perform(_ step: NFSStep) {
        switch step {
        case .server(let node, let life, let event):
            guard hosts[node].isUp, hosts[node].life == life else { return }
            guard !isAsleep(node) else { return heap.push(.nfs(step), at: hosts[node].pausedUntil) }
            serve(event, on: node)
            if case .tick = event { tell(.tick, to: node, after: 1_000_000_000) }
        case .answer(let client, let connection, let reply): nfsAnswered(client, connection, reply)
        case .client(let index, let turn): wakeNFS(index, turn)
        }
    }

    private mutating func serve(_ event: NFSEvent, on node: Int) {
        let host = hosts[node]
        let civil = WallTime(nanoseconds: Self.civilOrigin + now + host.clock.civilOffset)
        let local = Instant(nanoseconds: host.clock.local(now))
        var effects: [NFSEffect] = []
        host.nfs?.state.handle(event, now: local, civil: civil, into: &effects)
        for effect in effects { interpret(effect, of: node) }
    }

    private mutating func interpret(_ effect: NFSEffect, of node: Int) {
        let isOutside = nfsClients.isEmpty
        switch effect {
        case .reply where isOutside, .callBack where isOutside, .close where isOutside, .beginTLS where isOutside, .dial where isOutside:
            nfsTold.append(effect)
        case .reply(let connection, let parts): answerNFS(connection, Array(parts.joined()))
        case .call(let id, .exports):
            var exports: [NFSExport] = []
            for filesystem in filesystems where filesystem.kind == .nfs {
                guard let known = filesystem.id, hosts[node].state.catalog.filesystems[known] != nil else { continue }
                exports.append(NFSExport(name: filesystem.name, filesystem: ExportID(known)))
            }
            tell(.answered(id, .exports(exports)), to: node, after: 1_000)
        case .call(let id, .file(let user, let operation, let payload)):
            ask(NFSFront.Call(id: id, user: user, operation: operation, payload: payload), on: node)
        case .endSession(let user):
            if let session = hosts[node].nfs?.sessions.removeValue(forKey: user) { complete(.closeSession(session), node, after: 1_000) }
        case .close(_, let why): violate(.answers, "the NFS server of n\(node + 1) closes a client's connection: \(why)")
        case .callBack, .dial, .beginTLS: preconditionFailure("simulated clients of NFS have no back channel and no TLS")
        }
    }

    // MARK: What the server asks its node

    private mutating func ask(_ call: NFSFront.Call, on node: Int) {
        guard let session = hosts[node].nfs?.sessions[call.user] else {
            let isOpening = hosts[node].nfs?.waiting[call.user] != nil
            hosts[node].nfs?.waiting[call.user, default: []].append(call)
            guard !isOpening else { return }
            return question(.session(call.user), node, SeamCall.askLimit) { request, deadline in
                .openSession(request, call.user.filesystem.id, call.user.sessionOptions, deadline: deadline)
            }
        }
        let payload: Payload? = if case .write = call.operation { hosts[node].insert(Content(Array(call.payload))) } else { nil }
        question(.call(call, session), node, SeamCall.limit(call.operation)) { request, deadline in
            .operation(request, session, call.operation, payload: payload, deadline: deadline)
        }
    }

    private mutating func question(_ question: NFSFront.Question, _ node: Int, _ limit: Duration, _ make: (RequestID, Instant) -> Event) {
        let request = RequestID(hosts[node].nextRequest)
        hosts[node].nextRequest += 1
        hosts[node].requests[request] = Self.nfsFront
        hosts[node].nfs?.questions[request] = question
        statistics.operations += 1
        complete(make(request, Instant(nanoseconds: hosts[node].clock.local(now)) + limit), node, after: 1_000)
    }

    mutating func nfsFrontAnswered(_ request: RequestID, _ reply: Reply, _ data: Content?, _ node: Int) {
        guard let question = hosts[node].nfs?.questions.removeValue(forKey: request) else { return }
        switch (question, reply) {
        case (.session(let user), .session(let session)):
            hosts[node].nfs?.sessions[user] = session
            for call in hosts[node].nfs?.waiting.removeValue(forKey: user) ?? [] { ask(call, on: node) }
        case (.session(let user), .failed(let failure)):
            for call in hosts[node].nfs?.waiting.removeValue(forKey: user) ?? [] {
                tell(.answered(call.id, .failed(failure)), to: node, after: 1_000)
            }
        case (.call(let call, _), .outcome(let outcome, _)):
            tell(.answered(call.id, .value(outcome.value, data: data?.bytes ?? [])), to: node, after: 1_000)
        case (.call(var call, let session), .failed(let failure)):
            guard failure.code == .badHandle, !call.operation.usesHandle, !call.isRepeated else {
                return tell(.answered(call.id, .failed(failure)), to: node, after: 1_000)
            }
            // The node has ended the session; what names no open file of it may go through a new one.
            if hosts[node].nfs?.sessions[call.user] == session { hosts[node].nfs?.sessions[call.user] = nil }
            call.isRepeated = true
            ask(call, on: node)
        default: violate(.answers, "n\(node + 1) gives its NFS server the answer to another question: \(reply)".shortened)
        }
    }
}
