internal import APISchema
internal import FileAPI
internal import FileService
internal import NodeAPI
internal import Primitives

/// The tags and versions of one volume on this node. Each call has a short session of its own, so a watcher keeps no old snapshot.
struct VolumeVersions: Sendable {
    private static let watchedAtOnce = 1_000

    let volume: FilesystemID
    private let service: any NodeService
    private let deadline: ContinuousClock.Instant

    init(of volume: FilesystemID, on service: any NodeService, until deadline: ContinuousClock.Instant) throws {
        guard volume.kind == .volume else {
            throw FileFailure(
                .wrongKind, operation: "look up versions", object: volume.description, cause: "a network file system has no versions",
                hint: "name a volume")
        }
        (self.volume, self.service, self.deadline) = (volume, service, deadline)
    }

    func tags(mayBeStale: Bool) async throws -> [VersionTag] {
        let value = try await perform(.versions(.tags(mayBeStale: mayBeStale)), catchingUp: mayBeStale)
        guard case .tags(let tags) = value else { throw unexpected }
        return tags
    }

    func tag(_ name: String, mayBeStale: Bool) async throws -> VersionTag {
        guard VersionTag.isValid(name: name) else { throw FileFailure.invalidTag(name) }
        guard let tag = try await tags(mayBeStale: mayBeStale).first(where: { $0.name == name }) else { throw FileFailure.unknownTag(name) }
        return tag
    }

    func newest() async throws -> VersionID {
        guard case .session(let status) = try await perform(.reload(.latest, discard: false)) else { throw unexpected }
        return status.version
    }

    /// Returns the version that the tag had before it came to the new one, if that is recorded.
    @discardableResult
    func change(_ change: TagChange, by author: TagAuthor) async throws -> VersionID? {
        guard case .tagMoves(let moves) = try await perform(.versions(.changeTag(change, by: author))) else { throw unexpected }
        return moves.first { $0.to == change.version }?.from
    }

    func tagHistory(_ name: String?, mayBeStale: Bool) async throws -> [TagMove] {
        if let name, !VersionTag.isValid(name: name) { throw FileFailure.invalidTag(name) }
        let value = try await perform(.versions(.tagHistory(name, mayBeStale: mayBeStale)), catchingUp: mayBeStale)
        guard case .tagMoves(let moves) = value else { throw unexpected }
        return moves
    }

    /// Undoes the tag's last move. It fails if the tag moves meanwhile.
    func rollBack(_ name: String, expected: VersionID?, by author: TagAuthor) async throws -> TagPosition {
        guard let last = try await tagHistory(name, mayBeStale: false).first, let current = last.to, let previous = last.from else {
            let version = try await tag(name, mayBeStale: false).version
            throw FileFailure(
                .notFound, operation: "roll back", object: "tag '\(name)'", cause: "it has no recorded version before \(version)",
                hint: "move it to a version of your choice")
        }
        guard expected ?? current == current else {
            throw FileFailure(
                .conflict, operation: "roll back", object: "tag '\(name)'", cause: "it is on \(current), not on \(expected ?? current)",
                hint: "see `atoll volume tags`")
        }
        try await change(TagChange(name, to: previous, expected: current), by: author)
        return TagPosition(name: name, version: previous, previous: current)
    }

    func watch(after: UInt64?, until end: ContinuousClock.Instant) async throws -> WatchReport {
        let found = try await completeVersions(from: after.map { VersionID($0 + 1) }, limit: Self.watchedAtOnce, until: end)
        return WatchReport(versions: found, cursor: found.last?.version.rawValue ?? after)
    }

    /// Waits for the position that it saw first, so a tag that moves faster than its content arrives is still reported.
    func watch(tag name: String, after: UInt64?, until end: ContinuousClock.Instant) async throws -> WatchReport {
        if after == nil { _ = try await tag(name, mayBeStale: true) }
        guard case .tags(let moved) = try await perform(.versions(.awaitTag(name, revision: after ?? 0, wait: end - .now))) else {
            throw unexpected
        }
        guard let tag = moved.first, let found = try await completeVersions(from: tag.version, limit: 1, until: end).first,
            found.version == tag.version
        else { return WatchReport(versions: [], cursor: after ?? 0) }
        return WatchReport(versions: [found], cursor: tag.revision)
    }

    private func completeVersions(from first: VersionID?, limit: Int, until end: ContinuousClock.Instant) async throws -> [VersionSummary] {
        let value = try await perform(.versions(.awaitVersions(first: first, limit: limit, wait: end - .now)), catchingUp: first == nil)
        guard case .history(let found) = value else { throw unexpected }
        return found
    }

    /// With `catchingUp`, the replica first catches up with the leader, if that is reachable.
    private func perform(_ operation: FileOperation, catchingUp: Bool = false) async throws -> FileValue {
        var options = SessionOptions(readOnly: !operation.isChange)
        options.catchesUp = catchingUp
        let within = try deadline.timeLeft(for: operation.name, operation.object)
        let session = try await service.session(on: volume, options: options, within: within).ending(at: deadline)
        return try await session.closing { session async throws -> FileValue in try await session.perform(operation).value }
    }

    private var unexpected: FileFailure {
        FileFailure(.ioError, operation: "look up versions", object: volume.description, cause: "unexpected result")
    }
}
