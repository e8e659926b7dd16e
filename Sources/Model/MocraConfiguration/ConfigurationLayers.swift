// Merges the defaults, a file, the environment and flags. Later sources win.

import Foundation
import MocraFastPath

/// Where the value of a key comes from.
public enum ConfigurationSource: Sendable, Equatable, CustomStringConvertible {
    case builtIn
    case file(String, line: Int)
    /// An environment variable, with its name.
    case environment(String)
    /// A command-line flag, as it was given.
    case flag(String)

    public var description: String {
        switch self {
        case .builtIn: "default"
        case .file(let name, let line): "\(name):\(line)"
        case .environment(let name): name
        case .flag(let text): text
        }
    }
}

/// Merges a configuration from several sources, and collects their errors.
///
/// ```swift
/// var layers = ConfigurationLayers()
/// layers.read(file: "mocra.toml")
/// layers.read(environment: ProcessInfo.processInfo.environment)
/// let engine = try Engine(configuration: layers.finish())
/// ```
public struct ConfigurationLayers: Sendable {
    /// The configuration that has been read so far.
    public private(set) var configuration = EngineConfiguration()
    /// The node's name; nil if none is set.
    public private(set) var name: String?
    /// Whether the file declares modules, which `DeclaredModule.read(path:)` reads.
    public private(set) var hasModules = false
    /// The types that `[[sinks]]` and `[downloaders]` can name.
    public var registry = ComponentRegistry()
    /// The entries of `[[sinks]]` whose type is a `SinkDeclaration.Kind`.
    public var sinks: [SinkDeclaration] {
        let ignored = FaultList(file: "")
        return tables(of: .sinks, ignored).compactMap { SinkDeclaration($0, $1, ignored) }
    }
    /// All valid entries of `[[sinks]]`, in order.
    package var configuredSinks: [ConfiguredSink] { readSinks(FaultList(file: "")) }
    /// A new instance of each registered downloader, by name.
    package var downloaders: [String: any NamedDownloader] { readDownloaders(FaultList(file: "")) }
    /// The content of `[downloaders]`, without positions.
    package var downloaderKeys: String? { parts[.downloaders]?.value.content }
    /// The proxies for a node's fetches; nil uses the environment variables.
    public var proxy: ProxyDeclaration? { readProxy(FaultList(file: "")) }
    private var sources: [String: ConfigurationSource] = [:]
    /// Where a file opens each section, which may be empty.
    private var sections: [String: ConfigurationSource] = [:]
    private var faults: [FileFault] = []
    /// Each part's raw value, with the file, variable or flag that first set it.
    private var parts: [ConfigurationPart: (value: FileValue, origin: String)] = [:]

    /// Starts with the built-in defaults.
    public init() {}

    /// Where the value of a key comes from.
    public func source(of key: String) -> ConfigurationSource { sources[key] ?? .builtIn }

    /// Returns the configuration, or throws all errors found so far.
    ///
    /// Errors: `FileFaults`, with file and line, or the name of the variable.
    public func finish() throws(FileFaults) -> EngineConfiguration {
        var all = faults
        var configuration = configuration
        for part in ConfigurationPart.allCases {
            let list = FaultList(file: parts[part]?.origin ?? "configuration")
            switch part {
            case .overrides:
                configuration.policy.overrides = tables(of: part, list).enumerated().compactMap {
                    PolicyOverride($1.value, $1.path, $0, list)
                }
            case .accounts:
                configuration.limits.accounts = tables(of: part, list).compactMap {
                    AccountLimit($0, $1, list)
                }
            case .logOutputs:
                let outputs = tables(of: part, list).compactMap { LogOutput($0, $1, list) }
                if !outputs.isEmpty { configuration.logger.outputs = outputs }
            case .proxy: _ = readProxy(list)
            case .kafkaProperties: configuration.channel.kafka.properties = readKafkaProperties(list)
            case .sinks: _ = readSinks(list)
            case .downloaders: _ = readDownloaders(list)
            }
            all += list.faults
        }
        // A key whose value was refused is unset, and must not be reported as missing too.
        let refused = Set(all.map(\.key))
        all += conflicts.filter { !refused.contains($0.key) }.map(located)
        guard all.isEmpty else { throw FileFaults(faults: all) }
        return configuration
    }

