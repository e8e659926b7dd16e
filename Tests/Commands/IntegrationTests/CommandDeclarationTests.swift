import Testing

// tidy: allow arrow because this test runs the checks of that library
@testable import ArgumentParser
@testable import mocra
@testable import mocra_bench

private protocol AnyOptionGroup {
    var valueType: any ParsableArguments.Type { get }
}

extension OptionGroup: AnyOptionGroup {
    fileprivate var valueType: any ParsableArguments.Type { Value.self }
}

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

    private func withGroups(_ type: any ParsableArguments.Type) -> [any ParsableArguments.Type] {
        let groups = Mirror(reflecting: type.init()).children.compactMap { $0.value as? any AnyOptionGroup }
        return [type] + groups.flatMap { withGroups($0.valueType) }
    }

    @Test func `every command and option group is valid`() {
        let all = commands(below: mocra.Mocra.self) + commands(below: MocraBench.self)
        #expect(all.count > 50)
        for type in all.flatMap({ withGroups($0) }) {
            #expect(throws: Never.self, "\(type)") { try type._validate(parent: nil) }
        }
    }

    /// Deriving a name from its type makes Swift's runtime read all conformance records four times.
    @Test func `every command states its name`() {
        for command in commands(below: mocra.Mocra.self) {
            #expect(command.configuration.commandName != nil, "\(command)")
        }
    }

    @Test func `validation rejects a flag that a command and its option group both declare`() {
        #expect(withGroups(Duplicate.self).count == 2)
        #expect(throws: (any Error).self) { try Duplicate._validate(parent: nil) }
    }
}
