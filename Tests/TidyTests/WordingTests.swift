import Foundation
import Testing

/// Code decides by `FileFailure.Reason`, never by an error's text.
@Suite struct WordingTests {
    private static let exempt: Set = [
        "FileFailure+ReleasedForm.swift",
        // These only reword a message for the terminal.
        "CommandFailure.swift", "FailureNames.swift",
        // This reads the text of a TLS library.
        "BucketConnection.swift",
        // These compare two messages, to log each only once.
        "MountHelper.swift", "ServerCertificate.swift",
    ]

    /// The lines that compare or search an error's text. It recognises an error by its variable's name or by the field.
    private static func decisions(in source: String) throws -> [String] {
        let field = #"(?:operation|object|cause|hint|message|description)"#
        let ofError = #"\b(?:\w*(?:[fF]ailure|[eE]rror)|failed|refusal|problem)[?!]?\."# + field
        let search = #"(?:\.lowercased\(\))?\??\.(?:contains|hasPrefix|hasSuffix|starts|split|range|firstRange|\w+Match)\b"#
        let patterns = [
            #"(?:\#(ofError)|\b(?:cause|hint)|"\\\((?:failure|error)\)")\#(search)"#,
            #"\#(ofError) [!=]= (?!nil|\.)"#,
            #"\b(?:cause|hint) [!=]= (?:"|[A-Z])"#,
            #"" [!=]= \#(ofError)"#,
            #"(?:switch |\.contains\()\#(ofError)(?: \{|\))"#,
            #"\bcode == \.\w+(?: &&|,) (?:\$0\.)?\#(field)(?: [!=]= "|\#(search))"#,
        ]
        let regex = try NSRegularExpression(pattern: patterns.joined(separator: "|"))
        let text = NSString(string: source)
        return regex.matches(in: source, range: NSRange(location: 0, length: text.length)).map {
            text.substring(with: text.lineRange(for: $0.range))
        }
    }

    // The simulation's checkers are tests: they check what a message promises.
    @Test(arguments: (ImportTests.table.keys + ["atoll"]).filter { $0 != "Simulation" }.sorted())
    func noDecisionReadsAnErrorsText(target: String) throws {
        for file in ImportTests.sources(target) where !Self.exempt.contains(file.lastPathComponent) {
            let found = try Self.decisions(in: String(contentsOf: file, encoding: .utf8))
            #expect(found.isEmpty, "\(file.lastPathComponent): add a FileFailure.Reason for \(found)")
        }
    }

    @Test(arguments: [
        #"if error.operation == "POST" {"#, #"failure?.object != name"#, #"$0.hint.hasSuffix(mark)"#, #"cause == Self.lockLoss"#,
        #"code == .busy && object.hasPrefix("session ")"#, #""\(error)".contains("disk")"#, #"switch error.hint {"#,
        #"["a"].contains(lastFailure.cause)"#, #""a" == error.message"#,
    ])
    func aDecisionIsFound(line: String) throws { #expect(try Self.decisions(in: line).count == 1) }

    /// Programs of feature level 24 compare these texts, and so does the decoder of the released form. They are written where no constant of FileAPI is used.
    @Test(arguments: [
        ("APISchema", #"operation: "decode""#),
        ("Catalog", #""Invalid \(kind.objectWord) name: "#),
        ("Catalog", #""unknown region '"#),
        ("Catalog", #""environment \(name)", "there is no such environment""#),
        ("Catalog", #""choose another name, or delete it with "#),
        ("Catalog", #""it already exists as "#),
        ("Namespace", #""the file system may hold \(limit) inodes""#),
        ("Namespace", #""the file system may hold \(limit) bytes""#),
        ("NodeCore", #"object: "session \(id.rawValue)", cause: "it has ended""#),
        ("NodeCore", #".busy, operation: "use", object: "'\(record.label)'""#),
        ("NodeCore", #"object: "catalog""#),
        ("HTTPAPI", #"object: "session \(session.rawValue)", cause: "this token did not open it""#),
        ("HTTPAPI", #"cause: "it is no id of a file system""#),
        ("HTTPAPI", #"cause: error.cause, hint: "send it again""#),
        ("MountHost", #""commit at the end of the mount""#),
    ])
    func releasedTextIsKept(target: String, text: String) throws {
        #expect(try ImportTests.sources(target).contains { try String(contentsOf: $0, encoding: .utf8).contains(text) })
    }
}
