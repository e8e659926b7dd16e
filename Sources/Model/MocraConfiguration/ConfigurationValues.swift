// Parses, formats and validates values according to the table of keys.

import MocraFastPath

extension EngineConfiguration {
    /// Every value that is out of its range or conflicts with another, each as one error.
    public func validate() -> [ConfigurationError] {
        Self.keys.filter { !$0.accepts(self) }.map { key in
            ConfigurationError(
                key: key.name, fault: .notAccepted, found: key.shown(in: self),
                accepted: key.accepted(insteadOf: self))
        } + PolicyOverride.faults(policy.overrides)
            + conflicts.map {
                ConfigurationError(
                    key: $0.key, fault: .notAccepted, found: $0.found ?? "-", accepted: $0.accepted)
            }
    }

    /// Sets a key from text: `set("politeness.delay_ms", "250")`.
    ///
    /// Numbers take the unit of the key, or a string with one ("2s", "64Mi"). `-` unsets a key that can be
    /// unset.
    ///
    /// Errors: `ConfigurationError` for an unknown key and for a value that the key does not take; nothing is
    /// changed then.
    public mutating func set(_ key: String, _ value: String) throws(ConfigurationError) {
        guard let declaration = Self.keys.first(where: { $0.name == key }) else {
            throw ConfigurationError(
                key: key,
                fault: .unknownKey(nearest: EditDistance.nearest(to: key, among: Self.keys.map(\.name))),
                found: value, accepted: "")
        }
        var changed = self
        guard declaration.write(value, to: &changed), declaration.accepts(changed) else {
            throw ConfigurationError(
                key: key, fault: .notAccepted, found: declaration.found(value),
                accepted: declaration.accepted(insteadOf: changed))
        }
        self = changed
    }

    /// The value of a key as text, `-` for unset; nil for an unknown key.
    public func text(of key: String) -> String? {
        Self.keys.first { $0.name == key }?.text(in: self)
    }

    /// The value of a numeric key, in its stored unit. Nil if it is unset, and for any other key.
    package func number(of key: String) -> Int? {
        switch Self.keys.first(where: { $0.name == key })?.kind {
        case .number(let path, _, _)?: self[keyPath: path]
        case .optionalNumber(let path, _, _)?: self[keyPath: path]
        default: nil
        }
    }
}

extension ConfigurationKey.TextRule {
    fileprivate func accepts(_ texts: [String]) -> Bool {
        switch self {
        case .any: return true
        case .patterns: return texts.allSatisfy { (try? TextPattern($0)) != nil }
        case .names(let names): return texts.allSatisfy(names.contains)
        case .addresses: return texts.allSatisfy { HostAndPort($0)?.isDestination == true }
        case .dnsServers:
            var fetch = FetchConfiguration()
            fetch.dnsServers = texts
            return fetch.dnsFault == nil
        }
    }
}

extension ConfigurationKey {
    /// `accepted`, with the parser's reason if the key has an invalid pattern.
    fileprivate func accepted(insteadOf configuration: EngineConfiguration) -> String {
        guard case .texts(let path, _, .patterns) = kind,
            let fault = configuration[keyPath: path].lazy.compactMap({ URLPatternMistake.fault(of: $0) })
                .first
        else { return accepted }
        return "\(accepted) (\(HumanText.printable(fault, charactersMax: 2_000)))"
    }

    /// Whether the key's value is one that it takes.
    func accepts(_ configuration: EngineConfiguration) -> Bool {
        switch kind {
        case .number(let path, let range, _):
            return range.contains(configuration[keyPath: path])
        case .optionalNumber(let path, let range, _):
            return configuration[keyPath: path].map(range.contains) ?? true
        case .boolean, .choice:
            return true
        case .text(let path, let lengthMax):
            return Self.isPrintable(configuration[keyPath: path], lengthMax)
        case .optionalText(let path, let lengthMax):
            return configuration[keyPath: path].map { Self.isPrintable($0, lengthMax) } ?? true
        case .texts(let path, let lengthMax, let rule):
            let texts = configuration[keyPath: path]
            return texts.allSatisfy { Self.isPrintable($0, lengthMax) } && rule.accepts(texts)
        case .ratio(let path):
            return 0...1 ~= configuration[keyPath: path]
        }
    }