    /// Each librdkafka property as `config show` prints it, with secrets masked.
    package var shownProperties: [(key: String, value: String, source: ConfigurationSource)] {
        let section = ConfigurationPart.kafkaProperties.rawValue
        return readKafkaProperties(FaultList(file: "")).sorted { $0.key < $1.key }.map { name, value in
            let key = "\(section).\(name)"
            return (key, KafkaProperties.shown(name, value), sources[key] ?? source(of: section))
        }
    }

    // MARK: Rules across keys

    /// The configuration's own conflicts, and those that depend on what was set explicitly.
    private var conflicts: [ConfigurationConflict] {
        let (raft, channel) = (configuration.raft, configuration.channel)
        let required = [
            ("raft", "addr", raft.enabled && !raft.isEnabled, "\(HostAndPort.form) to listen on"),
            (
                "channel_config.kafka", "brokers", channel.kafka.enabled && !channel.kafka.isEnabled,
                "a list of \(HostAndPort.form)"
            ),
            (
                "channel_config.nats", "url", channel.nats.enabled && !channel.nats.isEnabled,
                "nats://HOST:PORT"
            ),
        ]
        var all: [ConfigurationConflict] = []
        for (section, key, isMissing, accepted) in required where isMissing && origin(of: section) != nil {
            all.append(ConfigurationConflict("\(section).\(key)", nil, accepted))
        }
        if let broker = channel.broker, channel.sharedBackend == nil, sources["channel_config.backend"] != nil
        {
            all.append(
                ConfigurationConflict(
                    "channel_config.backend", channel.backend.rawValue,
                    "\"\(broker.rawValue)\", unless [channel_config.\(broker.rawValue)] has enabled = false"))
        }
        return all + configuration.conflicts
    }

    /// Where a section is opened, or else where one of its keys is set.
    private func origin(of section: String) -> ConfigurationSource? {
        sections[section] ?? sources.filter { $0.key.hasPrefix(section + ".") }.min { $0.key < $1.key }?.value
    }

    /// Places a conflict at its key, or at the key's section if the key is unset.
    private func located(_ conflict: ConfigurationConflict) -> FileFault {
        let section = conflict.key.split(separator: ".").dropLast().joined(separator: ".")
        let source = sources[conflict.key] ?? origin(of: section) ?? .builtIn
        var fault = FileFault(
            file: source.description, place: FilePlace(line: 0, column: 0), key: conflict.key,
            message: conflict.message)
        if case .file(let name, let line) = source {
            (fault.file, fault.place) = (name, FilePlace(line: line, column: 1))
        }
        return fault
    }

    // MARK: A file

    /// Reads a file: YAML by its suffix, else TOML.
    public mutating func read(file path: String) {
        do throws(FileFaults) {
            read(try ConfigurationFile(path: path))
        } catch {
            faults += error.faults
        }
    }

    mutating func read(_ file: ConfigurationFile) {
        let list = FaultList(file: file.name)
        read(file.root, "", list)
        faults += list.faults.sorted { $0.place < $1.place }
    }

    private mutating func read(_ value: FileValue, _ path: String, _ list: FaultList) {
        guard case .table(let entries) = value.kind else {
            return list.add(path, at: value.place, "found \(value.foundForTable), accepted: a table")
        }
        for entry in entries {
            let key = path.isEmpty ? entry.key : "\(path).\(entry.key)"
            switch ConfigurationNames.meaning(of: key) {
            case .name: readName(entry.value, list)
            case .modules: hasModules = true
            case .part(let part):
                parts[part] = (entry.value, list.file)
                if part == .kafkaProperties { sources[key] = .file(list.file, line: entry.value.place.line) }
            case .value(let declaration):
                let found = declaration.found(entry.value.found)
                guard let text = declaration.text(of: entry.value) else {
                    list.add(key, at: entry.value.place, declaration.refusal(of: entry.value))
                    continue
                }
                do throws(ConfigurationError) {
                    try configuration.set(key, text)
                    sources[key] = .file(list.file, line: entry.value.place.line)
                } catch {
                    list.add(key, at: entry.value.place, "found \(found), accepted: \(error.accepted)")
                }
            case .section:
                if case .table = entry.value.kind {
                    sections[key] = .file(list.file, line: entry.value.place.line)
                }
                read(entry.value, key, list)
            case .unknown(let reason): list.add(key, at: entry.value.place, reason)
            }
        }
    }

