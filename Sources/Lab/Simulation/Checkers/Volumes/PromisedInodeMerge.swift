/// What is promised below feature level 20 of a commit whose session began before others committed: file by file the last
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
struct PromisedInodeMerge: PromisedMerge {
    let base: VolumeFiles
    let session: VolumeFiles
    let head: VolumeFiles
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
    mutating func leaveOutRestored(absentFrom values: [Int: UInt64]) -> [Int] {
        let names = files.names.filter { name in
            files[name].map { base.file($0.identity) != nil && head.file($0.identity) == nil } == true && values[name] == nil
        }
        for name in names { files[name] = nil }
        return names
    }

    // MARK: What is told

    /// What others did since the session began, and is no more.
    var losses: [MergeLoss] {
        guard base != head else { return [] }
        var out: [MergeLoss] = []
        for name in head.names {
            guard let theirs = head[name], files.file(theirs.identity) != theirs else { continue }
            // What the session had seen it may take away.
            if base.file(theirs.identity) == theirs, session.file(theirs.identity) != theirs { continue }
            out.append(MergeLoss(kind: .content, names: [name] + (files.name(of: theirs.identity).map { [$0] } ?? [])))
        }
        for name in base.names {
            guard let old = base[name] else { continue }
            let (own, theirs, now) = (
                session.name(of: old.identity), head.name(of: old.identity), files.name(of: old.identity)
            )
            if theirs == nil {
                if let now {
                    out.append(MergeLoss(kind: .removal, names: [now]))
                } else if own == nil, head[name] == nil, let new = session[name], base.file(new.identity) == nil {
                    out.append(MergeLoss(kind: .removal, names: [name]))
                }
            } else if let theirs, theirs != name, let now, now != theirs {
                out.append(MergeLoss(kind: .name, names: [theirs, now]))
            } else if own == nil, session[name] == nil, let theirs, theirs != name, now == theirs {
                out.append(MergeLoss(kind: .own, names: [theirs, name]))
            }
        }
        return out
    }
}
