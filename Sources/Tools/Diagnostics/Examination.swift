import Console
package import LocalCluster

/// All checks of `atoll doctor`: this machine, then the cluster if there is one.
package enum Examination {
    package static func findings(_ cluster: any ClusterSelection) async throws -> [Finding] {
        let directory = ClusterDirectory(cluster.dataDirectory)
        let isRemote = try RemoteEndpoint.isNamed(by: cluster, "doctor")
        let nodes = isRemote ? [] : MachineExamination.nodes(of: directory)
        var findings = await MachineExamination(directory: directory.path, nodes: nodes).findings()
        var reached: ClusterNodes?
        if isRemote || LocalFiles.exists(directory.clusterFile) {
            do {
                let members = try await ClusterNodes.find(cluster, "doctor")
                reached = members
                findings += await ClusterExamination(cluster: members).findings()
                findings += await SecurityExamination(cluster: members).findings()
                findings += await WorkingCopyExamination(cluster: members).findings()
                findings += await BucketExamination(cluster: members).findings()
            } catch let failure as CommandFailure where isRemote {
                findings.append(Finding(.wrong, "cluster", "\(failure.object): \(failure.cause); \(failure.hint)"))
            }
        } else {
            findings.append(Finding(.note, "cluster", "no cluster at \(directory.path); start one with `atoll up`"))
        }
        return findings + (await JournalExamination(cluster: reached).findings())
    }
}