    private mutating func readName(_ value: FileValue, _ list: FaultList) {
        guard let text = value.string, Self.isName(text) else {
            return list.add("name", at: value.place, "found \(value.found), accepted: \(Self.nameAccepted)")
        }
        name = text
    }

    static let nameAccepted = "1 to 63 of a-z, 0-9, _ and -"

    static func isName(_ text: String) -> Bool {
        (1...63).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                UInt8(ascii: "a")...UInt8(ascii: "z") ~= byte || ASCII.isDigit(byte)
                    || byte == UInt8(ascii: "_") || byte == UInt8(ascii: "-")
            }
    }

    /// The elements of a list, each with the path that errors name.
    private func tables(of part: ConfigurationPart, _ list: FaultList) -> [(value: FileValue, path: String)] {
        guard let value = parts[part]?.value else { return [] }
        guard case .array(let values) = value.kind else {
            list.add(
                part.rawValue, at: value.place, "found \(value.foundForTable), accepted: [[\(part.rawValue)]]"
            )
            return []
        }
        return values.enumerated().map { ($1, "\(part.rawValue)[\($0)]") }
    }

    private func readProxy(_ list: FaultList) -> ProxyDeclaration? {
        parts[.proxy].flatMap { ProxyDeclaration($0.value, list) }
    }

    private func readSinks(_ list: FaultList) -> [ConfiguredSink] {
        var channel = configuration.channel
        // Errors in these properties are discarded here, because `finish` reports them once.
        channel.kafka.properties = readKafkaProperties(FaultList(file: ""))
        let entries = tables(of: .sinks, list)
        let sinks = entries.compactMap {
            registry.sink(for: SinkEntry(value: $0, path: $1, channel: channel, faults: list))
        }
        // Default names depend on the position, so they are known only if every entry is valid.
        guard sinks.count == entries.count else { return sinks }
        var seen: Set<String> = []
        for (entry, name) in zip(entries, sinks.names) where !seen.insert(name).inserted {
            list.add("\(entry.path).name", at: entry.value.place, "another sink is already named \(name)")
        }
        return sinks
    }

    private func readDownloaders(_ list: FaultList) -> [String: any NamedDownloader] {
        registry.downloaders(from: parts[.downloaders]?.value, list)
    }

    private func readKafkaProperties(_ list: FaultList) -> [String: String] {
        let part = ConfigurationPart.kafkaProperties
        return parts[part].map { KafkaProperties.read($0.value, part.rawValue, list) } ?? [:]
    }

    // MARK: The environment

    /// Whether a `MOCRA_` variable is not a configuration key: it is documented elsewhere, or Kubernetes set
    /// it for a service named `mocra`, `mocra-web` and so on.
    private static func isOther(_ name: Substring) -> Bool {
        let others: [Substring] = [
            "RING_DISABLE", "API", "API_KEY_FILE", "API_CA_FILE", "DEBUG_INFO", "WARNINGS_AS_ERRORS",
            "API_CLIENT_CERT", "API_CLIENT_KEY", "PYTHON", "PUBLIC_SUFFIX_LIST",
        ]
        if others.contains(name) || name.hasPrefix("TEST_") {
            return true
        }
        let parts = name.split(separator: "_", omittingEmptySubsequences: false)
        return !parts.contains("") && (parts.contains("PORT") || parts.suffix(2) == ["SERVICE", "HOST"])
    }

    /// Reads `MOCRA_SECTION__KEY` and `MOCRA_NAME`. List elements are addressed by index, from 0:
    /// `MOCRA_POLICY__OVERRIDES__0__DOMAIN`.
    public mutating func read(environment: [String: String]) {
        // Sort numerically, so that element 10 follows element 9.
        let sorted = environment.filter { $0.key.hasPrefix("MOCRA_") }.sorted {
            $0.key.compare($1.key, options: .numeric) == .orderedAscending
        }
        for (variable, text) in sorted {
            let rest = variable.dropFirst("MOCRA_".count)
            if Self.isOther(rest) {
                if let key = Self.meant(by: rest, text) {
                    faults.append(
                        FileFault(
                            file: variable, place: FilePlace(line: 0, column: 0), key: "",
                            message: "no such variable; did you mean \(key)?"))
                }
                continue
            }
            let parts = rest.lowercased().split(separator: "_", omittingEmptySubsequences: false)
            let words = Self.words(parts)
            if let fault = read(variable, words, text) {
                faults.append(
                    FileFault(
                        file: variable, place: FilePlace(line: 0, column: 0),
                        key: words.joined(separator: "."),
                        message: fault))
            }
        }
    }

    /// Suggests `MOCRA_API__PORT` for `MOCRA_API_PORT=8080`. Kubernetes would have set an address instead.
    private static func meant(by name: Substring, _ text: String) -> String? {
        guard Int(text) != nil else { return nil }
        let key = EngineConfiguration.keys.first { $0.name.uppercased().replacing(".", with: "_") == name }
        return key.map { "MOCRA_" + $0.name.uppercased().replacing(".", with: "__") }
    }

    /// Regroups a name split at each `_` into key components: `["a", "", "b", "c"]` gives `["a", "b_c"]`.
    private static func words(_ parts: [Substring]) -> [String] {
        parts.split(separator: "").map { $0.joined(separator: "_") }
    }

    /// Applies one variable. Returns an error message, or nil on success.
    private mutating func read(_ variable: String, _ words: [String], _ text: String) -> String? {
        let key = words.joined(separator: ".")
        if ConfigurationPart.containing(key) == nil {
            switch ConfigurationNames.meaning(of: key) {
            case .name, .value: break
            case .unknown(let reason): return reason
            case .modules, .part, .section:
                return "no such key, accepted: MOCRA_SECTION__KEY, such as MOCRA_POLITENESS__DELAY_MS"
            }
        }
        do throws(ConfigurationError) {
            try set(key, text, from: .environment(variable))
            return nil
        } catch {
            return "found \(error.found.debugDescription), accepted: \(error.accepted)"
        }
    }

    // MARK: Flags

    /// Sets a key from a command-line flag, which errors call `flag`. List elements are addressed by their
    /// index, from 0: `sinks.0.path`.
    ///
    /// Errors: as `EngineConfiguration.set`. `finish` reports errors within a list element.
    public mutating func set(_ key: String, _ value: String, flag: String) throws(ConfigurationError) {
        try set(key, value, from: .flag(flag))
    }

    private mutating func set(
        _ key: String, _ text: String, from source: ConfigurationSource
    ) throws(ConfigurationError) {
        if key == "name" {
            guard Self.isName(text) else {
                throw ConfigurationError(
                    key: key, fault: .notAccepted, found: text, accepted: Self.nameAccepted)
            }
            name = text
        } else if let (part, path) = ConfigurationPart.containing(key) {
            var known = parts[part] ?? (.unset, source.description)
            if let count = known.value.set(path[...], to: text) {
                throw ConfigurationError(
                    key: key, fault: .notAccepted, found: path.joined(separator: "."),
                    accepted: "a zero-based list index; the next free index is \(count)")
            }
            parts[part] = known
        } else {
            try configuration.set(key, text)
        }
        sources[key] = source
    }
}

