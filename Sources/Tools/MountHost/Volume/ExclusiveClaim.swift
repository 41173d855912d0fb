import AtollClient
import Console
import FileAPI
import Primitives

/// A mount's claim to be the only writer of a volume.
///
/// The claim does not end with the mount's process. The mount's record has its number, so that the recovery of that mount releases it.
struct ExclusiveClaim: Sendable {
    private static let bound = Duration.seconds(15)

    let volume: FilesystemID
    let number: UInt64

    /// Also returns a version that has every commit from before the claim.
    static func acquire(_ volume: FilesystemID, as name: String, takeOver: Bool, on node: any SessionNode) async throws(FileFailure)
        -> (claim: ExclusiveClaim, version: VersionID)
    {
        // A character that the cut splits grows to three bytes.
        let name = String(decoding: name.utf8.prefix(ExclusiveWriter.nameBytes - 3), as: UTF8.self)
        let status = try await send(.claim(nonce: .random(in: 0 ... .max), name: name, takeOver: takeOver), about: volume, to: node)
        guard let writer = status.writer else { throw unexpectedReply }
        return (ExclusiveClaim(volume: volume, number: writer.claim), status.latest)
    }

    /// Tries up to three of the nodes. A claim that has been taken over, or whose volume is destroyed, needs no release.
    /// A volume in the trash keeps its claim, and only a session that is already `open` can release that.
    func release(through nodes: [any SessionNode], open: SessionEndpoint.Link? = nil) async throws(FileFailure) {
        var failure: FileFailure?
        for node in nodes.prefix(3) {
            do throws(FileFailure) {
                _ = try await Self.send(.release(claim: number), about: volume, to: node)
                return
            } catch {
                if let open, error.has(.inTrash(volume)) {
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

    private static func send(_ change: WriterChange, about volume: FilesystemID, to node: any SessionNode) async throws(FileFailure)
        -> SessionStatus
    {
        let session = try await node.open(volume, options: SessionOptions(idleLimit: .seconds(60)), within: bound)
        let value: FileValue
        do throws(FileFailure) {
            value = try await node.perform(.resume(.changeWriter(change)), session: session, payload: nil, within: bound).outcome.value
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
