// `mocra config …`: validates, shows, documents and migrates configuration.
import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraNode

struct ConfigurationCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Validate, inspect and migrate configuration.",
        discussion: """
            Command-line flags override environment variables such as MOCRA_POLITENESS__DELAY_MS, which \
            override the configuration file.

            Example: mocra config check mocra.toml
            Example: mocra config show mocra.toml --set politeness.delay_ms=250
            """,
        subcommands: [Check.self, Show.self, Plan.self, Schema.self, Reference.self, Migrate.self])

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Validate configuration files and report all errors.",
            discussion: """
                Also validates the modules that each file declares. A file with a name or other node \
                settings must pass the start-up checks of mocra run, except for free ports and stored data. \
                Exits with code 2 if a file is invalid.

                Example: mocra config check mocra.toml
                """)

        @Argument(
            help: ArgumentHelp("TOML or YAML files. The extension selects the format.", valueName: "file"))
        var files: [String]
        @Option(
            name: .long, parsing: .unconditionalSingleValue,
            help: ArgumentHelp("Override a configuration key. Repeatable.", valueName: "key=value"))
        var set: [String] = []
        @Flag(help: "Do not warn about a node's file without modules, for a program that has its own.")
        var embedded = false

        func run() async throws {
            var isRight = true
            for file in files {
                do {
                    try await check(file)
                } catch {
                    Terminal.printError((error as? ExitError)?.message ?? "\(file): \(error)")
                    isRight = false
                }
            }
            if !isRight { throw ExitError(ExitError.wrongUse) }
        }

        private func check(_ file: String) async throws {
            let node = try NodeFile(file, set: set)
            let layers = node.layers
            let declaresNone = node.isForNode && node.modules.isEmpty
            var warnings =
                node.isForNode
                ? try await NodeValidation.check(
                    layers, modules: node.enabledModules, isEmbedded: embedded || declaresNone)
                : layers.configuration.warnings
            let hasBuiltIn = layers.configuration.jobs.isEnabled || layers.configuration.api.scrape
            if declaresNone, !embedded, !hasBuiltIn {
                warnings.append(
                    "no module is declared: mocra run needs one in [[modules]]; if your program has its own,"
                        + " pass --embedded")
            }
            let count = EngineConfiguration.keys.count { layers.source(of: $0.name) != .builtIn }
            let name = layers.name.map { " \($0);" } ?? ""
            let hint = node.isForNode ? "" : " (for mocra crawl; mocra run needs a name)"
            print("\(file): valid;\(name) keys set: \(count), modules: \(node.modules.count)\(hint)")
            for module in node.modules { print(module.graph) }
            for warning in warnings { Terminal.printError("warning: \(file): \(warning)") }
        }
    }

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show", abstract: "Print each key's effective value and its source.",
            discussion: "Example: mocra config show mocra.toml --changed")

        @Argument(
            help: ArgumentHelp(
                "Configuration file. If omitted, only defaults, the environment and --set apply.",
                valueName: "file"))
        var file: String?
        @Option(
            name: .long, parsing: .unconditionalSingleValue,
            help: ArgumentHelp("Override a configuration key. Repeatable.", valueName: "key=value"))
        var set: [String] = []
        @Flag(help: "Show only keys that were set explicitly.")
        var changed = false

        func run() throws {
            var layers = ConfigurationLayers(file: file)
            try layers.set(set)
            for line in layers.lines(changed: changed) { print(line) }
        }
    }

    struct Plan: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "plan", abstract: "Print the thread counts and memory budgets for this machine.",
            discussion: "Example: mocra config plan mocra.toml")

        @Argument(help: ArgumentHelp("Configuration file.", valueName: "file"))
        var file: String?
        @Option(
            name: .long, parsing: .unconditionalSingleValue,
            help: ArgumentHelp("Override a configuration key. Repeatable.", valueName: "key=value"))
        var set: [String] = []

        func run() throws {
            var layers = ConfigurationLayers(file: file)
            try layers.set(set)
            let plan = layers.configuration.resources
            let usable = plan.resources
            print(
                "\(HumanText.count(usable.cpus, "CPU")), \(usable.memoryBytes >> 20) MiB of memory,"
                    + " \(usable.descriptors) descriptors"
                    + (usable.threads == .max ? "\n" : ", \(usable.threads) threads\n"))
            for budget in plan.budgets { printRow(budget.name, budget.count, budget.bytes) }
            printRow("total", nil, plan.totalBytes)
            printRow("margin", nil, usable.memoryBytes - plan.totalBytes)
            printRow("  for converters", plan.converters, plan.converters * plan.converterBytes)
            for warning in layers.configuration.warnings { Terminal.printError("warning: \(warning)") }
        }

        private func printRow(_ name: String, _ count: Int?, _ bytes: Int) {
            var line = name
            for (cell, end) in [(count?.description ?? "", 28), ("\(bytes >> 20) MiB", 42)] {
                line += TextTable.right(" " + cell, end - line.count)
            }
            print(line)
        }
    }

    struct Schema: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "schema", abstract: "Print the configuration's JSON Schema, for editors.",
            discussion: "Example: mocra config schema > mocra.schema.json")

        func run() throws { print(EngineConfiguration.schema) }
    }

    struct Migrate: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "migrate",
            abstract: "Convert a configuration file from the Rust mocra.",
            discussion: """
                Writes the converted file to standard output and lists unsupported settings on standard \
                error.

                Example: mocra config migrate config.toml > mocra.toml
                """)

        @Argument(help: ArgumentHelp("Configuration file of Rust mocra 0.3 or 0.4.", valueName: "file"))
        var file: String

        func run() throws {
            do throws(FileFaults) {
                let migration = try ConfigurationMigration(path: file)
                print(migration.text, terminator: "")
                for line in migration.dropped { Terminal.printError("not migrated: \(line)") }
            } catch {
                throw ExitError(ExitError.wrongUse, error.description)
            }
        }
    }

    struct Reference: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "reference",
            abstract: "Print the configuration reference as Markdown.",
            discussion: "Example: mocra config reference | less")

        @Flag(help: "Print the warning codes instead.")
        var warnings: Bool = false

        func run() throws {
            print(warnings ? WarningCode.reference : EngineConfiguration.reference, terminator: "")
        }
    }
}
