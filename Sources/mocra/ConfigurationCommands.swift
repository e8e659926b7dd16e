// `mocra config …`: a configuration file is checked, shown with where each value comes from, and described.
import ArgumentParser
internal import Foundation
internal import MocraEngine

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
        subcommands: [Check.self, Show.self, Schema.self, Reference.self, Migrate.self])

    struct Check: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Validate configuration files and report all errors.",
            discussion: """
                Also validates the modules that each file declares. Exits with code 2 if a file is invalid.

                Example: mocra config check mocra.toml
                """)

        @Argument(
            help: ArgumentHelp("TOML or YAML files. The extension selects the format.", valueName: "file"))
        var files: [String]

        func run() throws {
            var isRight = true
            for file in files {
                do throws(FileFaults) {
                    let layers = try CrawlPlan.layers(file)
                    let modules = layers.hasModules ? try DeclaredModule.read(path: file) : []
                    let count = EngineConfiguration.keys.count { layers.source(of: $0.name) != .builtIn }
                    let name = layers.name.map { " \($0);" } ?? ""
                    let hint = modules.isEmpty ? " (mocra run needs one)" : ""
                    print("\(file): valid;\(name) keys set: \(count), modules: \(modules.count)\(hint)")
                    for module in modules { print(module.graph) }
                    for warning in layers.configuration.warnings {
                        Terminal.printError("warning: \(file): \(warning)")
                    }
                } catch {
                    Terminal.printError(error.description)
                    isRight = false
                }
            }
            if !isRight { throw Ending(Ending.wrongUse) }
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
                throw Ending(Ending.wrongUse, error.description)
            }
        }
    }

    struct Reference: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "reference",
            abstract: "Print the configuration reference as Markdown.",
            discussion: "Example: mocra config reference | less")

        func run() throws { print(EngineConfiguration.reference, terminator: "") }
    }
}

extension CrawlPlan {
    /// What a file, if there is one, and the environment say.
    static func layers(_ file: String?) throws(FileFaults) -> ConfigurationLayers {
        let layers = ConfigurationLayers(file: file)
        _ = try layers.finish()
        return layers
    }

    /// As above; errors come out as the command's.
    static func checkedLayers(_ file: String?) throws -> ConfigurationLayers {
        do throws(FileFaults) {
            return try layers(file)
        } catch {
            throw Ending(Ending.wrongUse, error.description)
        }
    }

    /// What file and environment say of this crawl. Where its state is kept is `--state`'s to say.
    func settings() throws -> EngineConfiguration {
        let layers = try Self.checkedLayers(config ?? module)
        guard layers.proxy == nil else {
            throw Ending(Ending.wrongUse, "[proxy] applies only to mocra run: use --proxy instead")
        }
        do throws(FileFaults) {
            return try layers.finish()
        } catch {
            throw Ending(Ending.wrongUse, error.description)
        }
    }
}

extension ConfigurationLayers {
    /// Reads the file, if there is one, and the environment. Flags may still supply a required key, so
    /// nothing is reported yet.
    init(file: String?) {
        self.init()
        if let file { read(file: file) }
        read(environment: ProcessInfo.processInfo.environment)
    }

    /// Each key with its value, secrets masked, and where that is from.
    func lines(changed: Bool) -> [String] {
        EngineConfiguration.keys.compactMap { key in
            let source = source(of: key.name)
            if changed, source == .builtIn { return nil }
            return "\(key.name) = \(key.shown(in: configuration))  # \(source)"
        } + shownProperties.map { "\($0.key) = \($0.value)  # \($0.source)" }
    }

    /// Applies `--set`, which is the last source, and then reports every error.
    mutating func set(_ settings: [String]) throws(Ending) {
        for text in settings {
            guard case (let key, let value?) = CrawlPlan.setting(text) else {
                throw Ending(Ending.wrongUse, "--set: missing =, accepted: KEY=VALUE")
            }
            do throws(ConfigurationError) {
                try set(key, value, flag: "--set")
            } catch {
                throw Ending(Ending.wrongUse, "--set: \(error)")
            }
        }
        do throws(FileFaults) {
            _ = try finish()
        } catch {
            throw Ending(Ending.wrongUse, error.description)
        }
    }
}
