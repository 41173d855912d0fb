internal import APISchema
internal import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import Primitives

/// The header `Idempotency-Key`, by which any node recognises a repeated request.
///
/// No table of keys is kept: the request's effect carries the key. A new file system or app takes its id from it, and a volume commit
/// has it in its message.
struct IdempotencyKey: Sendable {
    /// How many of the newest versions are searched.
    private static let searchedVersions: UInt32 = 1_000

    /// Of the token and the key, so that the keys of different tokens never meet.
    private let hex: String

    /// Nil without the header. Keys with different `scope`s never meet either.
    init?(_ request: APIRequest, scope: [UInt8] = []) throws(FileFailure) {
        guard let key = request.request.headers[.idempotencyKey] else { return nil }
        guard (1...255).contains(key.utf8.count) else { throw JSON.invalid(APIHeader.idempotencyKey, "must have 1 to 255 bytes") }
        hex = SHA256.hash(Array("\(request.principal.label)\n\(key)\n".utf8) + scope).hex
    }

    /// The two halves of a new object's id: derived from `key`, or random without one.
    static func identity(_ key: IdempotencyKey?) -> (high: UInt64, low: UInt64) {
        guard let key, let high = UInt64(key.hex.prefix(16), radix: 16), let low = UInt64(key.hex.suffix(16), radix: 16) else {
            return (UInt64.random(in: .min ... .max), UInt64.random(in: .min ... .max))
        }
        return (high, low)
    }

    private var marker: String { "(request \(hex.prefix(16)))" }

    /// The receipt of an earlier commit with this key, once it satisfies `wait`. Nil if there was none.
    func earlierCommit(in session: ServerSession, on volume: FilesystemID, wait: CommitWait) async throws(FileFailure) -> CommitReceipt? {
        guard case .history(let versions) = try await session.perform(.history(limit: Self.searchedVersions)).value,
            let found = versions.first(where: { [marker] in $0.message.hasSuffix(marker) })
        else { return nil }
        // An empty commit waits for the latest version, which includes that one.
        let latest = try await session.latest(of: volume).closing { fresh throws(FileFailure) in
            try await fresh.perform(.commit(CommitOptions(wait: wait))).value
        }
        guard case .receipt(let empty) = latest else { return nil }
        return CommitReceipt(
            version: found.version, digest: found.digest, conflicts: [], completeRegions: empty.completeRegions, changes: found.changes)
    }

    /// Commits, unless another attempt with this key does so first.
    ///
    /// Two attempts that write, remove or rename a file conflict under `ifUnchanged`, so only one succeeds, whichever nodes they run on.
    /// Simultaneous attempts that only make directories merge instead: the later one adds a version with the same content. A refusal that
    /// no other attempt explains is an ordinary conflict, and is handled as the caller asked.
    func commit(_ options: CommitOptions, in session: ServerSession, on volume: FilesystemID) async throws(FileFailure) -> (
        outcome: FileOutcome, isReplay: Bool
    ) {
        let longest = APILimits.messageBytes - marker.utf8.count - 1
        guard options.message.utf8.count <= longest else {
            throw JSON.invalid("message", "must be at most \(longest) bytes with an idempotency key")
        }
        var marked = options
        marked.message = options.message.isEmpty ? marker : "\(options.message) \(marker)"
        var guarded = marked
        guarded.ifUnchanged = true
        do throws(FileFailure) {
            return (try await session.perform(.commit(guarded)), false)
        } catch {
            guard error.code == .conflict else { throw error }
            let earlier = try await session.latest(of: volume).closing { fresh throws(FileFailure) in
                try await earlierCommit(in: fresh, on: volume, wait: options.wait)
            }
            if let earlier { return (FileOutcome(value: .receipt(earlier), cost: OperationCost()), true) }
            guard !options.ifUnchanged else { throw error }
        }
        return (try await session.perform(.commit(marked)), false)
    }
}

extension ServerSession {
    /// Opens another session on the same server, on the latest version of `volume`.
    fileprivate func latest(of volume: FilesystemID) async throws(FileFailure) -> ServerSession {
        try await server.session(on: volume, within: within)
    }
}

extension Response {
    /// Marks the response to a request that an earlier attempt had executed.
    func replayed(_ isReplay: Bool) -> Response {
        var response = self
        if isReplay { response.headers[.atollReplayed] = "true" }
        return response
    }
}
