import ArgumentParser
import MountHost
import Workloads

/// What mounts keep on this machine's disk.
struct CacheOptions: ParsableArguments {
    private static let sizes: ClosedRange<UInt64> = 64 << 20...1 << 60

    @Option(
        help: ArgumentHelp("Cache read chunks on the local disk, up to this size (at least 64MiB).", valueName: "size"))
    var cacheSize: String?
    @Option(
        help: ArgumentHelp(
            "Cache directory (default /var/cache/atoll for root, else ~/.cache/atoll). Holds 10GiB unless --cache-size is set.",
            valueName: "dir"))
    var cacheDir: String?
    @Option(
        help: ArgumentHelp(
            "For volumes: staged bytes to spool in the mount's journal, to survive a node failure (default 64GiB; 0: no spool).",
            valueName: "size"))
    var spoolSize: String?

    func validate() throws { _ = try resolved() }

    /// `isRequired` enables the cache even if no option does.
    func resolved(isRequired: Bool = false) throws -> MountCache {
        try MountCache(directory: cacheDir, limit: limit(isRequired: isRequired), spoolLimit: spoolLimit())
    }

    private func spoolLimit() throws(ValidationError) -> UInt64 {
        guard let spoolSize else { return 64 << 30 }
        do {
            return try SettingsNode(.scalar(spoolSize), file: "--spool-size", line: 1, path: "").bytes(in: 0...Self.sizes.upperBound)
        } catch { throw ValidationError("--spool-size takes a size such as 10GiB, or 0") }
    }

    /// Bytes; nil where nothing is kept.
    private func limit(isRequired: Bool) throws(ValidationError) -> UInt64? {
        guard let cacheSize else { return cacheDir == nil && !isRequired ? nil : 10 << 30 }
        do {
            return try SettingsNode(.scalar(cacheSize), file: "--cache-size", line: 1, path: "").bytes(in: Self.sizes)
        } catch { throw ValidationError("--cache-size takes 64MiB or more, such as 10GiB") }
    }

    /// The same, for another verb.
    var words: [String] {
        [("--cache-size", cacheSize), ("--cache-dir", cacheDir), ("--spool-size", spoolSize)].flatMap { name, value in
            value.map { [name, $0] } ?? []
        }
    }
}
