import Testing

// tidy: allow arrow because this test runs the checks of that library
@testable import ArgumentParser
@testable import mocra
@testable import mocra_bench

/// ArgumentParser's checks for duplicate names, ambiguous positional arguments and flags that cannot be
/// turned off. `scripts/swiftc` removes them from debug builds, where they would run in every command.
@Suite("Command declarations")
struct CommandDeclarationTests {
    private struct Group: ParsableArguments {
        @Option var depth = 0
    }

    private struct Duplicate: ParsableCommand {
        @OptionGroup var group: Group
        @Option var depth = 0
    }

    private func commands(below root: any ParsableCommand.Type) -> [any ParsableCommand.Type] {
        [root] + root.configuration.subcommands.flatMap(commands)
    }

    @Test func `every command is valid`() {
        let all = commands(below: mocra.Mocra.self) + commands(below: MocraBench.self)
        #expect(all.count > 50)
        for command in all {
            #expect(throws: Never.self, "\(command)") { try command._validate(parent: nil) }
        }
    }

    @Test func `a name that an option group also has is found`() {
        #expect(throws: (any Error).self) { try Duplicate._validate(parent: nil) }
    }
}
