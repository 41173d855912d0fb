import APIClient
import APISchema
import FileAPI
import FileService
import MountHost
import Primitives

/// Checks a volume's attributes against the cluster, and creates what they ask for.
struct VolumeLookup {
    let attributes: VolumeAttributes
    let pod: PodReference?
    let client: APIClient

    /// The source and the options of the mount. They name an id and a version number, so that a second mount shows the same data.
    /// `beforeWriting` gets the source of a writable volume, before any of its content is looked at.
    func resolve(beforeWriting: (String) async throws -> Void) async throws -> (source: String, spec: MountSpec) {
        let advice = attributes.id == nil ? "correct the attribute 'name', or set create: \"true\"" : "create a new claim"
        let id = try await reporting("", missing: advice) { try await filesystem() }
        let source = "\(id.kind.word)/\(id)"
        let version = try await shownVersion(of: id)
        if id.kind == .volume, !attributes.spec.isReadOnly {
            // The token may be used for another pod's commit, so it is checked first.
            try await inSession(on: id, at: version) { _, _ in }
            try await beforeWriting(source)
        }
        try await inSession(on: id, at: version) { session, mayWrite in
            try await reporting(" at subPath \(attributes.subPath)", missing: "create it, or set create: \"true\"") {
                try await checkSubPath(in: session, creating: attributes.creates && mayWrite)
            }
        }
        var spec = attributes.spec
        if let version, spec.isOn(.at) { spec[.at] = .text("\(version)") }
        return (source, spec)
    }

    /// Fails if the mount is writable and the token is not. `body` also gets whether the token may write.
    private func inSession(on id: FilesystemID, at version: VersionID?, _ body: (ServerSession, Bool) async throws -> Void) async throws {
        let options = SessionOptions(readOnly: attributes.spec.isReadOnly && !attributes.creates, version: version)
        let session = try await reporting("", missing: "see `atoll volume history`") { try await client.session(on: id, options: options) }
        try await session.closing { session async throws in
            let status = try await reporting("", missing: "try again") { try await session.perform(.sessionStatus).value }
            let mayWrite = if case .session(let status) = status { !status.readOnly } else { false }
            guard mayWrite || attributes.spec.isReadOnly else {
                throw RPCError(
                    .permissionDenied, "cannot mount \(attributes.label): the token is read-only; set readOnly, or use another token")
            }
            try await body(session, mayWrite)
        }
    }

    /// It looks first, because a token for one file system may not create any.
    private func filesystem() async throws -> FilesystemID {
        if let id = attributes.id { return try await client.filesystem(id).id }
        let (kind, name, environment) = (attributes.kind, attributes.name, attributes.environment)
        do throws(FileFailure) { return try await client.filesystem(kind: kind, environment: environment, name: name).id } catch {
            if error.has(.missingEnvironment) {
                throw RPCError(error, "cannot mount \(attributes.label) in \(error.object)", missing: "correct the attribute 'environment'")
            }
            guard error.code == .notFound, attributes.creates else { throw error }
        }
        return try await client.createFilesystem(attributes.newFilesystem).id
    }

    private func shownVersion(of id: FilesystemID) async throws -> VersionID? {
        switch (attributes.spec.text(.follow) ?? attributes.spec.text(.at)).flatMap({ VersionReference($0) }) {
        case nil: nil
        case .number(let version)?: version
        case .tag(let name)?:
            try await reporting(" at tag '\(name)'", missing: "create it with `atoll volume tag`") {
                try await client.tag(name, of: id, mayBeStale: attributes.spec.isOn(.follow)).version
            }
        }
    }

    private func checkSubPath(in session: ServerSession, creating: Bool) async throws {
        guard !attributes.subPath.isRoot else { return }
        do {
            let value = try await session.perform(.stat(path: attributes.subPath, followLinks: true)).value
            guard case .attributes(let found) = value, found.type == .directory else {
                throw FileFailure(.notDirectory, operation: "mount", object: "", cause: "it is not a directory")
            }
        } catch let failure as FileFailure where failure.code == .notFound && creating {
            try await session.perform(.makeDirectory(path: attributes.subPath, mode: 0o755, parents: true))
            if attributes.owner != nil || attributes.mode != nil {
                var changes = AttributeChanges()
                (changes.mode, changes.owner, changes.group) = (attributes.mode, attributes.owner?.user, attributes.owner?.group)
                try await session.perform(.setAttributes(path: attributes.subPath, changes: changes))
            }
            guard attributes.kind == .volume else { return }
            try await session.perform(.commit(CommitOptions(message: "create the sub-path of \(pod?.description ?? "a pod")")))
        }
    }

    private func reporting<Value>(_ detail: String, missing: String, _ body: () async throws -> Value) async throws -> Value {
        do { return try await body() } catch let failure as FileFailure {
            throw RPCError(failure, "cannot mount \(attributes.label)\(detail)", missing: missing)
        }
    }
}
