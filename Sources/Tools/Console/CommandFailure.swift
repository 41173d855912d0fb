package import FileAPI

/// Why a verb failed, in one line.
package struct CommandFailure: Error, CustomStringConvertible {
    /// What was asked, such as `volume put`.
    package var operation: String
    /// Of what.
    package var object: String
    package var cause: String
    /// What to do next.
    package var hint = ""
    /// 1 failed, 2 usage or already exists.
    package var exitCode: Int32 = 1
    /// The API's code, if a node reported the failure.
    package var code: FileFailure.Code?
    /// Whether the cluster was unreachable, so that a later attempt may succeed.
    package var isTemporary = false
    /// For callers that handle the failure. It is not printed.
    package var reason: Reason?
    package enum Reason: Sendable { case unknownName, filesystemNotSaved }

    package init(
        _ operation: String, _ object: String, _ cause: String, hint: String = "", exitCode: Int32 = 1, isTemporary: Bool = false,
        reason: Reason? = nil
    ) {
        self.operation = operation
        self.object = object
        self.cause = cause
        self.hint = hint
        (self.exitCode, self.isTemporary, self.reason) = (exitCode, isTemporary, reason)
    }

    package init(_ failure: FileFailure, _ operation: String? = nil) {
        // Avoids "volume tag tag 'x'".
        let repeatsNoun = operation?.hasSuffix(" tag") == true && failure.object.hasPrefix("tag '")
        let object = repeatsNoun ? String(failure.object.dropFirst(4)) : failure.object
        self.init(operation ?? failure.operation, object, failure.cause, hint: failure.hint)
        code = failure.code
        isTemporary = failure.code == .unavailable || failure.code == .timedOut
        speakOfTheCommandLine(failure)
        switch failure.code {
        case .exists, .invalid, .nameTooLong, .outOfRange: exitCode = 2
        // The name is taken, if by another kind.
        case .wrongKind: exitCode = takesName ? 2 : 1
        default: exitCode = 1
        }
    }

    /// Whether the verb gives a new thing a name.
    private var takesName: Bool { operation.hasSuffix(" create") || operation.hasSuffix(" clone") }

    /// What nodes say is for all front ends: the words of the API, and kinds that the verb names already.
    private mutating func speakOfTheCommandLine(_ failure: FileFailure) {
        if failure.has(.malformedRequest) {
            object = object.replacing("_", with: " ")
            hint = "see `atoll \(CommandLine.verb) --help`"
        }
        for (word, noun) in [("volume", "volume"), ("nfs", "network file system")] where operation.hasPrefix("\(word) ") {
            if object.hasPrefix("\(noun) '") { object = String(object.dropFirst(noun.count + 1)) }
        }
        let known = "it already exists as "
        if !takesName, cause.hasPrefix(known) { cause = "it is \(cause.dropFirst(known.count))" }
    }

    package static func usage(_ operation: String, _ object: String, _ cause: String, hint: String = "") -> CommandFailure {
        CommandFailure(operation, object, cause, hint: hint, exitCode: 2)
    }

    package var description: String {
        let subject = [operation, Terminal.shortened(object)].filter { !$0.isEmpty }.joined(separator: " ")
        return "\(subject): \(cause)" + (hint.isEmpty ? "" : "; \(hint)")
    }
}

extension FileFailure {
    /// As of `name`, where the node speaks of its catalog, in which names are kept.
    package func naming(_ name: String) -> FileFailure {
        guard isAbout("catalog") else { return self }
        return FileFailure(code, operation: operation, object: name, cause: cause, hint: hint, reason: reason)
    }
}
