/// The files and conflicts that a commit must produce, computed from the model alone.
protocol PromisedMerge {
    /// What the session began with, what it made of that, and what the volume has by now.
    var base: VolumeFiles { get }
    var session: VolumeFiles { get }
    var head: VolumeFiles { get }
    /// The result.
    var files: VolumeFiles { get }
    var losses: [MergeLoss] { get }

    /// Call if the session's version is pruned. Accepts that `values` lacks files that could not be restored, and returns their names.
    mutating func leaveOutRestored(absentFrom values: [Int: UInt64]) -> [Int]
}

/// Something that others did and the commit undoes, or the other way round: one of these names must be told.
struct MergeLoss: Hashable {
    enum Kind: Hashable {
        /// What they wrote.
        case content
        /// What they had removed is back.
        case removal
        /// They had given it another name.
        case name
        /// The commit's own removal: the file stays under the name that they gave it.
        case own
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