    /// The value as a person writes it; `-` for unset.
    func text(in configuration: EngineConfiguration) -> String {
        switch kind {
        case .number(let path, _, let unit):
            return Self.text(configuration[keyPath: path], unit)
        case .optionalNumber(let path, _, let unit):
            return configuration[keyPath: path].map { Self.text($0, unit) } ?? "-"
        case .boolean(let path):
            return String(configuration[keyPath: path])
        case .text(let path, _):
            let text = configuration[keyPath: path]
            return text.isEmpty ? "-" : text
        case .optionalText(let path, _):
            return configuration[keyPath: path] ?? "-"
        case .texts(let path, _, _):
            let texts = configuration[keyPath: path]
            return texts.isEmpty ? "-" : texts.joined(separator: " ")
        case .ratio(let path):
            return "\(configuration[keyPath: path])"
        case .choice(_, let read, _):
            return read(configuration)
        }
    }

    /// Parses and stores `value`, without checking its range. Returns false if it cannot be parsed.
    func write(_ value: String, to configuration: inout EngineConfiguration) -> Bool {
        switch kind {
        case .number(let path, _, let unit):
            guard let number = Self.number(value, unit) else { return false }
            configuration[keyPath: path] = number
        case .optionalNumber(let path, _, let unit):
            guard value != "-" else {
                configuration[keyPath: path] = nil
                return true
            }
            guard let number = Self.number(value, unit) else { return false }
            configuration[keyPath: path] = number
        case .boolean(let path):
            guard let boolean = Bool(value) else { return false }
            configuration[keyPath: path] = boolean
        case .text(let path, _):
            configuration[keyPath: path] = value == "-" ? "" : value
        case .optionalText(let path, _):
            configuration[keyPath: path] = value == "-" || value.isEmpty ? nil : value
        case .texts(let path, _, .addresses):
            configuration[keyPath: path] =
                value == "-" ? [] : value.split { $0 == " " || $0 == "," }.map(String.init)
        case .texts(let path, _, _):
            configuration[keyPath: path] = value == "-" ? [] : value.split(separator: " ").map(String.init)
        case .ratio(let path):
            guard let number = Double(value) else { return false }
            configuration[keyPath: path] = number
        case .choice(let names, _, let write):
            guard names.contains(value) else { return false }
            write(&configuration, value)
        }
        return true
    }

    private static func text(_ stored: Int, _ unit: NumberUnit) -> String {
        stored.isMultiple(of: unit.storedPerOne) ? String(stored / unit.storedPerOne) : "\(stored)ms"
    }

    /// Parses a size such as `100MB` or `64Mi`. Returns nil for other text.
    package static func byteCount(_ text: String) -> Int? { number(text, .bytes) }

    /// Parses digits with an optional unit suffix. Returns nil for other text, or on overflow.
    private static func number(_ text: String, _ unit: NumberUnit) -> Int? {
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        if unit == .bytesPerSecond, text.dropFirst(digits.count).first == "." {
            let rest = text.dropFirst(digits.count + 1)
            let decimals = rest.prefix { $0.isASCII && $0.isNumber }.count
            guard 1...3 ~= decimals, !rest.contains(".") else { return nil }
            return number(String(digits + rest), unit).map { $0 / [10, 100, 1_000][decimals - 1] }
        }
        guard !digits.isEmpty, let number = Int(digits) else { return nil }
        let suffix = text.dropFirst(digits.count)
        var factor = unit.storedPerOne
        if !suffix.isEmpty {
            guard let known = unit.suffixes.first(where: { $0.0 == suffix }) else { return nil }
            factor = known.1
        }
        let (product, overflows) = number.multipliedReportingOverflow(by: factor)
        return overflows ? nil : product
    }

    /// No control characters: a header field or a path with a line break is an attack or an accident.
    private static func isPrintable(_ text: String, _ lengthMax: Int) -> Bool {
        text.utf8.count <= lengthMax
            && text.unicodeScalars.allSatisfy { $0.value >= 0x20 && $0.value != 0x7F }
    }
}

extension ConfigurationError {
    /// What to append to the error of a `--set`: how it takes a list. Empty for a key with one value.
    package var listSyntax: String {
        guard case .texts? = EngineConfiguration.keys.first(where: { $0.name == key })?.kind else {
            return ""
        }
        return "; separate a list's entries with spaces, as in --set '\(key)=FIRST SECOND'"
    }
}
