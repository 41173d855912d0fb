import APISchema
import FileAPI
package import Primitives

package enum VersionText {
    /// A version, or the receipt that names it.
    package static func receipt(_ text: String, _ operation: String) throws -> VersionID {
        guard text.contains("{") else { return try read(text, operation) }
        guard let json = try? JSONParser.parse(Array(text.utf8)), let number = try? json.unsigned("version") else {
            throw CommandFailure.usage(
                operation, "--min-commit", "invalid receipt", hint: "pass the output of `atoll volume commit --json`")
        }
        return VersionID(number)
    }

    /// A version's number or a tag.
    package static func reference(_ text: String, _ operation: String) throws -> VersionReference {
        guard let reference = VersionReference(text) else {
            throw CommandFailure.usage(
                operation, text, "invalid version", hint: "give a tag, or a version number from `atoll volume history`, such as 3 or v3")
        }
        return reference
    }

    package static func read(_ text: String, _ operation: String) throws -> VersionID {
        guard let number = UInt64(text.hasPrefix("v") ? String(text.dropFirst()) : text) else {
            throw CommandFailure.usage(
                operation, text, "invalid version", hint: "give a version number from `atoll volume history`, such as 3 or v3")
        }
        return VersionID(number)
    }
}
