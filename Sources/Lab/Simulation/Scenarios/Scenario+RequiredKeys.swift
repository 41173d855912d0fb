import Workloads

extension MissingKeys {
    /// The options without which a fault is incomplete.
    private static let faultOptions: [(fault: String, key: String)] = [
        ("pause", "for_s"), ("starve", "for_s"), ("stall_disk", "for_s"), ("slow_disk", "factor"), ("step_clock", "by_s"),
        ("drift_clock", "ppm"), ("shift", "by_ms"), ("lossy", "percent"), ("upgrade", "wire"), ("slow_link", "kbit_per_s"),
    ]

    /// The required keys that a scenario's file lacks.
    init(scenario root: SettingsNode) {
        self.init()
        let isSwarm = (try? root.child("swarm")?.flag()) == true
        require(isSwarm ? ["schema"] : ["schema", "name", "title", "nodes", "duration_s"], in: root)
        for item in root.listed(under: "filesystems") { require(["name", "kind", "home"], in: item) }
        for item in ["clients", "nfs_clients", "mounts"].flatMap(root.listed(under:)) { require(["filesystem"], in: item) }
        for item in root.listed(under: "faults") {
            require(["at_s"] + Self.faultOptions.filter { item.child($0.fault) != nil }.map(\.key), in: item)
        }
        for item in root.child("expect")?.listed(under: "gaps") ?? [] { require(["work", "regions", "max_s"], in: item) }
    }
}
