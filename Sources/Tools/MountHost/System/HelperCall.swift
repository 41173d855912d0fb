import Console

/// A call of this program by mount(8) or umount(8), in the syntax that their manual pages give under "External helpers".
package struct HelperCall: Sendable {
    enum Tool: String, Sendable {
        case mount = "mount.fuse.atoll"
        case umount = "umount.fuse.atoll"
        /// Without the first link, mount(8) runs libfuse's helper, which runs `atoll SOURCE MOUNTPOINT -o OPTIONS`.
        case mountFuse = "mount.fuse"
    }

    /// The exit code of both commands for a failed mount or unmount.
    private static let failureCode: Int32 = 32

    let tool: Tool
    private(set) var operands: [String] = []
    private(set) var flags: Set<Character> = []
    /// The elements of `-o`.
    private(set) var options: [String] = []

    /// Nil for an ordinary command line. `arguments` begin with the program's name.
    package init?(_ arguments: [String]) throws {
        if let named = arguments.first?.split(separator: "/").last.flatMap({ Tool(rawValue: String($0)) }) {
            tool = named
        } else if arguments.count == 5, arguments[1].contains("/"), arguments[3] == "-o" {
            tool = .mountFuse
        } else {
            return nil
        }
        let (letters, syntax) = tool == .umount ? ("flnrv", "MOUNTPOINT") : ("fnsv", "SOURCE MOUNTPOINT [-o OPTIONS]")
        let name = tool.rawValue
        func misuse(_ cause: String) -> CommandFailure { CommandFailure(name, "", cause, hint: "it takes \(syntax) [-\(letters)]") }
        var rest = arguments.dropFirst()
        while let word = rest.popFirst() {
            if word == "-t" || word == "-o" && tool != .umount {
                guard let value = rest.popFirst() else { throw misuse("\(word) needs a value") }
                if word == "-o" { options += Self.split(value) }
            } else if word.hasPrefix("-") {
                guard word.dropFirst().allSatisfy(letters.contains) else { throw misuse("\(word) is not supported") }
                flags.formUnion(word.dropFirst())
            } else {
                operands.append(word)
            }
        }
        guard operands.count == (tool == .umount ? 1 : 2) else { throw misuse("wrong number of arguments") }
    }

    /// `validate` returns the error in arguments of `atoll mount`, if there is one.
    package func run(validate: ([String]) -> String?) async throws {
        CommandLine.verb = tool == .umount ? "unmount" : "mount"
        let helper = tool == .umount ? nil : try MountHelper(self, validate: validate)
        do {
            if let helper { return try await helper.run() }
            try await Unmount.runAsHelper(MountPoint(operands[0]), lazy: flags.contains("l"), force: flags.contains("f"))
        } catch var failure as CommandFailure {
            failure.exitCode = Self.failureCode
            throw failure
        }
    }

    /// A comma between double quotes belongs to its value.
    private static func split(_ list: String) -> [String] {
        var (options, isQuoted) = ([""], false)
        for character in list {
            switch character {
            case "\"": isQuoted.toggle()
            case "," where !isQuoted: options.append("")
            default: options[options.count - 1].append(character)
            }
        }
        return options.filter { !$0.isEmpty }
    }
}
