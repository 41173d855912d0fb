import FileAPI
import FileServer
import Namespace
import Primitives

/// What goes around a change, or a question, in its compound: by whose rights it is made, and what is to be told after it. So a far client
/// pays one way to the leader where it would pay one for each question.
struct CheckedChange {
    let user: ActingUser
    /// Objects, or names in them.
    let telling: [FilePath]
    /// It changes nothing.
    var isQuestion = false

    func around(_ requests: [FileRequest]) -> [FileRequest] {
        let questions = telling.map { path -> FileRequest in
            guard let name = path.name else { return .getAttributes(path.base) }
            return .lookup(directory: path.base, name: name)
        }
        let whole = [.enforce(groups: user.groups)] + requests + questions
        guard !isQuestion, let directory = telling.first(where: { $0.name == nil })?.base else { return whole }
        return whole + [.getXattr(directory, name: ReservedXattr.changeInfo)]
    }

    /// The results of the change itself, and what was told. Where a question fails the change was made all the same.
    func taken(from results: [FileResult], count: Int) -> (results: [FileResult], told: [FileAttributes]) {
        guard case .done? = results.first else { return (results, []) }
        let answers = results.dropFirst(1 + count)
        var told = answers.compactMap { result -> FileAttributes? in
            if case .attributes(let attributes) = result { attributes } else { nil }
        }
        if case .bytes(let bytes)? = answers.last {
            var reader = XDRReader(bytes)
            let changes: [ChangeInfo] = (try? reader.array(limit: Compound.maximumRequests)) ?? []
            // Who was changed again since is told as it is now, and not from what.
            for place in told.indices {
                told[place].changedFrom = changes.first { $0.directory == told[place].inode && $0.after == told[place].changeID }?.before
            }
        }
        return (Array(results.dropFirst().prefix(count)), told)
    }
}
