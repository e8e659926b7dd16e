// The parts of a configuration that are lists or trees, and how a variable or a flag changes one value there.
// Must not know what their keys mean.

/// A part that has a reader of its own instead of rows in the table of keys.
package enum ConfigurationPart: String, Sendable, CaseIterable {
    case overrides = "policy.overrides"
    case accounts = "limits.accounts"
    case logOutputs = "logger.outputs"
    case kafkaProperties = "channel_config.kafka.properties"
    case proxy, sinks, downloaders

    var isList: Bool { ![.proxy, .kafkaProperties, .downloaders].contains(self) }

    /// One sentence.
    var doc: String {
        switch self {
        case .overrides: "Overrides of the default retry policy for each error kind."
        case .accounts: "Per-account limits on runs. See docs/guides/api.md."
        case .logOutputs: "Log destinations. See docs/guides/monitoring.md."
        case .kafkaProperties: "Properties that are passed to librdkafka unchanged."
        case .proxy: "Proxies for a node's requests."
        case .sinks: "Destinations for the items of a node's runs. See docs/guides/node.md."
        case .downloaders: "Keys of the downloaders that a program registers. See docs/guides/registry.md."
        }
    }

    /// The part that a key such as `sinks.0.type` lies in, and the way from there.
    static func containing(_ key: String) -> (part: ConfigurationPart, path: [String])? {
        guard let part = allCases.first(where: { key.hasPrefix($0.rawValue + ".") }) else { return nil }
        return (part, key.dropFirst(part.rawValue.count).split(separator: ".").map(String.init))
    }
}

extension FileValue {
    /// What stands in no file.
    static let unset = FileValue(kind: .null, place: FilePlace(line: 0, column: 0))

    /// Sets the value at a path, whose numbers are places in lists; what is missing on the way is made.
    ///
    /// - Returns: nil, or the length of a list in which that would leave a gap; nothing is changed then.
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
