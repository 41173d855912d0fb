import APISchema

/// The result of one check.
package struct Finding: Sendable, JSONEncodable {
    /// The raw values are those of `--json`.
    package enum Grade: String, Sendable {
        case good = "ok"
        /// Needs no action.
        case note
        /// Works, but is degraded or at risk.
        case doubtful
        case wrong

        package var label: String {
            switch self {
            case .good: "OK"
            case .note: "NOTE"
            case .doubtful: "WARN"
            case .wrong: "FAIL"
            }
        }
    }

    package let grade: Grade
    package let what: String
    /// What was found and, where it is not good, what to do.
    package let text: String

    init(_ grade: Grade, _ what: String, _ text: String) {
        self.grade = grade
        self.what = what
        self.text = text
    }

    func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("grade", grade.rawValue)
            $0.field("what", what)
            $0.field("text", text)
        }
    }
}
