import Testing

@testable import ArgumentParser
@testable import atoll

/// The argument parser's own checks of the commands, such as that no two options have the same name.
@Suite struct DeclarationTests {
    private struct Ambiguous: ParsableCommand {
        @OptionGroup var output: OutputOptions
        @Flag var json = false
    }

    private func validate(_ command: any ParsableCommand.Type) throws {
        try command._validate(parent: nil)
        for subcommand in command.configuration.subcommands { try validate(subcommand) }
        // The parser validates a group only when it is asked to.
        try validateGroups(of: command)
    }

    private func validateGroups(of type: any ParsableArguments.Type) throws {
        for case let group as any Group in Mirror(reflecting: type.init()).children.map(\.value) {
            try group.members._validate(parent: nil)
            try validateGroups(of: group.members)
        }
    }

    @Test func everyCommandIsValid() throws { try validate(Atoll.self) }

    @Test func aRepeatedNameIsCaught() { #expect(throws: (any Error).self) { try validate(Ambiguous.self) } }
}

private protocol Group { var members: any ParsableArguments.Type { get } }

extension OptionGroup: Group { fileprivate var members: any ParsableArguments.Type { Value.self } }
