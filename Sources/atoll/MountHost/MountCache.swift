import ArgumentParser
import FUSEMount
import Foundation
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
            "For volumes: staged bytes to spool in TMPDIR or /var/tmp, to survive a node failure (default 64GiB; 0: memory only).",
            valueName: "size"))
    var spoolSize: String?

    func validate() throws { _ = try (limit(), spoolLimit()) }

    private func spoolLimit() throws(ValidationError) -> UInt64 {
        guard let spoolSize else { return 64 << 30 }
        do {
            return try SettingsNode(.scalar(spoolSize), file: "--spool-size", line: 1, path: "").bytes(in: 0...Self.sizes.upperBound)
        } catch { throw ValidationError("--spool-size takes a size such as 10GiB, or 0") }
    }

    /// Nil where none is wanted, or it can not be had. Before the mount is there, which may cover the directory.
    func spool() -> JournalSpool? {
        guard let limit = try? spoolLimit(), limit > 0 else { return nil }
        let directories = [ProcessInfo.processInfo.environment["TMPDIR"], "/var/tmp"].compactMap { $0 }
        for directory in directories { if let spool = JournalSpool(in: directory, limit: limit) { return spool } }
        Terminal.error("warning: no spool in /var/tmp (\(MountPoint.words)): large changes will not survive a node failure; set TMPDIR")
        return nil
    }

    /// Bytes; nil where nothing is kept.
    private func limit() throws(ValidationError) -> UInt64? {
        guard let cacheSize else { return cacheDir == nil ? nil : 10 << 30 }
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

    private var directory: String {
        if let cacheDir { return LocalFiles.absolute(cacheDir) }
        // Who is root only in a namespace of its own may not write there.
        if geteuid() == 0, access("/var/cache", W_OK) == 0 { return "/var/cache/atoll" }
        let environment = ProcessInfo.processInfo.environment
        // An empty or relative one does not count (XDG Base Directory Specification).
        if let own = environment["XDG_CACHE_HOME"], own.hasPrefix("/") { return own + "/atoll" }
        return (environment["HOME"] ?? "/tmp/atoll-\(geteuid())") + "/.cache/atoll"
    }

    /// Nil where none is asked for, or it can not be had: a mount without it is slower, and not wrong.
    func open(beside point: MountPoint) -> ChunkCache? {
        guard let limit = try? limit() else { return nil }
        let directory = directory
        // Its own mount would wait for itself.
        guard !(MountPoint(directory).path + "/").hasPrefix(point.path + "/") else {
            Terminal.error("warning: the disk cache is disabled: \(Terminal.escaped(directory)) is inside the mount")
            return nil
        }
        do throws(MountFailure) { return try ChunkCache(directory: directory, limit: limit) } catch {
            Terminal.error("warning: the disk cache is disabled: \(Terminal.escaped(error.description))")
            return nil
        }
    }
}
