/// The rule of docs/reference/merges.md for files in one directory: each change of the session applies to what its name has by now.
/// A change whose name has nothing is a conflict, and so is one that destroys content that the session did not see under that name.
struct PromisedMerge {
    /// What the session began with, what it made of that, and what the volume has by now.
    let base: VolumeFiles
    let session: VolumeFiles
    let head: VolumeFiles
    private(set) var files: VolumeFiles
    /// Names to which the session renamed a file that was gone.
    private var restored: [Int] = []

    /// `newIdentity` is for a file that the session has changed, if others keep the old one under another name.
    init(base: VolumeFiles, session: VolumeFiles, head: VolumeFiles, newIdentity: () -> UInt64) {
        (self.base, self.session, self.head) = (base, session, head)
        files = head
        let changed = Set(base.names).union(session.names).sorted().filter { base[$0] != session[$0] }
        for name in changed { files[name] = nil }
        for name in changed {
            guard let own = session[name] else { continue }
            guard let oldName = base.name(of: own.identity) else {
                files[name] = own
                continue
            }
            let (current, isWritten) = (head[oldName], base[oldName] != own)
            // Others may have renamed it alike. It does not stay there if the session also renames whatever has that name.
            let isRenamedAway = base[name].map { session.file($0.identity) == $0 } ?? false
            let alike: VolumeFile? = head[name]?.identity == own.identity && !isRenamedAway ? head[name] : nil
            if !isWritten, let found = current ?? alike {
                files[name] = found
                continue
            }
            let isElsewhere = head.name(of: own.identity).map { $0 != oldName } ?? false
            files[name] = VolumeFile(identity: isElsewhere ? newIdentity() : own.identity, value: own.value)
            if !isWritten { restored.append(name) }
        }
    }

    /// Call if the session's version is pruned. Accepts that `values` lacks files that could not be restored, and returns their names.
    mutating func leaveOutRestored(absentFrom values: [Int: UInt64]) -> [Int] {
        let names = restored.filter { values[$0] != files[$0]?.value }
        for name in names { files[name] = base[name] == nil ? head[name] : nil }
        return names
    }

    var losses: [MergeLoss] {
        let surviving = Set(files.names.compactMap { files[$0]?.value })
        let destroyed = head.names.filter { name in
            head[name].map { $0.value != base[name]?.value && !surviving.contains($0.value) } == true
        }
        let missing = base.names.filter { head[$0] == nil && session[$0] != base[$0] }
        return destroyed.map { MergeLoss(kind: .content, names: [$0]) }
            + missing.map { name in
                let newName = base[name].flatMap { session.name(of: $0.identity) }
                return MergeLoss(kind: .missing, names: [name] + (newName.map { [$0] } ?? []))
            }
    }
}

/// Something that others did and the commit undoes, or the other way round: one of these names must be told.
struct MergeLoss: Hashable {
    enum Kind: Hashable {
        /// What they wrote.
        case content
        /// They had removed or renamed a file that the commit changes.
        case missing
    }
    let kind: Kind
    let names: [Int]
}

extension PromisedMerge {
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
