import APIClient
import APISchema
import LocalCluster
import MountHost
import Primitives

/// Reports the journals that this user's mounts have left with uncommitted changes.
struct JournalExamination {
    /// Nil if there is no cluster to query.
    let cluster: ClusterNodes?

    func findings() async -> [Finding] {
        let journals = MountJournals.abandoned()
        let damaged = MountJournals.unidentified().map {
            Finding(.doubtful, "mount journal", "\($0) has uncommitted changes that cannot be recovered, because its record is damaged")
        }
        guard !journals.isEmpty else { return damaged }
        let answers = await cluster?.ask(within: .seconds(10)) { try await $0.filesystems().map(\.id.description) } ?? []
        let known = Set(answers.flatMap(\.answer))
        let (own, others) = (journals.filter { known.contains($0.filesystem) }, journals.filter { !known.contains($0.filesystem) })
        func describe(_ journal: MountJournals.Abandoned) -> String {
            "the mount of \(journal.source) at \(journal.mountPoint) has left uncommitted changes in \(journal.path)"
        }
        return damaged
            + own.map { Finding(.doubtful, "mount journal", "\(describe($0)); recover them with `atoll unmount \($0.mountPoint)`") }
            + others.map { Finding(.note, "mount journal", "\(describe($0)); no node that was reached knows its volume") }
    }
}
