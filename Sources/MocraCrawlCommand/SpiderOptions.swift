import ArgumentParser
internal import MocraEngine
internal import MocraWorkers
internal import Synchronization

/// The options of `mocra crawl` that name a Python spider.
struct SpiderOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Run the spider in this Python file instead of crawling a URL. It runs with your permissions.",
            valueName: "file"))
    var spider: String?
    @Option(help: ArgumentHelp("Which spider to run, if the file has several.", valueName: "name"))
    var spiderName: String?
    @Option(
        name: [.customShort("a"), .long], parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Pass an argument to the spider. Repeatable.", valueName: "name=value"))
    var spiderArg: [String] = []
    @Option(
        help: ArgumentHelp("Number of processes that run the callbacks (default: 1).", valueName: "count"))
    var spiderWorkers: Int?
    @Option(
        help: ArgumentHelp(
            "Pass this environment variable to the spider, which gets few others. Repeatable.",
            valueName: "name"))
    var spiderEnv: [String] = []
    @Option(
        help: ArgumentHelp(
            """
            The Python that runs the spider (default: the one that mocra was installed with, that of the \
            active virtual environment, or python3).
            """, valueName: "path"))
    var python: String?

    func validate() throws {
        let hasDetails =
            spiderName != nil || !spiderArg.isEmpty || spiderWorkers != nil || !spiderEnv.isEmpty
            || python != nil
        guard spider != nil || !hasDetails else {
            throw ValidationError("-a, --python and the --spider-… options require --spider FILE")
        }
        guard (1...SpiderCommand.workersMax).contains(spiderWorkers ?? 1) else {
            throw ValidationError("--spider-workers: accepted: 1 to \(SpiderCommand.workersMax)")
        }
        guard spiderArg.allSatisfy({ $0.contains("=") && !$0.hasPrefix("=") }) else {
            throw ValidationError("-a: accepted: NAME=VALUE")
        }
        guard !spiderEnv.contains(where: { $0.contains("=") }) else {
            throw ValidationError("--spider-env: give only the variable's name")
        }
    }

    var plan: SpiderCommand? {
        guard let spider else { return nil }
        var command = SpiderCommand(file: spider, python: python)
        (command.name, command.workers, command.variables) = (spiderName, spiderWorkers, spiderEnv)
        for (name, value) in spiderArg.map(CrawlPlan.setting) { command.arguments[name] = value }
        return command
    }
}

extension CrawlPlan {
    /// A plan is asked for its modules many times, and each load starts a process.
    private static let loadedSpiders = Mutex<[SpiderCommand: LoadedSpider]>([:])

    /// Makes the next plan load its spider again, since the file may have changed.
    static func forgetSpiders() { loadedSpiders.withLock { $0.removeAll() } }

    /// The file with the settings. A spider's file has none.
    var settingsFile: String? { config ?? (spider == nil ? module : nil) }

    /// The flag that named `module`.
    var moduleFlag: String { spider == nil ? "--module" : "--spider" }

    /// The spider of a resumed crawl, unless `--module` replaces it.
    func spider(over earlier: CrawlPlan) -> SpiderCommand? {
        guard module != nil else { return earlier.spider }
        return spider.map { own in earlier.spider.map(own.merged) ?? own }
    }

    /// Nil without a spider.
    func spiderModules() throws -> [DeclaredModule]? {
        guard let loaded = try loadedSpider() else { return nil }
        do throws(ModuleError) {
            return [try DeclaredModule(loaded.code)]
        } catch {
            throw Ending(Ending.wrongUse, "--spider: \(error)")
        }
    }

    /// Applies the spider's own settings to the keys that neither a file nor the environment sets.
    func applySpiderSettings(to configuration: inout EngineConfiguration, _ layers: ConfigurationLayers)
        throws
    {
        for (key, value) in try loadedSpider()?.settings ?? [] where layers.source(of: key) == .builtIn {
            do throws(ConfigurationError) {
                try configuration.set(key, value)
            } catch {
                throw Ending(Ending.wrongUse, "--spider: custom_settings: \(error)")
            }
        }
    }

    private func loadedSpider() throws -> LoadedSpider? {
        guard let spider else { return nil }
        if let known = Self.loadedSpiders.withLock({ $0[spider] }) { return known }
        do throws(WorkerError) {
            let loaded = try LoadedSpider(spider)
            for warning in loaded.warnings { Terminal.printError("mocra: warning: \(warning)") }
            Self.loadedSpiders.withLock { $0[spider] = loaded }
            return loaded
        } catch {
            throw Ending(Ending.wrongUse, "--spider: \(error)")
        }
    }
}
