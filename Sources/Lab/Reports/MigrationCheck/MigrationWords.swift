import Workloads

// The sentences of the migration check. Backticks mark code.
extension MigrationFinding.Kind {
    var title: String {
        switch self {
        case .lock: "Locks"
        case .lockFile: "Lock files"
        case .claim: "Possible claims"
        case .database: "Databases"
        case .append: "Appends"
        case .edit: "Changes from several hosts"
        case .read: "Reads of another host's writes"
        case .listing: "Listings of another host's files"
        case .uncommitted: "Reads of writes that may be uncommitted"
        case .directory: "Directories that another host created"
        }
    }

    /// What happens on a volume.
    var effect: String {
        switch self {
        case .lock: "A lock holds only within one mount, so it does not exclude other hosts."
        case .lockFile: "Every host can create the same name, so a lock file excludes nobody. The link that flufl.lock makes is refused."
        case .claim:
            "Every host can create the same name or rename the same file, so several can win one claim, even with commits and reloads. "
                + "A recording cannot distinguish a host that lost a claim from one that only checked the name."
        case .database: "Each host has its own copy, and the last commit replaces each file. That loses updates and can corrupt a database."
        case .append: "The last commit replaces the whole file, without the other hosts' appends."
        case .edit: "A host changes the file as it was when it mounted or reloaded. The last commit wins, and the other is a conflict."
        case .read: "The reader sees the old file, or none, until the writer has committed and the reader has reloaded."
        case .listing: "The listing stays as it was until the writer has committed and the reader has reloaded."
        case .uncommitted: "The reader mounted after the write, but sees it only if the writer, which was still mounted, had committed."
        case .directory: "Every host can create the same directory, so `mkdir` excludes nobody. The other hosts may not find it."
        }
    }

    var remedy: String {
        let oneWriter = "mount one writer with `--exclusive` (Python: `exclusive=True`)"
        let stay = "Otherwise keep the path on a network file system."
        let commit = "`atoll volume commit`; Python: `commit()`"
        let notEnough =
            "If hosts compete for these names to claim work, commit and reload are not enough: use `atoll.Queue` or `atoll.Dict`."
        return switch self {
        case .claim:
            "If the name claims work, use `atoll.Queue`, or `atoll.Dict` with `skip_if_exists=True`, or keep the path on a network file "
                + "system. Or reload, create a claim file that contains the host's name, and commit with `--if-unchanged` (Python: "
                + "`if_unchanged=True`); directories and equal files merge, so they cannot be claims. If the other hosts only check "
                + "the name or follow a link, commit after the change and reload before the lookup. `mkdir -p` needs no change."
        case .lock, .lockFile: "Give each host its own files, claim work with `atoll.Dict` or `atoll.Queue`, or \(oneWriter). \(stay)"
        case .database: "Keep small shared values in `atoll.Dict`, or \(oneWriter) and let readers reconnect after a reload. \(stay)"
        case .append: "Write one file per host and merge them when reading, or send the records through `atoll.Queue`. \(stay)"
        case .edit:
            "Give each file one writer. Or reload, change the file, commit with `--if-unchanged` (Python: `if_unchanged=True`), and "
                + "retry if that fails. \(stay)"
        case .read, .listing:
            "\(notEnough) Otherwise commit after writing (\(commit)) and reload before reading (`atoll volume reload`; Python: "
                + "`reload()`). A reader that polls can mount with `--reload-every 2` (Python: `reload_every=2`)."
        case .uncommitted:
            "\(notEnough) Otherwise commit before the reader starts (\(commit)). By itself, a mount commits only every 5 s and "
                + "when it ends."
        case .directory:
            "\(notEnough) Otherwise let every host create the directory with `mkdir -p`, since such directories merge, or commit it "
                + "before the hosts mount."
        }
    }
}

extension RecordingGap.Kind {
    /// Nil if no recording has this gap.
    func warning(for recordings: [String]) -> String? {
        guard let first = recordings.first else { return nil }
        let names = recordings.count == 1 ? first : "\(first) and \(recordings.count - 1) more"
        return switch self {
        case .undated:
            "\(names): not recorded by a mount in trace version 4. Lock files and appends cannot be recognised, and all hosts are "
                + "assumed to be mounted at once. Record the job again with this release."
        case .unfinished:
            "\(names): the mount was killed or is still running. Its last operations may be missing, and it counts as still mounted."
        case .cut: "\(names): cut short, because the trace was full or its disk too slow. Record a shorter run."
        case .volume: "\(names): recorded on a volume, where hosts do not see each other's writes. Record on a network file system."
        }
    }
}

extension MigrationReport {
    static let condition = "only if several hosts run the job at the same time"

    static func counted(_ count: Int, _ noun: String) -> String { "\(Figure.grouped(Double(count))) \(noun)\(count == 1 ? "" : "s")" }

    /// The findings in one sentence, for the first screen of a comparison; nil if there are none.
    var alert: String? {
        let groups = filesystems.flatMap(\.groups)
        guard !groups.isEmpty else { return nil }
        let parts = groups.map { group -> String in
            let example = PlainText.clipped(PlainText.line(group.patterns.first?.pattern ?? ""), to: 40)
            return "\(group.kind.title.lowercased()) (\(group.count == 1 ? example : "\(Self.counted(group.count, "path")): \(example)"))"
        }
        let opening = groups.contains(where: \.concurrent) ? "These" : "If several hosts run the job at the same time, these"
        return "\(opening) would behave differently on a volume, and the report has their remedies: \(parts.joined(separator: ", "))."
    }
}

extension MigrationReport.Filesystem {
    var headline: String {
        let found = findingCount == 0 ? "no findings" : MigrationReport.counted(findingCount, "finding")
        let (operations, hosts) = (MigrationReport.counted(operationCount, "operation"), MigrationReport.counted(hostCount, "host"))
        return "\(name): \(found) in \(operations) of \(hosts)."
    }

    var oneHostNote: String? {
        hostCount == 1 ? "One host cannot show reads and changes between hosts. To find those, record every host's mount." : nil
    }
}

extension MigrationReport.Group {
    var heading: String {
        "\(kind.title): \(MigrationReport.counted(count, "path"))" + (concurrent ? "" : ", \(MigrationReport.condition)")
    }

    /// Each pattern, and the text that follows it. The patterns are not escaped.
    var entries: [(pattern: String, suffix: String)] {
        let rest = count - patterns.reduce(0) { $0 + $1.count }
        let shown: [(pattern: String, suffix: String)] = patterns.map {
            ($0.pattern, $0.count == 1 ? "" : " (\(MigrationReport.counted($0.count, "path")))")
        }
        return rest == 0 ? shown : shown + [(pattern: "…", suffix: " (\(MigrationReport.counted(rest, "other path")))")]
    }
}
