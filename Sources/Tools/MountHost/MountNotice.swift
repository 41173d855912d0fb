import Console

/// Lines of a mount's log that the CSI mounter turns into events of a pod. It reads the logs of older mounts, so the prefixes are fixed.
package enum MountNotice: String, CaseIterable, Sendable {
    case conflict = "warning: conflict: "
    case tokenReplaced = "token replaced: "
    case tokenRefused = "warning: token not replaced: "

    func line(_ text: String) -> String { rawValue + Terminal.escaped(text) }
}
