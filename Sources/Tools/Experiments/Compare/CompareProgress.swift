import Console
import Foundation
import Synchronization

/// The progress of a comparison on standard error: one line that updates on a terminal, otherwise a line per step.
/// A message's text before its first colon names its step.
struct CompareProgress: Sendable {
    /// Shared, like standard error itself.
    private static let lastStep = Mutex("")

    let verbose: Bool
    private var updatesInPlace: Bool { Terminal.errorIsTerminal && !verbose }

    /// A warning stays on the screen.
    func show(_ text: String) {
        let line = Terminal.escaped(text)
        guard !verbose, !text.hasPrefix("warning:") else {
            clear()
            return Terminal.error(line)
        }
        guard updatesInPlace else {
            let step = String(text.prefix { $0 != ":" })
            if Self.lastStep.withLock({ exchange(&$0, with: step) }) != step { Terminal.error(line) }
            return
        }
        // Line wrapping is off meanwhile: a wrapped line could not be replaced.
        Terminal.progress("\u{1b}[?7l\(line)\u{1b}[?7h")
    }

    func clear() { if updatesInPlace { Terminal.progress("") } }
}
