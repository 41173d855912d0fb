package import APISchema
import Console
import Foundation

/// A node's process, told apart from any later process of the same number by its start time.
package struct NodeProcess: Sendable, Hashable {
    package var pid: Int32
    /// Clock ticks after boot (field 22 of `/proc/PID/stat`), and the boot.
    package var startTime: UInt64
    package var boot: String

    package enum State: Sendable { case running, paused, gone }

    package init(pid: Int32, startTime: UInt64, boot: String) {
        self.pid = pid
        self.startTime = startTime
        self.boot = boot
    }

    package static func current() -> NodeProcess {
        NodeProcess(pid: getpid(), startTime: stat(of: getpid())?.startTime ?? 0, boot: bootID)
    }

    static let bootID: String = {
        let text = (try? LocalFiles.text("/proc/sys/kernel/random/boot_id")) ?? ""
        return text.trimmingCharacters(in: .whitespacesAndNewlines)
    }()

    private static func stat(of pid: pid_t) -> (state: Character, startTime: UInt64, threads: Int)? {
        guard let text = try? LocalFiles.text("/proc/\(pid)/stat"), let end = text.lastIndex(of: ")") else { return nil }
        // The name in parentheses may hold spaces: fields count from behind it, the state being the third.
        let fields = text[text.index(after: end)...].split(separator: " ")
        guard fields.count > 19, let state = fields[0].first, let start = UInt64(fields[19]) else { return nil }
        return (state, start, Int(fields[17]) ?? 1)
    }

    package var state: State {
        guard boot == Self.bootID, let now = Self.stat(of: pid), now.startTime == startTime else { return .gone }
        switch now.state {
        // The main thread can exit first. Ports and file locks are released only with the last thread.
        case "Z", "X": return now.threads > 1 ? .running : .gone
        case "T", "t": return .paused
        default: return .running
        }
    }

    /// Sends a signal, if it still is this process.
    @discardableResult package func signal(_ number: Int32) -> Bool { state != .gone && kill(pid, number) == 0 }

    /// Waits until it is gone; false where it is not within the bound.
    package func waitUntilGone(_ bound: Duration) async -> Bool {
        let clock = ContinuousClock()
        let end = clock.now + bound
        while state != .gone {
            guard clock.now < end else { return false }
            // A child of this process stays a zombie until it is waited for.
            var status: Int32 = 0
            waitpid(pid, &status, WNOHANG)
            try? await Task.sleep(for: .milliseconds(20))
        }
        return true
    }

    /// Sends SIGTERM, also to a paused process, and SIGKILL after `grace`. Returns false if it had to be killed.
    @discardableResult func terminate(grace: Duration) async -> Bool {
        signal(SIGTERM)
        signal(SIGCONT)
        if await waitUntilGone(grace) { return true }
        signal(SIGKILL)
        _ = await waitUntilGone(.seconds(5))
        return false
    }
}

/// `node.json`: what a node tells when it is ready. It counts in the directory only where it was written, which may
/// have been moved meanwhile: a copy of a directory has no processes.
package struct ReadyFile: Sendable {
    package var process: NodeProcess
    var id: UInt64
    package var endpoints: [Endpoint]

    package init(process: NodeProcess, id: UInt64, endpoints: [Endpoint]) {
        self.process = process
        self.id = id
        self.endpoints = endpoints
    }

    /// Device and number of the directory of a file.
    private static func place(_ path: String) -> String {
        var status = stat()
        guard stat(folder(of: path), &status) == 0 else { return "" }
        return "\(status.st_dev):\(status.st_ino)"
    }

    private static func folder(of path: String) -> String { (LocalFiles.absolute(path) as NSString).deletingLastPathComponent }

    /// Each mount of an overlayfs has its own device and inode numbers, but the same birth times.
    private static func isOriginal(_ json: JSON, at path: String) -> Bool {
        json["place"]?.text == place(path) || json["born"]?.text.map { $0 == birth(path) } == true
    }

    private static func birth(_ path: String) -> String? { LocalFiles.birthTime(folder(of: path)).map { String($0) } }

    func endpoint(_ name: String) -> String? { endpoints.first { $0.name == name }?.address }

    package func write(to path: String) throws {
        let text = JSONWriter.text { writer in
            writer.object {
                $0.field("id", id)
                $0.field("pid", Int(process.pid))
                $0.field("start_time", process.startTime)
                $0.field("boot", process.boot)
                $0.field("place", Self.place(path))
                if let birth = Self.birth(path) { $0.field("born", birth) }
                $0.field("endpoints", endpoints: endpoints)
            }
        }
        try LocalFiles.write(text + "\n", to: path)
    }

    /// Nil where there is none, or it can not be read: the node is not ready.
    package static func read(_ path: String) -> ReadyFile? {
        guard let bytes = try? LocalFiles.read(path), let json = try? JSONParser.parse(bytes), let pid = json["pid"]?.int64,
            let start = json["start_time"]?.uint64, let boot = json["boot"]?.text, let id = json["id"]?.uint64,
            let endpoints = try? json.endpoints("endpoints"), isOriginal(json, at: path)
        else { return nil }
        return ReadyFile(
            process: NodeProcess(pid: pid_t(truncatingIfNeeded: pid), startTime: start, boot: boot), id: id, endpoints: endpoints)
    }
}
