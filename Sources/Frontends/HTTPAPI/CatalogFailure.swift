package import Catalog
package import FileAPI
internal import FileService
internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI
internal import Primitives

extension FileFailure {
    /// The catalog's refusal in the words of this API.
    package init(_ error: CatalogError) {
        let code: Code =
            switch error.code {
            case .notFound: .notFound
            case .alreadyExists: .exists
            case .wrongKind: .wrongKind
            case .invalidName, .invalidArgument: .invalid
            case .refused, .conflict: .conflict
            case .exhausted: .quotaExceeded
            case .sessionExpired: .timedOut
            case .notBootstrapped: .unavailable
            }
        // The catalog's text is replicated state and cannot change. Its delete command names no environment, so it could delete
        // another file system of the same name.
        let original = FileFailure(released: code, operation: error.operation, object: error.object, cause: error.cause, hint: error.hint)
        let hint = original.has(.nameTaken) ? "choose another name" : error.hint
        self.init(code, operation: error.operation, object: error.object, cause: error.cause, hint: hint, reason: original.reason)
    }
}

extension APIRoutes {
    /// Proposes a change in the name of the caller and waits until it is applied here.
    func change(_ action: CatalogAction, _ request: APIRequest) async throws(FileFailure) -> CatalogOutcome {
        RequestAudit.current?.note(action)
        let command = CatalogCommand(at: WallTime.now(), by: request.principal.label, action: action)
        let result = try await service.change(command, within: request.deadline.timeLeft(for: action.operation, "catalog"))
        do throws(CatalogError) {
            return try result.get()
        } catch {
            throw FileFailure(error)
        }
    }

    /// The active file system of `{id}`, if the caller has the right.
    func record(_ request: APIRequest, write: Bool) async throws(FileFailure) -> FilesystemRecord {
        let id = try request.filesystemID()
        let record = try await service.filesystem(id, request.request.method.rawValue)
        guard request.principal.allows(record, write: write) else {
            throw Principal.denied(request.request.method.rawValue, id.description)
        }
        return record
    }

    static func find(_ selector: FilesystemSelector, _ operation: String, in catalog: CatalogState) throws(FileFailure) -> FilesystemRecord
    {
        do throws(CatalogError) {
            return try catalog.find(selector, operation)
        } catch {
            throw FileFailure(error)
        }
    }

    /// `main`, `production` or `workspace/name`.
    static func environment(_ text: String) -> EnvironmentName {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        return parts.count == 2 ? EnvironmentName(workspace: String(parts[0]), name: String(parts[1])) : EnvironmentName(name: text)
    }

    static func text(_ environment: EnvironmentName) -> String {
        environment.workspace == EnvironmentName.main.workspace ? environment.name : "\(environment.workspace)/\(environment.name)"
    }

    /// What is listed of an environment that there is not would be taken for an empty one.
    static func require(_ environment: EnvironmentName, in catalog: CatalogState) throws(FileFailure) {
        guard catalog.environments[environment] == nil else { return }
        throw FileFailure(
            .notFound, operation: "list", object: "environment \(environment)", cause: "there is no such environment",
            hint: "available environments: \(catalog.environments.keys.prefix(8).map(\.description).joined(separator: ", "))",
            reason: .missingEnvironment)
    }

    static func require(_ environment: EnvironmentName, write: Bool, _ request: APIRequest) throws(FileFailure) {
        guard request.principal.allows(environment, write: write) else {
            throw Principal.denied(request.request.method.rawValue, "environment \(environment)")
        }
    }
}
