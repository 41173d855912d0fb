import APIClient
import Console
import Foundation
import LocalCluster
import Primitives

extension FilesystemVerb {
    /// A subcommand on the file system `name`, ready to paste into a shell. `path` begins with a slash.
    func commandLine(_ subcommand: String, _ name: String, _ path: String, _ options: [String] = []) -> String {
        let words: [String] = ["atoll", kind.word, subcommand, name, path] + options + targetOptions
        return words.map { Self.quoted($0) }.joined(separator: " ")
    }

    /// Control characters must not reach the terminal, so a word that has any takes the form `$'…'`.
    private static func quoted(_ word: String) -> String {
        guard Terminal.escaped(word) != word else { return ShellWords.line([word]) }
        let escaped: [String] = word.utf8.map { (byte: UInt8) -> String in
            let isPlain: Bool = (0x20..<0x7f).contains(byte) && byte != UInt8(ascii: "'") && byte != UInt8(ascii: "\\")
            return isPlain ? String(UnicodeScalar(byte)) : String(format: "\\%03o", Int32(byte))
        }
        return "$'" + escaped.joined() + "'"
    }

    /// The options that select the same cluster, environment and region again.
    private var targetOptions: [String] {
        let variables: [String: String] = ProcessInfo.processInfo.environment
        var environment: String = target.environment
        if variables["ATOLL_WORKSPACE"] != nil, !environment.contains("/") { environment = "default/\(environment)" }
        var words: [String] = []
        if environment != "main" || variables["ATOLL_ENVIRONMENT"] != nil { words += ["--env", environment] }
        if let directory = target.cluster.dataDirectory { words += ["--data-dir", LocalFiles.absolute(directory)] }
        if let endpoint = target.cluster.endpoint { words += ["--endpoint", endpoint] }
        if let file = target.cluster.tokenFile { words += ["--token-file", LocalFiles.absolute(file)] }
        if let file = ClientTrust.defaultFile { words += ["--ca-file", LocalFiles.absolute(file)] }
        if let region = target.region { words += ["--region", region] }
        return words
    }
}
