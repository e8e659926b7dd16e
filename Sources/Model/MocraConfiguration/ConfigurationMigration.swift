/// Converts a configuration file of the Rust mocra (0.3, 0.4).
package struct ConfigurationMigration: Sendable {
    /// The new file, in TOML.
    package private(set) var text = ""
    /// The keys that were dropped, one per line, each with its position and the reason or replacement.
    package private(set) var dropped: [String] = []

    /// Keys that exist in both programs with different meanings.
    private static let others = [
        "crawler.module_locker_ttl": "this key now limits a module's time per page (default: 60 s)",
        "download_config.rate_limit": "set it per module: options = { rate_limit = 5 }",
        "download_config.enable_cache": "use mocra crawl --cache DIR to cache responses",
        "download_config.cache_ttl": "mocra crawl --cache DIR --cache-ttl 1d",
        "channel_config.minid_time": "identifiers no longer need this setting",
        "policy": "error kinds have different names: see policy.overrides in docs/configuration.md",
    ]

    /// Reads a file.
    ///
    /// Errors: `FileFaults` for one that cannot be read, or is not TOML.
    package init(path: String) throws(FileFaults) {
        self.init(try ConfigurationFile(path: path))
    }

    init(_ file: ConfigurationFile) {
        var kept: [String: String] = [:]
        read(file.root, "", file.name, &kept)
        var section = ""
        var lines = kept["name"].map { ["name = \($0)"] } ?? []
        for key in EngineConfiguration.keys {
            guard let value = kept[key.name] else { continue }
            let parts = key.name.split(separator: ".")
            let own = parts.dropLast().joined(separator: ".")
            if own != section {
                section = own
                lines += lines.isEmpty ? ["[\(own)]"] : ["", "[\(own)]"]
            }
            lines.append("\(parts.last ?? "") = \(value)")
        }
        text = lines.map { $0 + "\n" }.joined()
    }

    private mutating func read(
        _ value: FileValue, _ path: String, _ file: String, _ kept: inout [String: String]
    ) {
        guard case .table(let entries) = value.kind else { return }
        for entry in entries {
            let key = path.isEmpty ? entry.key : "\(path).\(entry.key)"
            let place = "\(file):\(entry.value.place.line): \(key)"
            if let reason = Self.others[key] {
                dropped.append("\(place): \(reason)")
                continue
            }
            switch ConfigurationNames.meaning(of: key) {
            case .section: read(entry.value, key, file, &kept)
            case .value(let declaration):
                var probe = EngineConfiguration()
                guard let text = declaration.text(of: entry.value), (try? probe.set(key, text)) != nil else {
                    dropped.append(
                        "\(place): found \(declaration.found(entry.value.found)),"
                            + " accepted: \(declaration.accepted)")
                    continue
                }
                // Omit values that equal the default.
                if probe != EngineConfiguration() { kept[key] = entry.value.written }
            case .name:
                if case .text(let name) = entry.value.kind {
                    let allowed = name.lowercased().map { character in
                        character.isASCII && (character.isLetter || character.isNumber) || character == "_"
                            ? character : "-"
                    }
                    kept["name"] = "\"\(String(allowed.prefix(63)))\""
                }
            case .modules, .part:
                dropped.append("\(place): rewrite this section, because its keys have changed")
            case .unknown(let reason): dropped.append("\(place): \(reason)")
            }
        }
    }
}

extension FileValue {
    /// The value in TOML syntax.
    fileprivate var written: String {
        if case .array(let values) = kind {
            return "[" + values.map(\.written).joined(separator: ", ") + "]"
        }
        guard case .text(let text) = kind else { return typed == nil ? "\"\"" : found }
        var writer = JSONWriter()
        text.writeJSON(to: &writer)
        return String(decoding: writer.bytes, as: UTF8.self)
    }
}
