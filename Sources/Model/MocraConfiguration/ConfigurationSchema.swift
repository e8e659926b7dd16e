// Generates the JSON Schema and the reference page from the table of keys.

extension EngineConfiguration {
    /// The schema of a configuration file, without that of its modules.
    ///
    /// Source: JSON Schema, draft 2020-12.
    public static var schema: String {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("$schema", "https://json-schema.org/draft/2020-12/schema")
        writer.field("title", "mocra.toml")
        writer.field("type", "object")
        writer.field("additionalProperties", false)
        writer.key("properties")
        writer.beginObject()
        writer.key("name")
        writer.beginObject()
        writer.field("type", "string")
        writer.field("pattern", "^[a-z0-9_-]{1,63}$")
        writer.field("description", "The node's name.")
        writer.endObject()
        let sections = SchemaSection(keys)
        for (name, section) in sections.parts {
            writer.key(name)
            section.write(to: &writer)
        }
        writer.key("modules")
        writer.beginObject()
        writer.field("type", "array")
        writer.field("description", "Declarative crawler modules. See docs/guides/declared-modules.md.")
        writer.endObject()
        writer.endObject()
        writer.endObject()
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    /// The page of all keys, in Markdown.
    public static var reference: String {
        var lines: [String] = []
        var section = ""
        for key in keys {
            let parts = key.name.split(separator: ".")
            let own = parts.dropLast().joined(separator: ".")
            if own != section {
                section = own
                lines += [
                    "", "## `[\(own)]`", "", "| Key | Default | Accepted values | Description |",
                    "|---|---|---|---|",
                ]
            }
            let unit = key.unit.map { " \($0)" } ?? ""
            let text = key.defaultText == "-" ? "–" : "`\(key.defaultText)`\(unit)"
            let accepted = key.accepted.replacing("|", with: "\\|")
            lines.append("| `\(parts.last ?? "")` | \(text) | \(accepted) | \(key.doc) |")
        }
        lines += ["", "## Lists and tables", ""]
        lines += ConfigurationPart.allCases.map { "- `\($0.rawValue)`: \($0.doc)" }
        return lines.dropFirst().joined(separator: "\n") + "\n"
    }
}

/// Keys and sections below a section, in the order of the table.
private struct SchemaSection {
    private(set) var parts: [(String, SchemaSection)] = []
    private var key: ConfigurationKey?
    private var part: ConfigurationPart?

    init(_ keys: [ConfigurationKey]) {
        for key in keys { insert(at: key.name.split(separator: ".")[...]) { $0.key = key } }
        for part in ConfigurationPart.allCases {
            insert(at: part.rawValue.split(separator: ".")[...]) { $0.part = part }
        }
    }

    private init() {}

    private mutating func insert(at path: ArraySlice<Substring>, _ fill: (inout SchemaSection) -> Void) {
        guard let first = path.first.map({ String($0) }) else { return fill(&self) }
        if !parts.contains(where: { $0.0 == first }) { parts.append((first, SchemaSection())) }
        for index in parts.indices where parts[index].0 == first {
            parts[index].1.insert(at: path.dropFirst(), fill)
        }
    }

    func write(to writer: inout JSONWriter) {
        writer.beginObject()
        defer { writer.endObject() }
        if let key { return key.writeSchema(to: &writer) }
        if let part {
            writer.field("type", part.isList ? "array" : "object")
            return writer.field("description", part.doc)
        }
        writer.field("type", "object")
        writer.field("additionalProperties", false)
        writer.key("properties")
        writer.beginObject()
        for (name, section) in parts {
            writer.key(name)
            section.write(to: &writer)
        }
        writer.endObject()
    }
}

extension ConfigurationKey {
    /// A key's JSON type, for APIs that accept its value.
    package enum Form: Sendable {
        case integer(ClosedRange<Int>)
        case ratio
        case boolean
        case choice([String])
        /// Printable text, with its maximum length in bytes.
        case text(Int)
    }

    package var form: Form {
        switch kind {
        case .number(_, let range, let unit), .optionalNumber(_, let range, let unit):
            .integer(range.lowerBound / unit.storedPerOne...range.upperBound / unit.storedPerOne)
        case .boolean: .boolean
        case .ratio: .ratio
        case .choice(let names, _, _): .choice(names)
        case .text(_, let lengthMax), .optionalText(_, let lengthMax), .texts(_, let lengthMax, _):
            .text(lengthMax)
        }
    }

    fileprivate func writeSchema(to writer: inout JSONWriter) {
        writer.field("description", "\(doc) Accepted: \(accepted).")
        switch kind {
        case .number(_, let range, let unit), .optionalNumber(_, let range, let unit):
            writer.field("type", ["integer", "string"])
            writer.field("minimum", range.lowerBound / unit.storedPerOne)
            writer.field("maximum", range.upperBound / unit.storedPerOne)
        case .boolean: writer.field("type", "boolean")
        case .text(_, let lengthMax), .optionalText(_, let lengthMax):
            writer.field("type", "string")
            writer.field("maxLength", lengthMax)
        case .texts:
            writer.field("type", "array")
            writer.key("items")
            writer.beginObject()
            writer.field("type", "string")
            writer.endObject()
        case .ratio:
            writer.field("type", "number")
            writer.field("minimum", 0)
            writer.field("maximum", 1)
        case .choice(let names, _, _): writer.field("enum", names)
        }
        if defaultText != "-" {
            if case .number = kind, let number = Int(defaultText) {
                writer.field("default", number)
            } else if case .ratio = kind, let number = Double(defaultText) {
                writer.field("default", number)
            } else if case .texts = kind {
                writer.field("default", defaultText.split(separator: " ").map(String.init))
            } else if case .boolean = kind {
                writer.field("default", defaultText == "true")
            } else {
                writer.field("default", defaultText)
            }
        }
    }
}
