package enum ShellWords {
    /// A command line that a POSIX shell splits into these words again.
    package static func line(_ words: [String]) -> String {
        words.map { word in
            let isBare = !word.isEmpty && word.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_./:=,+@%".contains($0)) }
            return isBare ? word : "'" + word.unicodeScalars.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
        }.joined(separator: " ")
    }
}
