import Console
import Foundation
import MountHost
import Synchronization

/// Observes one mount without ever blocking on it.
final class MountMonitor: Sendable {
    private static let logLimit: off_t = 1 << 20

    private let mount: PodMount
    private let logOffset: Mutex<off_t>
    private let measurement = Mutex<(isRunning: Bool, reply: MounterReply?)>((false, nil))

    init(_ mount: PodMount) {
        self.mount = mount
        // A mount may have written to its log while no mounter ran.
        logOffset = Mutex((try? LocalFiles.text(mount.logOffsetFile)).flatMap { off_t($0) } ?? 0)
    }

    /// Copies the new lines of the mount's log to the mounter's, and empties a log that has grown large. Returns the events among them.
    func forwardLog() -> [PodNotice] {
        logOffset.withLock { offset in
            guard FileStatus(mount.log)?.size ?? 0 > offset, let bytes = try? LocalFiles.read(mount.log) else { return [] }
            let lines = bytes.dropFirst(Int(offset)).split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
            for line in lines { Terminal.error("\(mount): \(line)") }
            if lines.contains(where: { $0.hasPrefix(MountNotice.tokenReplaced.rawValue) }) { mount.forgetFormerToken() }
            offset = off_t(bytes.count)
            if offset > Self.logLimit, truncate(mount.log, 0) == 0 { offset = 0 }
            try? LocalFiles.write("\(offset)", to: mount.logOffsetFile)
            return lines.compactMap(notice)
        }
    }

    private func notice(in line: String) -> PodNotice? {
        guard let pod = mount.order.pod, let kind = MountNotice.allCases.first(where: { line.hasPrefix($0.rawValue) }) else { return nil }
        let message = "\(mount.order.label): \(line.dropFirst(kind.rawValue.count).prefix(900))"
        switch kind {
        case .conflict: return PodNotice(pod: pod, reason: "VolumeConflict", message: message)
        case .tokenRefused: return PodNotice(pod: pod, reason: "TokenNotReplaced", message: message)
        case .tokenReplaced: return PodNotice(pod: pod, reason: "TokenReplaced", message: message, isWarning: false)
        }
    }

    /// statvfs(3) blocks while the cluster is unreachable, so it has a thread of its own, and at most one.
    func statistics() async -> MounterReply {
        guard mount.isPublished else { return MounterReply(problem: "the mount process is not running") }
        if !measurement.withLock({ exchange(&$0, with: (true, nil)).isRunning }) {
            Thread.detachNewThread { [self] in
                let reply = measure()
                measurement.withLock { $0 = (false, reply) }
            }
        }
        for _ in 0..<500 {
            if let reply = measurement.withLock({ $0.reply }) { return reply }
            try? await Task.sleep(for: .milliseconds(10))
        }
        return MounterReply(problem: "the cluster does not respond")
    }

    private func measure() -> MounterReply {
        var found = statvfs()
        guard statvfs(mount.order.target, &found) == 0 else { return MounterReply(problem: "the mount fails: \(MountPoint.words)") }
        func usage(total: UInt, free: UInt, unit: UInt) -> MounterReply.Usage {
            func scaled(_ count: UInt) -> UInt64 { UInt64(Int64(clamping: UInt128(count) * UInt128(unit))) }
            return MounterReply.Usage(available: scaled(free), total: scaled(total), used: scaled(total - min(total, free)))
        }
        return MounterReply(
            bytes: usage(total: found.f_blocks, free: found.f_bavail, unit: found.f_frsize),
            inodes: usage(total: found.f_files, free: found.f_ffree, unit: 1), problem: mount.loss)
    }
}
