// Reads the configuration file, the environment and --set for a command.
internal import Foundation
package import MocraEngine
internal import MocraFastPath

extension CrawlPlan {
    /// The part of a plan that commands without a crawl need: modules and outputs.
    package init(
        moduleFile module: String?, outputs: [String] = [], select: [String]? = nil, fields: String? = nil,
        rotate: String? = nil
    ) {
        self.init()
        (output, moreOutputs) = (outputs.first, outputs.count > 1 ? Array(outputs.dropFirst()) : nil)
        self.module = module
        self.select = select
        self.fields = fields
        self.rotate = rotate
    }

    /// Reads and validates the configuration file, if there is one, and the environment.
    package static func layers(_ file: String?) throws(FileFaults) -> ConfigurationLayers {
        let layers = ConfigurationLayers(file: file)
        _ = try layers.finish()
        return layers
    }

    /// As `layers`, but throws errors as an `ExitError`.
    package static func checkedLayers(_ file: String?) throws -> ConfigurationLayers {
        do throws(FileFaults) {
            return try layers(file)
        } catch {
            throw ExitError(ExitError.wrongUse, error.description)
        }
    }

    /// The section `usage`, for a command that needs no other setting and so ignores their errors.
    package static func usage(in file: String?) throws(ExitError) -> UsageConfiguration {
        let layers = ConfigurationLayers(file: file)
        do throws(FileFaults) {
            return try layers.finish().usage
        } catch {
            if error.description.lowercased().contains("purpose") {
                throw ExitError(ExitError.wrongUse, error.description)
            }
            return layers.configuration.usage
        }
    }

    /// Refuses an unusable identity, and settings that would keep a link check from reading pages.
    func checkIdentityAndPurposes(_ configuration: EngineConfiguration) throws(ExitError) {
        do throws(IdentityError) {
            _ = try RequestSigner.open(configuration.identity)
        } catch {
            throw ExitError(
                ExitError.wrongUse, "\(identity == nil ? "identity.file" : "--identity"): \(error)")
        }
        guard purposes.map({ ["", "-"].contains($0) }) != true else {
            throw ExitError(ExitError.wrongUse, "--purpose needs a value: ai-train, ai-input or search")
        }
        try checkKeepsNoindex(under: configuration.usage)
        try checkDocuments(configuration.frontier)
        guard configuration.usage.purposes.isEmpty || !checksLinks else {
            throw ExitError(
                ExitError.wrongUse, "--check-links must read every page: omit --purpose and usage.purpose")
        }
    }

    private func checkDocuments(_ settings: FrontierConfiguration) throws(ExitError) {
        guard !settings.wantsDocuments || !checksLinks else {
            throw ExitError(ExitError.wrongUse, "--check-links must see every page: omit --documents")
        }
        do throws(FileFaults) {
            try ProfileFile.check(settings.profile)
        } catch {
            throw ExitError(ExitError.wrongUse, "--profile \(error)")
        }
    }

    /// A purpose means that the content is used, and not only audited.
    package func checkKeepsNoindex(under usage: UsageConfiguration) throws(ExitError) {
        guard keepsNoindex == true else { return }
        guard module == nil else {
            throw ExitError(
                ExitError.wrongUse, "the \(moduleFlag) file defines the items: omit --keep-noindex")
        }
        guard usage.purposes.isEmpty else {
            throw ExitError(
                ExitError.wrongUse,
                "--keep-noindex is for audits, and cannot be used with --purpose or usage.purpose")
        }
    }

    static func isDownloaderSetting(_ text: String) -> Bool { text.hasPrefix("downloaders.") }

    /// The file and the environment, with the `--set` flags for `[downloaders]`.
    func downloaderLayers() throws -> ConfigurationLayers {
        var layers = try Self.checkedLayers(settingsFile)
        try layers.set((set ?? []).filter(Self.isDownloaderSetting))
        return layers
    }

    /// The crawl's configuration from the file and the environment. Only `--state` sets its state directory.
    func settings() throws -> EngineConfiguration {
        let layers = try Self.checkedLayers(settingsFile)
        if config == nil, identity == nil { try layers.checkModuleHasNoIdentity() }
        guard layers.proxy == nil else {
            throw ExitError(ExitError.wrongUse, "[proxy] applies only to mocra run: use --proxy instead")
        }
        var configuration: EngineConfiguration
        do throws(FileFaults) {
            configuration = try layers.finish()
        } catch {
            throw ExitError(ExitError.wrongUse, error.description)
        }
        try applySpiderSettings(to: &configuration, layers)
        return configuration
    }
}

extension CrawlPlan {
    /// Keys that `--set` refuses, because their flags have further effects.
    private static let keysOfFlags = ["channel_config.backend": "--no-state", "node.data_dir": "--state"]

