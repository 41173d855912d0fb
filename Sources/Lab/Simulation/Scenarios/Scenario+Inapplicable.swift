import Primitives
import Workloads

// Keys that are known, and would do nothing in the scenario that has them.
extension Scenario {
    /// What membership alone does not have would be passed over.
    static func checkGossip(_ table: SettingsTable) throws(SettingsError) {
        if let node = table["filesystems"] ?? table["clients"] ?? table["nfs_clients"] ?? table["mounts"] {
            throw node.error("a gossip-only scenario has no file systems", hint: "remove filesystems and clients")
        }
        for key in ["late", "idle_volumes", "disk", "disk_sizes", "storage", "clocks", "nodes_settings", "stays_broken"] {
            if let node = table[key] { throw node.error("not allowed in a gossip-only scenario", hint: "remove \(key)") }
        }
        func refuse(_ key: String, _ known: [String]) throws(SettingsError) {
            for entry in try table[key]?.entries() ?? [] where !known.contains(entry.key) {
                throw entry.value.error("not allowed in a gossip-only scenario", hint: "allowed keys: \(known.joined(separator: ", "))")
            }
        }
        try refuse("network", ["loss_percent", "jitter_percent"])
        try refuse("expect", ["recovery_max_s"])
    }

    /// What may be lost for good is reckoned for the scenario's own file systems, not for what becomes of them.
    func checkClones(_ table: SettingsTable) throws(SettingsError) {
        guard let node = table["clients"], clients.contains(where: { $0.clones > 0 }),
            minority != nil || faults.contains(where: { $0.fault.lostDisk != nil })
        else { return }
        throw node.error(
            "clones require that all machines and disks recover", hint: "remove clones or the permanent faults")
    }

    /// Some of what clients do only those of one kind do.
    static func checkKind(_ filesystem: Filesystem, _ table: SettingsTable) throws(SettingsError) {
        let others =
            filesystem.kind == .nfs
            ? ["staged_max", "if_unchanged_percent", "edit_percent", "recover_percent"] : ["lock_percent", "names_percent"]
        for key in others {
            guard let node = table[key] else { continue }
            throw node.error(
                "\(filesystem.name) is \(filesystem.kind == .nfs ? "a network file system" : "a volume"): unsupported operation"
            )
        }
    }
}
