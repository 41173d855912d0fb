/// What is promised of a commit whose session began before others committed (docs/concepts/two-kinds.md): file by file the last
/// commit wins, and what it takes from others is told. Files are followed through renames, so that of a file which one renamed and
/// another wrote both stay.
///
/// It is made from three lists of files: what the session began with, what it made of that, and what is there by now. The
/// session's are
///
/// 1. names that it gave to another file or took away, and the files that it gave them to, wherever others have put those;
/// 2. the content that it wrote, in place, wherever others have put the file; where they have taken it away, it is back.
///
/// All the rest is as others left it.
struct PromisedMerge {
    /// Something that others did and the commit undoes, or the other way round: one of these names must be told.
    struct Loss: Hashable {
        enum Kind: Hashable {
            /// What they wrote.
            case content
            /// What they had removed is back.
            case removal
            /// They had given it another name.
            case name
            /// The commit's own removal: the file stays under the name that they gave it.
            case own
        }
        let kind: Kind
        let names: [Int]
    }

    private let base: VolumeFiles
    private let session: VolumeFiles
    private let head: VolumeFiles
    private(set) var files: VolumeFiles

    init(base: VolumeFiles, session: VolumeFiles, head: VolumeFiles) {
        (self.base, self.session, self.head) = (base, session, head)
        files = head
        guard base != head else {
            files = session
            return
        }
        giveNames()
        bringBack()
    }

    private var given: [Int] {
        Set(base.names).union(session.names).sorted().filter { session[$0]?.identity != base[$0]?.identity }
    }

    private func isWritten(_ file: VolumeFile) -> Bool { base.file(file.identity) != file }

    private mutating func giveNames() {
        let given = given
        for name in given { files[name] = nil }
        for name in given {
            guard let own = session[name] else { continue }
            files[name] = isWritten(own) ? own : head.file(own.identity) ?? own
        }
        for name in session.names {
            guard let own = session[name], isWritten(own), let place = files.name(of: own.identity) else { continue }
            files[place] = own
        }
    }

    /// What comes back may take a name from another file that the session wrote, which comes back under its own then.
    private mutating func bringBack() {
        var isSettled = false
        while !isSettled {
            isSettled = true
            for name in session.names {
                guard let own = session[name], isWritten(own), files.name(of: own.identity) == nil else { continue }
                files[name] = own
                isSettled = false
            }
        }
    }

    /// A file that others have removed cannot come back once the session's version is pruned, unless the commit carries its content.
    /// Returns the names that stay empty.
    mutating func leaveOutRestored(where isMissing: (Int) -> Bool) -> [Int] {
        let names = files.names.filter { name in
            files[name].map { base.file($0.identity) != nil && head.file($0.identity) == nil } == true && isMissing(name)
        }
        for name in names { files[name] = nil }
        return names
    }

    // MARK: What is told

    /// What others did since the session began, and is no more.
    var losses: [Loss] {
        guard base != head else { return [] }
        var out: [Loss] = []
        for name in head.names {
            guard let theirs = head[name], files.file(theirs.identity) != theirs else { continue }
            // What the session had seen it may take away.
            if base.file(theirs.identity) == theirs, session.file(theirs.identity) != theirs { continue }
            out.append(Loss(kind: .content, names: [name] + (files.name(of: theirs.identity).map { [$0] } ?? [])))
        }
        for name in base.names {
            guard let old = base[name] else { continue }
            let (own, theirs, now) = (
                session.name(of: old.identity), head.name(of: old.identity), files.name(of: old.identity)
            )
            if theirs == nil {
                if let now {
                    out.append(Loss(kind: .removal, names: [now]))
                } else if own == nil, head[name] == nil, let new = session[name], base.file(new.identity) == nil {
                    out.append(Loss(kind: .removal, names: [name]))
                }
            } else if let theirs, theirs != name, let now, now != theirs {
                out.append(Loss(kind: .name, names: [theirs, now]))
            } else if own == nil, session[name] == nil, let theirs, theirs != name, now == theirs {
                out.append(Loss(kind: .own, names: [theirs, name]))
            }
        }
        return out
    }

    /// Names about which a conflict may be told: the session changed the file or the name, and others did since. `isTouched` says
    /// whether others gave a name another file or content.
    func mayTell(_ name: Int, _ isTouched: (Int) -> Bool) -> Bool {
        for other in Set(base.names).union(session.names).sorted() where base[other] != session[other] {
            var names = [other]
            for file in [base[other], session[other]] {
                guard let file else { continue }
                names += [base, session, head, files].compactMap { $0.name(of: file.identity) }
            }
            if names.contains(name), names.contains(where: isTouched) { return true }
        }
        return false
    }
}
