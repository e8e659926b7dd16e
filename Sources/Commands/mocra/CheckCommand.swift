// `mocra check`: validates module files, and prints their workflows or all their errors.
import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine

struct CheckCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check",
        abstract:
            "Validate module files and print their workflows.",
        discussion: """
            Checks the modules and the configuration sections without fetching anything. Reports every \
            error with its file, line and key, and exits with code 2 if there is one.

            Example: mocra check books.toml
            """)

    @Argument(help: ArgumentHelp("TOML or YAML (.yaml, .yml) files.", valueName: "file"))
    var files: [String]

    func run() throws {
        var isRight = true
        for file in files {
            do throws(FileFaults) {
                let modules = try DeclaredModule.read(path: file)
                var layers = ConfigurationLayers()
                layers.registry = .commandLine
                layers.read(file: file)
                _ = try layers.finish()
                for warning in modules.flatMap(\.seedWarnings) { Terminal.printError("warning: \(warning)") }
                for module in modules { print(module.graph) }
            } catch {
                Terminal.printError(error.description)
                isRight = false
            }
        }
        if !isRight { throw ExitError(ExitError.wrongUse) }
    }
}
