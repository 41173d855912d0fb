extension ComparisonReport {
    /// The result of the user's own command in the farthest region and in the primary region; nil if no command was given.
    /// Failed runs are counted and never compared. The text is not escaped.
    package var programAnswer: String? {
        guard let program else { return nil }
        let compared = regionsByDistance.compactMap { programPass(in: $0.id) }
        let shown = [compared.last { $0.region != map.primary }, compared.first { $0.region == map.primary }].compactMap { $0 }
        let clauses = shown.map { pass in
            let place = pass.region == map.primary ? "in the primary region, \(pass.region)" : "from \(pass.region)"
            let (nfs, volume) = (Figure.duration(pass.nfsMs), Figure.duration(pass.volumeMs))
            return switch pass.faster {
            case .volume: "\(Figure.factor(pass.factor))× faster on the volume \(place) (\(volume); NFS \(nfs))"
            case .nfs: "\(Figure.factor(pass.factor))× faster on NFS \(place) (\(nfs); volume \(volume))"
            case .even: "equally fast on both \(place) (NFS \(nfs); volume \(volume))"
            }
        }
        var sentences = clauses.isEmpty ? [] : ["Your command ran \(clauses.joined(separator: ", and "))."]
        let failed = program.runs.filter { $0.exitCode != 0 }
        if let first = failed.first {
            sentences.append(
                "Your command failed in \(failed.count) of \(program.runs.count) runs, first on \(first.kind == "nfs" ? "NFS" : "the volume") "
                    + "in \(first.region) with exit code \(first.exitCode). Failed runs are not compared.")
        }
        return sentences.isEmpty
            ? "Your command did not finish on both NFS and the volume in any region." : sentences.joined(separator: " ")
    }

    /// The command's wall times in one region; nil unless it succeeded on both kinds there.
    func programPass(in region: String) -> Verdict.Pass? {
        guard let nfs = program?.run("nfs", region), let volume = program?.run("volume", region), nfs.exitCode == 0, volume.exitCode == 0
        else { return nil }
        return Verdict.Pass(workload: "", region: region, cache: "cold", rttMs: rtt(region), nfsMs: nfs.wallMs, volumeMs: volume.wallMs)
    }
}
