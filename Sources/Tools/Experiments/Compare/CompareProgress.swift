import Console
import Foundation

/// The progress of a comparison on standard error: one line that updates on a terminal, otherwise a line per step.
struct CompareProgress: Sendable {
    private let updatesInPlace: Bool

    init(verbose: Bool) { updatesInPlace = Terminal.errorIsTerminal && !verbose }

    /// A warning stays on the screen.
    func show(_ text: String) {
        let line = Terminal.escaped(text)
        guard updatesInPlace, !text.hasPrefix("warning:") else {
            clear()
            return Terminal.error(line)
        }
        // Line wrapping is off meanwhile: a wrapped line could not be replaced.
        Terminal.progress("\u{1b}[?7l\(line)\u{1b}[?7h")
    }

    func clear() { if updatesInPlace { Terminal.progress("") } }
}
