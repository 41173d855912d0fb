import FileAPI
import Primitives

@testable import FUSEMount

/// A change to a network file system that gets no reply, while another host changes the same name or file before the mount fails over.
enum LostReply: String, CaseIterable {
    case renameReversed, removedNameReused, createdFileTaken, truncatedFileRewritten, syncedFileRewritten
    /// The request never arrives, and the other host makes the same change.
    case removalLost, linkLost

    var arrives: Bool { self != .removalLost && self != .linkLost }

    /// Returns the violation, if there is one. It uses and removes the names `job` and `taken`, and up to 5 bytes.
    func check(
        _ mount: TestMount, _ rival: TestMount, in cluster: InProcessCluster, killsNodes: Bool, beforeFailover: () async -> Void = {}
    ) async throws -> String? {
        if self != .createdFileTaken { try await rival.put(Array("old".utf8), as: "job") }
        cluster.injectOnce(.silence(arrives: arrives), where: matches)
        let end = Flight()
        let change = Task {
            defer { end.end() }
            try await perform(on: mount)
        }
        while !cluster.hasSilencedCall {
            if end.isOver { return "\(rawValue): the change ended before its reply was lost: \(await change.result)" }
            try await Task.sleep(for: .milliseconds(1))
        }
        try await intervene(on: rival)
        let expected = try await contents(on: rival)
        await beforeFailover()
        if killsNodes { cluster.killRegion() } else { cluster.breakConnections() }
        var code: FileFailure.Code?
        do { try await change.value } catch let failure as FileFailure { code = failure.code }
        let found = try await contents(on: rival)
        for name in found.keys { try await rival.remove(name) }
        if found != expected { return "\(rawValue): the change was applied again, and left \(found) instead of \(expected)" }
        let expectedCode: FileFailure.Code? = self == .removalLost ? .notFound : self == .linkLost ? .exists : nil
        return code == expectedCode ? nil : "\(rawValue): the change returned \(code.map { "\($0)" } ?? "success")"
    }

    private func matches(_ operation: FileOperation) -> Bool {
        switch (self, operation) {
        case (.renameReversed, .rename), (.removedNameReused, .remove), (.createdFileTaken, .make), (.removalLost, .remove),
            (.truncatedFileRewritten, .setAttributes), (.syncedFileRewritten, .sync), (.syncedFileRewritten, .flush), (.linkLost, .link):
            true
        default: false
        }
    }

    private func perform(on mount: TestMount) async throws {
        switch self {
        case .renameReversed:
            _ = try await mount.lookUp("job")
            try await mount.rename("job", to: "taken")
        case .removedNameReused, .removalLost:
            _ = try await mount.lookUp("job")
            try await mount.remove("job")
        case .createdFileTaken: try await mount.closeAndRelease(try await mount.create("job"))
        case .linkLost: try await mount.link("job", as: "taken")
        case .truncatedFileRewritten, .syncedFileRewritten:
            let file = try await mount.open("job", writes: true)
            if self == .truncatedFileRewritten { try await mount.truncate(file, to: 0) }
            if self == .syncedFileRewritten { try await mount.write(Array("mine".utf8), at: 0, to: file) }
            try await mount.sync(file)
            try await mount.closeAndRelease(file)
        }
    }

    private func intervene(on rival: TestMount) async throws {
        switch self {
        case .renameReversed: try await rival.rename("taken", to: "job")
        case .removedNameReused: try await rival.closeAndRelease(try await rival.create("job"))
        case .createdFileTaken: try await rival.rename("job", to: "taken")
        case .removalLost: try await rival.remove("job")
        case .linkLost: try await rival.link("job", as: "taken")
        case .truncatedFileRewritten, .syncedFileRewritten: try await rival.put(Array("rival".utf8), as: "job")
        }
    }

    private func contents(on host: TestMount) async throws -> [String: String] {
        var found: [String: String] = [:]
        for name in try await host.names() where name == "job" || name == "taken" {
            let file = try await host.open(name, writes: false)
            found[name] = String(decoding: try await host.read(file), as: UTF8.self)
            try await host.closeAndRelease(file)
        }
        return found
    }
}
