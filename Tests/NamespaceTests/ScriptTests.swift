import Foundation
import Namespace
import TestSupport
import Testing

@Suite struct NamespaceScriptTests {
    @Test(arguments: Script.files()) func script(_ file: URL) throws {
        let interpreter = Interpreter()
        let differences = try Script.run(file) { command in try interpreter.run(command) }
        #expect(differences.isEmpty, "\(differences.joined(separator: "\n"))")
    }

    /// The commits of the first release, whose results must never change.
    @Test(arguments: Script.files(in: "Scripts/Replay")) func replay(_ file: URL) throws {
        let interpreter = Interpreter()
        interpreter.form = .original
        let differences = try Script.run(file) { command in try interpreter.run(command) }
        #expect(differences.isEmpty, "\(differences.joined(separator: "\n"))")
    }

    @Test func thereAreScripts() { #expect(Script.files().count >= 8 && Script.files(in: "Scripts/Replay").count >= 6) }
}
