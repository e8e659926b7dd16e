// Reads the configuration file, the environment and --set for a command.
internal import Foundation
package import MocraEngine

extension CrawlPlan {
    /// The part of a plan that commands without a crawl need: modules and outputs.
    package init(
        moduleFile module: String?, outputs: [String] = [], select: [String]? = nil, fields: String? = nil
    ) {
        self.init()
        (output, moreOutputs) = (outputs.first, outputs.count > 1 ? Array(outputs.dropFirst()) : nil)
        (self.module, self.select, self.fields) = (module, select, fields)
    }

    /// Reads and validates the configuration file, if there is one, and the environment.
    package static func layers(_ file: String?) throws(FileFaults) -> ConfigurationLayers {
        let layers = ConfigurationLayers(file: file)
        _ = try layers.finish()
        return layers
    }

    /// As `layers`, but throws errors as an `Ending`.
    package static func checkedLayers(_ file: String?) throws -> ConfigurationLayers {
        do throws(FileFaults) {
            return try layers(file)
        } catch {
            throw Ending(Ending.wrongUse, error.description)
        }
    }

    /// The section `usage`, for a command that needs no other setting and so ignores their errors.
    package static func usage(in file: String?) throws(Ending) -> UsageConfiguration {
        let layers = ConfigurationLayers(file: file)
        do throws(FileFaults) {
            return try layers.finish().usage
        } catch {
            if error.description.lowercased().contains("purpose") {
                throw Ending(Ending.wrongUse, error.description)
            }
            return layers.configuration.usage
        }
    }

    /// Refuses an unusable identity, and a purpose that would keep a link check from reading pages.
    func checkIdentityAndPurposes(_ configuration: EngineConfiguration) throws(Ending) {
        do throws(IdentityError) {
            _ = try RequestSigner.open(configuration.identity)
        } catch {
            throw Ending(Ending.wrongUse, "\(identity == nil ? "identity.file" : "--identity"): \(error)")
        }
        guard purposes.map({ ["", "-"].contains($0) }) != true else {
            throw Ending(Ending.wrongUse, "--purpose needs a value: ai-train, ai-input or search")
        }
        guard configuration.usage.purposes.isEmpty || !checksLinks else {
            throw Ending(
                Ending.wrongUse, "--check-links must read every page: omit --purpose and usage.purpose")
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
            throw Ending(Ending.wrongUse, "[proxy] applies only to mocra run: use --proxy instead")
        }
        var configuration: EngineConfiguration
        do throws(FileFaults) {
            configuration = try layers.finish()
        } catch {
            throw Ending(Ending.wrongUse, error.description)
        }
        try applySpiderSettings(to: &configuration, layers)
        return configuration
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

    /// For the layers of a `--module` file, which may come from someone other than the operator.
    package func checkModuleHasNoIdentity() throws(Ending) {
        guard case .file(let name, let line) = source(of: "identity.file") else { return }
        throw Ending(
            Ending.wrongUse, "\(name):\(line): a module's file cannot choose the identity: use --identity")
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
    package mutating func set(_ settings: [String]) throws(Ending) {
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

extension CrawlCommand {
    /// Refuses an identity file in the state directory, and warns about one that others can read.
    static func checkPlace(ofIdentity path: String?, state: String?) throws(Ending) {
        guard let file = path.map(IdentityFile.init) else { return }
        do throws(IdentityError) {
            if let state { try file.checkIsOutside(state) }
        } catch {
            throw Ending(Ending.wrongUse, error.description)
        }
        if let warning = file.exposureWarning { Terminal.printError("mocra: warning: \(warning)") }
    }
}
