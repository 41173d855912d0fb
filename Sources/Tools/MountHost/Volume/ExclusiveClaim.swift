import AtollClient
import Console
import FileAPI
import Primitives

/// A mount's claim to be the only writer of a volume.
///
/// The claim does not end with the mount's process. The mount's record has its number, so that the recovery of that mount releases it.
struct ExclusiveClaim: Sendable {
    private static let bound = Duration.seconds(15)
    /// No further attempt begins after this time, while the former writer's node commits. `MountDaemon` waits for a minute.
    private static let handoverBound = Duration.seconds(35)

    let volume: FilesystemID
    let number: UInt64

    /// Also returns a version that has every commit from before the claim. `source` names the volume in a warning.
    static func acquire(_ volume: FilesystemID, source: String, as name: String, takeOver: Bool, on node: any SessionNode)
        async throws(FileFailure)
        -> (claim: ExclusiveClaim, version: VersionID)
    {
        // A character that the cut splits grows to three bytes.
        let name = String(decoding: name.utf8.prefix(ExclusiveWriter.nameBytes - 3), as: UTF8.self)
        var former: ExclusiveWriter?
        if takeOver { former = try await send(.sessionStatus, about: volume, to: node).writer }
        let claim = FileOperation.resume(.changeWriter(.claim(nonce: .random(in: 0 ... .max), name: name, takeOver: takeOver)))
        let end = ContinuousClock.now + handoverBound
        while true {
            let status: SessionStatus
            do throws(FileFailure) { status = try await send(claim, about: volume, to: node) } catch {
                guard error.code == .busy, .now < end, !Task.isCancelled else { throw error }
                continue
            }
            guard let writer = status.writer else { throw unexpectedReply }
            let unreported = former.map { Takeover(former: $0.name, version: status.latest, gap: "not every node supports a handover") }
            if let takeover = writer.takeover ?? unreported { report(takeover, source: source) }
            return (ExclusiveClaim(volume: volume, number: writer.claim), status.latest)
        }
    }

    private static func report(_ takeover: Takeover, source: String) {
        let former = Terminal.escaped(takeover.former)
        guard let gap = takeover.gap else { return Terminal.error("took over from \(former), with everything that it had synced") }
        Terminal.error(
            "warning: took over from \(former), but what it synced after \(takeover.version) may be missing: \(Terminal.escaped(gap)); "
                + "if its host returns, run `atoll unmount` there, and find those changes with `atoll volume conflicts \(source)`")
    }

    /// Tries up to three of the nodes. A claim that has been taken over, or whose volume is destroyed, needs no release.
    /// A volume in the trash keeps its claim, and only a session that is already `open` can release that.
    func release(through nodes: [any SessionNode], open: SessionEndpoint.Link? = nil) async throws(FileFailure) {
        var failure: FileFailure?
        for node in nodes.prefix(3) {
            do throws(FileFailure) {
                _ = try await Self.send(.resume(.changeWriter(.release(claim: number))), about: volume, to: node)
                return
            } catch {
                if let open, error.has(.inTrash) {
                    let release = FileOperation.resume(.changeWriter(.release(claim: number)))
                    _ = try? await open.node.perform(release, session: open.session, payload: nil, within: Self.bound)
                }
                if error.code == .notFound || error.code == .stale { return }
                failure = failure ?? error
                // The other nodes would wait for the same majority.
                if error.code == .timedOut { break }
            }
        }
        if let failure { throw failure }
    }

    private static func send(_ operation: FileOperation, about volume: FilesystemID, to node: any SessionNode) async throws(FileFailure)
        -> SessionStatus
    {
        let session = try await node.open(volume, options: SessionOptions(idleLimit: .seconds(60)), within: bound)
        let value: FileValue
        do throws(FileFailure) {
            value = try await node.perform(operation, session: session, payload: nil, within: bound).outcome.value
        } catch {
            await node.close(session)
            throw error
        }
        await node.close(session)
        guard case .session(let status) = value else { throw unexpectedReply }
        return status
    }

    private static var unexpectedReply: FileFailure {
        FileFailure(.ioError, operation: "claim", object: "volume", cause: "the node did not report the session's status")
    }
}

extension MountRecord {
    var exclusiveClaim: ExclusiveClaim? {
        guard let claim, let volume = FilesystemID(filesystem) else { return nil }
        return ExclusiveClaim(volume: volume, number: claim)
    }
}
