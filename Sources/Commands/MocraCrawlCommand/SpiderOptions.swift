import ArgumentParser
internal import MocraEngine
package import MocraWorkers
internal import Synchronization

/// The options that name a Python spider.
package struct SpiderOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            """
            Run this spider: a Python file, a Scrapy project, or the name of a spider in the current Scrapy \
            project. It runs with your permissions.
            """, valueName: "spider"))
    var spider: String?
    @Option(
        help: ArgumentHelp("Which spider to run, if the file or project has several.", valueName: "name"))
    var spiderName: String?
    @Option(
        name: [.customShort("a"), .long], parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Pass an argument to the spider. Repeatable.", valueName: "name=value"))
    var spiderArg: [String] = []
    @Option(
        name: [.customShort("s"), .long], parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Override a Scrapy setting of the spider. Repeatable.", valueName: "name=value"))
    var spiderSetting: [String] = []
    @Option(
        help: ArgumentHelp(
            "Pass this environment variable to the spider, which gets few others. Repeatable.",
            valueName: "name"))
    var spiderEnv: [String] = []
    @Flag(help: "Pass all environment variables to the spider, including any secrets of mocra.")
    var spiderEnvAll: Bool = false
    @Option(
        help: ArgumentHelp(
            """
            The Python that runs the spider (default: the one that mocra was installed with, that of the \
            active virtual environment, or python3).
            """, valueName: "path"))
    var python: String?

    fileprivate static let missingSpider = ValidationError(
        "-a, -s, --python and the --spider-… options require --spider")

    package init() {}

    package func validate() throws {
        let hasDetails =
            spiderName != nil || python != nil || spiderEnvAll
            || !(spiderArg + spiderSetting + spiderEnv).isEmpty
        guard spider != nil || !hasDetails else { throw Self.missingSpider }
        for (flag, values) in [("-a", spiderArg), ("-s", spiderSetting)]
        where !values.allSatisfy({ $0.contains("=") && !$0.hasPrefix("=") }) {
            throw ValidationError("\(flag): accepted: NAME=VALUE")
        }
        guard !spiderEnv.contains(where: { $0.contains("=") }) else {
            throw ValidationError("--spider-env: give only the variable's name")
        }
    }

    /// Nil without `--spider`.
    package var command: SpiderCommand? {
        guard let spider else { return nil }
        var command = SpiderCommand(fileOrName: spider, name: spiderName, python: python)
        (command.arguments, command.variables) = (Self.values(spiderArg), spiderEnv)
        command.getsAllVariables = spiderEnvAll ? true : nil
        command.settings = spiderSetting.isEmpty ? nil : Self.values(spiderSetting)
        return command
    }

    private static func values(_ texts: [String]) -> [String: String] {
        var values: [String: String] = [:]
        for (name, value) in texts.map(CrawlPlan.setting) { values[name] = value }
        return values
    }
}

/// The options of `mocra crawl` for a Python spider.
struct CrawlSpiderOptions: ParsableArguments {
    @OptionGroup var common: SpiderOptions
    @Option(
        help: ArgumentHelp("Number of processes that run the callbacks (default: 1).", valueName: "count"))
    var spiderWorkers: Int?
    @Option(
        help: ArgumentHelp(
            """
            What to do if a resume or a new worker endangers a Scrapy project's own data: replay the earlier \
            items to its pipelines, continue without them, or stop (the default).
            """, valueName: "choice"))
    var spiderResume: String?
    @Flag(help: "Write a Scrapy project's FEEDS as well as the outputs of -o, which otherwise replace them.")
    var spiderFeeds: Bool = false

    private static let resumeSetting: String = "MOCRA_RESUME"

    func validate() throws {
        guard ["replay", "continue", "stop"].contains(spiderResume ?? "stop") else {
            throw ValidationError("--spider-resume: accepted: replay, continue or stop")
        }
        guard common.spider != nil || spiderWorkers == nil && !spiderFeeds else {
            throw SpiderOptions.missingSpider
        }
        guard (1...SpiderCommand.workersMax).contains(spiderWorkers ?? 1) else {
            throw ValidationError("--spider-workers: accepted: 1 to \(SpiderCommand.workersMax)")
        }
    }

    /// Call it once the plan has its outputs.
    func apply(to plan: inout CrawlPlan) {
        var command = common.command
        command?.workers = spiderWorkers
        command?.exportsFeeds = (plan.output == nil || spiderFeeds) && plan.leavesFeedsToSpider
        command?.addsFeeds = spiderFeeds ? true : nil
        plan.spider = withResumeChoice(command)
    }

    /// Refuses a dangerous resume, before any of the spider's code has run.
    func prepareResume(of plan: inout CrawlPlan, state: String) throws {
        guard !spiderFeeds || plan.spider?.addsFeeds == true else {
            throw ExitError(ExitError.wrongUse, "--spider-feeds cannot be added to a crawl: use --fresh")
        }
        plan.spider = withResumeChoice(plan.spider)
        guard let spider = plan.spider, spider.settings?[Self.resumeSetting] ?? "stop" == "stop",
            let refusal = SpiderFolder(state: state).refusal
        else { return }
        throw ExitError(ExitError.wrongUse, refusal)
    }

    private func withResumeChoice(_ command: SpiderCommand?) -> SpiderCommand? {
        guard var chosen = command, let spiderResume else { return command }
        chosen.settings = (chosen.settings ?? [:]).merging([Self.resumeSetting: spiderResume]) { _, own in own
        }
        return chosen
    }
}

extension CrawlState {
    /// Names the components of the crawl's spider that a resume starts again.
    static func printSpiderNote(of path: String) {
        if let note = SpiderFolder(state: path).note { Terminal.printError(note) }
    }

    /// Removes what the spider of an earlier crawl has left.
    func removeSpiderFiles() throws {
        do {
            try SpiderFolder(state: path).remove()
        } catch {
            throw ExitError(ExitError.disk, "\(path)/\(ExternalRun.folderName) cannot be removed: \(error)")
        }
    }
}

extension CrawlPlan {
    /// Caches loaded spiders, because a plan's modules are read many times and each load starts a process.
    private static let loadedSpiders = Mutex<[SpiderCommand: LoadedSpider]>([:])

    /// Makes the next plan load its spider again, since the file may have changed.
    static func forgetSpiders() { loadedSpiders.withLock { $0.removeAll() } }

    /// The file with the settings. A spider's file has none.
    var settingsFile: String? { config ?? (spider == nil ? module : nil) }

    /// Whether no option needs mocra to write the feeds. A worker cannot keep items in an encrypted state.
    fileprivate var leavesFeedsToSpider: Bool {
        guard fields == nil, rotate == nil, changes == nil else { return false }
        return !ConfigurationLayers(file: config).configuration.encryption.isEnabled
            && !(self.set ?? []).contains { $0.hasPrefix("encryption.") }
    }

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
            throw ExitError(ExitError.wrongUse, "--spider: \(error)")
        }
    }

    /// Applies the spider's own settings to the keys that neither a file nor the environment sets.
    func applySpiderSettings(to configuration: inout EngineConfiguration, _ layers: ConfigurationLayers)
        throws
    {
        for (key, value) in try loadedSpider()?.settings ?? [] where layers.source(of: key) == .builtIn {
            do throws(ConfigurationError) {
                try configuration.set(key, value)
                guard key == "download_config.timeout", let seconds = Int(value) else { continue }
                // Scrapy has one timeout, which must also cover a slow first byte.
                for phase in ["download_config.first_byte_timeout_ms", "download_config.idle_timeout_ms"]
                where layers.source(of: phase) == .builtIn {
                    try configuration.set(phase, "\(seconds * 1_000)")
                }
            } catch {
                throw ExitError(ExitError.wrongUse, "--spider: custom_settings: \(error)")
            }
        }
    }

    /// Warns about the spider's settings that are in effect and less polite than mocra's defaults.
    func warnAboutSpiderPoliteness(_ configuration: EngineConfiguration) throws {
        let (own, defaults) = (configuration.politeness, EngineConfiguration().politeness)
        let settings = try loadedSpider()?.settings ?? []
        let changes = [
            ("--robots", "politeness.robots", own.robots.rawValue, own.robots != defaults.robots),
            ("--delay", "politeness.delay_ms", "\(own.delayMs)", own.delayMs < defaults.delayMs),
            (
                "--concurrency", "politeness.per_host_concurrency", "\(own.perHostConcurrency)",
                own.perHostConcurrency > defaults.perHostConcurrency
            ),
        ]
        let looser = changes.filter { _, key, value, isLooser in
            isLooser && settings.contains { $0 == (key, value) }
                && !flags.contains { $0.key == key && $0.value != nil }
        }
        guard !looser.isEmpty else { return }
        Terminal.printError(
            "mocra: warning: the spider's settings are less polite than the defaults: "
                + looser.map { "\($0.0) \($0.2)" }.joined(separator: ", "))
    }

    /// Adds the spider's feeds to the outputs, or warns that `-o` replaces them.
    mutating func adoptSpiderFeeds() throws {
        // A worker that writes all feeds itself names /dev/null, to keep the items off standard output.
        let feeds = (try loadedSpider()?.feeds ?? []).filter {
            output == nil || $0.path != "/dev/null" && !hasOutput($0.path)
        }
        guard !feeds.isEmpty else { return }
        guard output == nil || spider?.addsFeeds == true else {
            let paths = feeds.map(\.path).joined(separator: ", ")
            return Terminal.printError(
                "mocra: warning: -o replaces the project's FEEDS: \(paths);"
                    + " to write both, start the crawl with --spider-feeds")
        }
        namedOutputs += feeds.map(\.path)
        lineOutputs = lineOutputs.orEmpty + feeds.filter { !$0.isArray }.map(\.path)
        // A file that is named `.json` needs no flag.
        if feeds.contains(where: { $0.isArray && $0.path == "-" }) { outputArray = true }
    }

    /// Keeps the feeds of a crawl whose resume names outputs with `-o`.
    mutating func resumeSpiderFeeds(of earlier: CrawlPlan) throws {
        guard spider != nil, namedOutputs != earlier.namedOutputs else { return }
        guard namedOutputs.allSatisfy(earlier.hasOutput) else { return try adoptSpiderFeeds() }
        // A feed's name may have the time of the first start.
        if spider?.addsFeeds == true { namedOutputs = earlier.namedOutputs }
    }

    private func hasOutput(_ path: String) -> Bool {
        namedOutputs.contains { OutputFiles.resolved($0) ?? $0 == OutputFiles.resolved(path) ?? path }
    }

    /// The feeds that a new crawl appends to, as Scrapy does.
    func appendedSpiderFeeds() throws -> [String] {
        try loadedSpider()?.feeds.filter(\.appends).map(\.path) ?? []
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
            throw ExitError(ExitError.wrongUse, "--spider: \(error)")
        }
    }
}
