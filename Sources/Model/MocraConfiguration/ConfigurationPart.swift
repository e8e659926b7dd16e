// The list- and table-valued parts of a configuration, and how a variable or flag sets a value inside one.

/// A part that has a reader of its own instead of rows in the table of keys.
package enum ConfigurationPart: String, Sendable, CaseIterable {
    case overrides = "policy.overrides"
    case accounts = "limits.accounts"
    case logOutputs = "logger.outputs"
    case kafkaProperties = "channel_config.kafka.properties"
    case proxy, sinks, downloaders

    var isList: Bool { ![.proxy, .kafkaProperties, .downloaders].contains(self) }

    /// A one-sentence description.
    var doc: String {
        switch self {
        case .overrides:
            "Overrides of the default retry policy for each error kind. See docs/guides/dead-letters.md."
        case .accounts: "Per-account limits on runs. See docs/guides/api.md."
        case .logOutputs: "Log destinations. See docs/guides/monitoring.md."
        case .kafkaProperties: "Properties that are passed to librdkafka unchanged."
        case .proxy: "Proxies for a node's requests."
        case .sinks: "Destinations for the items of a node's runs. See docs/guides/node.md."
        case .downloaders: "Keys of the downloaders that a program registers. See docs/guides/registry.md."
        }
    }

    /// The part that contains a key such as `sinks.0.type`, and the remaining path.
    static func containing(_ key: String) -> (part: ConfigurationPart, path: [String])? {
        guard let part = allCases.first(where: { key.hasPrefix($0.rawValue + ".") }) else { return nil }
        return (part, key.dropFirst(part.rawValue.count).split(separator: ".").map(String.init))
    }
}

extension FileValue {
    /// A null value without a file position.
    static let unset = FileValue(kind: .null, place: FilePlace(line: 0, column: 0))

    /// Sets the value at a path, creating missing containers. Numeric components are list indices.
    ///
    /// - Returns: nil on success. If an index would leave a gap, returns that list's length and changes
    ///   nothing.
    mutating func set(_ path: ArraySlice<String>, to text: String) -> Int? {
        guard let step = path.first else {
            let number = text.contains(".") ? Double(text).map(Kind.number) : Int(text).map(Kind.integer)
            self = .unset
            kind = number ?? Bool(text).map(Kind.boolean) ?? .text(text)
            spelling = text
            return nil
        }
        if let index = Int(step) {
            var values: [FileValue] = if case .array(let known) = kind { known } else { [] }
            guard 0...values.count ~= index else { return values.count }
            if index == values.count { values.append(.unset) }
            if let count = values[index].set(path.dropFirst(), to: text) { return count }
            kind = .array(values)
        } else {
            var entries: [Entry] = if case .table(let known) = kind { known } else { [] }
            let index = entries.firstIndex { $0.key == step } ?? entries.count
            if index == entries.count { entries.append(Entry(key: step, value: .unset)) }
            if let count = entries[index].value.set(path.dropFirst(), to: text) { return count }
            kind = .table(entries)
        }
        return nil
    }
}
