import APISchema
import LocalCluster
import Primitives

/// Diagnoses replicas that have halted.
package enum HaltedReplicas {
    package static func findings(_ rows: [StatusRows.Row]) -> [Finding] {
        var findings: [Finding] = []
        for row in rows {
            for group in row.groups {
                guard let reason = group.halted else { continue }
                findings.append(Finding(.wrong, subject(of: group), "the replica on \(row.node.name) is halted: \(reason)"))
            }
        }
        return findings
    }

    static func subject(of group: GroupReport) -> String {
        if let subject = group.subject { return subject }
        if let filesystem = group.filesystem { return "file system \(filesystem)" }
        return group.id.rawValue == 0 ? "catalog" : "group \(group.id.rawValue)"
    }
}