    /// Applies the flags to the settings of the file and the environment.
    ///
    /// - Parameter state: The state directory; nil for a run in memory.
    func engineConfiguration(over settings: EngineConfiguration, state: String?) throws -> EngineConfiguration
    {
        var configuration = settings
        for case (let flag, let key, let value?) in flags {
            do throws(ConfigurationError) {
                try configuration.set(key, value)
            } catch {
                throw ExitError(
                    ExitError.wrongUse,
                    "\(flag): found \(value.debugDescription), accepted: \(error.accepted)")
            }
        }
        // A link check should not wait minutes for a dead host.
        if checksLinks,
            configuration.crawler.requestMaxRetries == EngineConfiguration().crawler.requestMaxRetries
        {
            configuration.crawler.requestMaxRetries = 1
        }
        for text in set ?? [] where !Self.isDownloaderSetting(text) { try Self.set(text, in: &configuration) }
        addLists(to: &configuration)
        configuration.channel.backend = state == nil ? .memory : .rocksdb
        if let state { configuration.node.dataDirectory = state }
        if proxies == nil {
            do throws(FetchError) {
                configuration.download.fetch.proxy = try FetchProxy.fromEnvironment()
            } catch {
                throw ExitError(ExitError.wrongUse, error.message)
            }
        }
        // The pool must allow a host as many connections as it has concurrent fetches.
        let perHost = configuration.politeness.perHostConcurrency
        configuration.download.fetch.poolPerHost = max(configuration.download.fetch.poolPerHost, perHost)
        return configuration
    }

    /// Unlike the other flags, those for files add to their keys.
    func addLists(to configuration: inout EngineConfiguration) {
        configuration.frontier.blockLists += blockLists.orEmpty
        configuration.frontier.includeLists += includeLists.orEmpty
        configuration.frontier.excludeLists += excludeLists.orEmpty
    }

    private static func set(_ text: String, in configuration: inout EngineConfiguration) throws {
        let (key, value) = setting(text)
        guard let value else {
            throw ExitError(ExitError.wrongUse, "--set: an argument has no \"=\", accepted: KEY=VALUE")
        }
        if let flag = keysOfFlags[key] {
            throw ExitError(ExitError.wrongUse, "--set \(key): use \(flag) instead")
        }
        do throws(ConfigurationError) {
            try configuration.set(key, value)
        } catch {
            throw ExitError(ExitError.wrongUse, "--set: \(error)\(error.listSyntax)")
        }
    }
}

extension ConfigurationLayers {
    /// Reads the file, if there is one, and the environment. Flags may still supply a required key, so
    /// nothing is reported yet.
    package init(file: String?) {
        self.init()
        registry = .commandLine
        if let file { read(file: file) }
        read(environment: ProcessInfo.processInfo.environment)
    }

    /// Refuses an `identity.file` that the file sets. Call it for a `--module` file, which may come from
    /// someone other than the operator.
    package func checkModuleHasNoIdentity() throws(ExitError) {
        guard case .file(let name, let line) = source(of: "identity.file") else { return }
        throw ExitError(
            ExitError.wrongUse, "\(name):\(line): a module's file cannot choose the identity: use --identity")
    }

    /// Each key with its value, secrets masked, and where that is from.
    package func lines(changed: Bool) -> [String] {
        EngineConfiguration.keys.compactMap { key in
            let source = source(of: key.name)
            if changed, source == .builtIn { return nil }
            return "\(key.name) = \(key.shown(in: configuration))  # \(source)"
        } + shownProperties.map { "\($0.key) = \($0.value)  # \($0.source)" }
    }

    /// Applies `--set`, which is the last source, and then reports every error.
    package mutating func set(_ settings: [String]) throws(ExitError) {
        try assign(settings)
        do throws(FileFaults) {
            _ = try finish()
        } catch {
            throw ExitError(ExitError.wrongUse, error.description)
        }
    }

    mutating func assign(_ settings: [String]) throws(ExitError) {
        for text in settings {
            guard case (let key, let value?) = CrawlPlan.setting(text) else {
                throw ExitError(ExitError.wrongUse, "--set: missing =, accepted: KEY=VALUE")
            }
            do throws(ConfigurationError) {
                try set(key, value, flag: "--set")
            } catch {
                throw ExitError(ExitError.wrongUse, "--set: \(error)\(error.listSyntax)")
            }
        }
    }
}

extension CrawlCommand {
    /// Refuses an identity file in the state directory, and warns about one that others can read.
    static func checkPlace(ofIdentity path: String?, state: String?) throws(ExitError) {
        guard let file = path.map(IdentityFile.init) else { return }
        do throws(IdentityError) {
            if let state { try file.checkIsOutside(state) }
        } catch {
            throw ExitError(ExitError.wrongUse, error.description)
        }
        if let warning = file.exposureWarning { Terminal.printError("mocra: warning: \(warning)") }
    }
}

extension FrontierConfiguration {
    /// The summary repeats the warning, but a long crawl would have run in vain by then.
    func warnAboutUnmatchablePatterns() {
        // The engine reports a file that cannot be read.
        let texts: [String] =
            include + exclude
            + (includeLists + excludeLists).flatMap { (try? PatternList(path: $0).texts) ?? [] }
        guard let warning = CrawlWarning.unmatchable(texts.compactMap { try? TextPattern($0) }) else {
            return
        }
        Terminal.printError("mocra: warning: \(warning)")
    }
}
