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

/// Runs the nodes' NFS servers, and executes their effects.
struct NFSServerPool {
    /// Nil where no node has an NFS server.
    var makeNFS: NFSServerMaker?
    /// Effects for clients outside the simulation.
    var outbox: [NFSEffect] = []

    /// Instead of a client's number: the node's own NFS server has asked.
    static var nfsFront: Int { .min + 1 }

    /// It starts with the node, where there are clients for it.
    mutating func startNFS(_ node: Int, _ world: inout World) {
        guard let makeNFS else { return }
        let started = WallTime(nanoseconds: World.civilOrigin + world.now + world.hosts[node].clock.civilOffset)
        world.hosts[node].nfs = NFSFront(state: makeNFS("simulated n\(node + 1)", started))
        world.tell(.tick, to: node, after: 1_000_000_000)
    }

    mutating func serve(_ event: NFSEvent, on node: Int, _ pool: NFSClientPool, _ world: inout World) {
        let host = world.hosts[node]
        let civil = WallTime(nanoseconds: World.civilOrigin + world.now + host.clock.civilOffset)
        let local = Instant(nanoseconds: host.clock.local(world.now))
        var effects: [NFSEffect] = []
        host.nfs?.state.handle(event, now: local, civil: civil, into: &effects)
        for effect in effects { interpret(effect, of: node, pool, &world) }
    }

    private mutating func interpret(_ effect: NFSEffect, of node: Int, _ pool: NFSClientPool, _ world: inout World) {
        let isOutside = pool.clients.isEmpty
        switch effect {
        case .reply where isOutside, .callBack where isOutside, .close where isOutside, .beginTLS where isOutside, .dial where isOutside:
            outbox.append(effect)
        case .reply(let connection, let parts): pool.answerNFS(connection, Array(parts.joined()), &world)
        case .call(let id, .exports):
            var exports: [NFSExport] = []
            for filesystem in world.filesystems where filesystem.kind == .nfs {
                guard let known = filesystem.id, world.hosts[node].state.catalog.filesystems[known] != nil else { continue }
                exports.append(NFSExport(name: filesystem.name, filesystem: ExportID(known)))
            }
            world.tell(.answered(id, .exports(exports)), to: node, after: 1_000)
        case .call(let id, .file(let user, let operation, let payload)):
            ask(NFSFront.Call(id: id, user: user, operation: operation, payload: payload), on: node, &world)
        case .endSession(let user):
            if let session = world.hosts[node].nfs?.sessions.removeValue(forKey: user) {
                world.complete(.closeSession(session), node, after: 1_000)
            }
        case .close(_, let why): world.violate(.answers, "the NFS server of n\(node + 1) closes a client's connection: \(why)")
        case .callBack, .dial, .beginTLS: preconditionFailure("simulated clients of NFS have no back channel and no TLS")
        }
    }

    // MARK: What the server asks its node

    private func ask(_ call: NFSFront.Call, on node: Int, _ world: inout World) {
        guard let session = world.hosts[node].nfs?.sessions[call.user] else {
            let isOpening = world.hosts[node].nfs?.waiting[call.user] != nil
            world.hosts[node].nfs?.waiting[call.user, default: []].append(call)
            guard !isOpening else { return }
            return question(.session(call.user), node, SeamCall.askLimit, &world) { request, deadline in
                .openSession(request, call.user.filesystem.id, call.user.sessionOptions, deadline: deadline)
            }
        }
        let payload: Payload? = if case .write = call.operation { world.hosts[node].insert(Content(Array(call.payload))) } else { nil }
        question(.call(call, session), node, SeamCall.limit(call.operation), &world) { request, deadline in
            .operation(request, session, call.operation, payload: payload, deadline: deadline)
        }
    }

    private func question(
        _ question: NFSFront.Question, _ node: Int, _ limit: Duration, _ world: inout World, _ make: (RequestID, Instant) -> Event
    ) {
        let request = world.sendRequest(to: node, from: Self.nfsFront, limit: limit.inNanoseconds, make)
        world.hosts[node].nfs?.questions[request] = question
    }

    func nfsFrontAnswered(_ request: RequestID, _ reply: Reply, _ data: Content?, _ node: Int, _ world: inout World) {
        guard let question = world.hosts[node].nfs?.questions.removeValue(forKey: request) else { return }
        switch (question, reply) {
        case (.session(let user), .session(let session)):
            world.hosts[node].nfs?.sessions[user] = session
            for call in world.hosts[node].nfs?.waiting.removeValue(forKey: user) ?? [] { ask(call, on: node, &world) }
        case (.session(let user), .failed(let failure)):
            for call in world.hosts[node].nfs?.waiting.removeValue(forKey: user) ?? [] {
                world.tell(.answered(call.id, .failed(failure)), to: node, after: 1_000)
            }
        case (.call(let call, _), .outcome(let outcome, _)):
            world.tell(.answered(call.id, .value(outcome.value, data: data?.bytes ?? [])), to: node, after: 1_000)
        case (.call(var call, let session), .failed(let failure)):
            guard failure.code == .badHandle, !call.operation.usesHandle, !call.isRepeated else {
                return world.tell(.answered(call.id, .failed(failure)), to: node, after: 1_000)
            }
            // The node has ended the session; what names no open file of it may go through a new one.
            if world.hosts[node].nfs?.sessions[call.user] == session { world.hosts[node].nfs?.sessions[call.user] = nil }
            call.isRepeated = true
            ask(call, on: node, &world)
        default: world.violate(.answers, "n\(node + 1) gives its NFS server the answer to another question: \(reply)".shortened)
        }
    }
}
