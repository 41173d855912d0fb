import Console
import SettingsFiles
import Workloads

/// Reads the patterns of `--exclude` and `--exclude-from`.
///
/// rsync's filter rules are refused. They are valid gitignore patterns that match something else, and rsync orders and anchors its rules
/// differently, so they cannot be translated line by line.
enum PatternSyntax {
    private static let ruleNames: Set<String> = [
        "exclude", "include", "merge", "dir-merge", "hide", "show", "protect", "risk", "H", "S", "P", "R",
    ]

    static func pattern(argument: String) throws -> [UInt8] {
        if isRsyncPattern(argument) { throw refusal(argument, at: "--exclude") }
        return RawArguments.originals(of: argument).first ?? Array(argument.utf8)
    }

    /// The lines of a file, without comments and trailing spaces.
    static func patterns(inFile path: String) throws -> [[UInt8]] {
        let lines: [ArraySlice<UInt8>] = Array(try text(of: path).utf8).split(
            separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        var patterns: [[UInt8]] = []
        for (index, whole) in lines.enumerated() {
            let place: String = "\(path):\(index + 1)"
            // Windows PowerShell appends UTF-16 to a file of any encoding.
            guard !whole.contains(0) else {
                throw CommandFailure.usage(CommandLine.verb, place, "it is not text", hint: "save the whole file as UTF-8")
            }
            // Files that were concatenated each bring their byte order mark.
            var bytes: ArraySlice<UInt8> = whole.starts(with: [0xef, 0xbb, 0xbf]) ? whole.dropFirst(3) : whole
            while bytes.last == UInt8(ascii: " "), !endsInEscape(bytes.dropLast()) { bytes.removeLast() }
            let line: String = String(decoding: bytes, as: UTF8.self)
            if line.isEmpty || isComment(line) { continue }
            if isRsyncPattern(line) || isRsyncRule(line) { throw refusal(line, at: place) }
            guard !hasWindowsSeparator(bytes) else {
                throw CommandFailure.usage(CommandLine.verb, place, "a backslash is an escape here", hint: "separate directories with /")
            }
            patterns.append(Array(bytes))
        }
        return patterns
    }

    private static func text(of path: String) throws -> String {
        let bytes: [UInt8] = try LocalFiles.read(path)
        do throws(SettingsError) { return try InputText.decode(bytes, name: path) } catch {
            throw CommandFailure.usage(CommandLine.verb, path, "it \(error.reason)", hint: error.hint)
        }
    }

    /// Whether a backslash escapes a letter or a digit inside the pattern, which has no other purpose.
    private static func hasWindowsSeparator(_ pattern: ArraySlice<UInt8>) -> Bool {
        pattern.indices.dropFirst(2).contains { index in
            let character: Character = Character(Unicode.Scalar(pattern[index]))
            return character.isASCII && (character.isLetter || character.isNumber) && endsInEscape(pattern[..<index])
        }
    }

    private static func endsInEscape(_ text: ArraySlice<UInt8>) -> Bool {
        text.reversed().prefix { $0 == UInt8(ascii: "\\") }.count % 2 == 1
    }

    /// `;name` is a comment to rsync and a pattern to git, so it does not count.
    private static func isComment(_ line: String) -> Bool {
        line.utf8.first == UInt8(ascii: "#") || line == ";" || line.hasPrefix("; ") || line.hasPrefix(";;")
    }

    /// The forms that rsync takes wherever it takes a pattern.
    private static func isRsyncPattern(_ text: String) -> Bool { text.hasPrefix("- ") || text.hasPrefix("+ ") || text.hasSuffix("/***") }

    /// The other lines of rsync's filter files: a rule's name or symbol, its modifiers, and a pattern.
    private static func isRsyncRule(_ line: String) -> Bool {
        if ["!", "-C", ":C"].contains(line) || [";", "-_", "+_"].contains(where: { line.hasPrefix($0) }) { return true }
        let word: Substring = line.prefix { $0 != " " }
        guard word.endIndex < line.endIndex, let symbol = word.first else { return false }
        let name: Substring = word.prefix { $0 != "," }
        if ruleNames.contains(String(name)) { return true }
        let modifiers: String = ",/!Csrpxenw-+"
        return "-+.:".contains(symbol) && word.dropFirst().allSatisfy { modifiers.contains($0) }
    }

    private static func refusal(_ line: String, at place: String) -> CommandFailure {
        CommandFailure.usage(
            CommandLine.verb, place, "`\(Terminal.escaped(Terminal.shortened(line)))` is rsync's syntax, not a gitignore pattern",
            hint: "write `PATTERN` to exclude, a later `!PATTERN` to include, `DIR/` for `DIR/***`, and # before a comment; "
                + "for a name that begins like this, put \\ before it")
    }
}