extension ConfigurationKey {
    /// Joins strings with spaces. Nil if a value is not a string, is empty or contains a space.
    private static func joined(_ values: [FileValue]) -> String? {
        var texts: [String] = []
        for value in values {
            guard let text = value.string, !text.isEmpty, !text.contains(" ") else { return nil }
            texts.append(text)
        }
        return texts.isEmpty ? "-" : texts.joined(separator: " ")
    }

    /// Converts a file's value to the text that `write` parses. Nil if it has the wrong type.
    func text(of value: FileValue) -> String? {
        switch (kind, value.decimalKind) {
        case (.number, .integer(let number)), (.optionalNumber, .integer(let number)): "\(number)"
        // A quoted number is usually a mistake, unless it has a unit.
        case (.number, .text(let text)), (.optionalNumber, .text(let text)): Int(text) == nil ? text : nil
        case (.boolean, .boolean(let flag)): "\(flag)"
        case (.texts, .array(let values)): Self.joined(values)
        case (.text, _), (.optionalText, _), (.choice, _), (.texts, _): value.string
        case (.ratio, .integer(let number)): "\(number)"
        case (.ratio, .number(let number)): "\(number)"
        default: nil
        }
    }

    /// The error for a value that the key does not take.
    func refusal(of value: FileValue) -> String {
        let advice = text(of: value) == nil ? value.quotesAdvice { text(of: $0) != nil } : ""
        return "found \(found(value.found)), accepted: \(accepted)\(advice)"
    }
}
