#if Macros
/// The source of the `Codable` conformance, in the form that the compiler would synthesize.
///
/// A macro cannot see extensions. Since it declares these members itself, custom ones in an extension fail to
/// compile, where MessagePack would otherwise bypass them.
struct CodableCode {
    let schema: Schema

    /// The types of keys that the type's body does not declare.
    var keys: [String] {
        guard schema.kind != .rawEnumeration else { return [] }
        let payloads = schema.kind == .enumeration ? schema.fields.map { ($0.payloadKeys, $0.payload) } : []
        return ([("CodingKeys", schema.fields)] + payloads).filter { !schema.declares(keys: $0.0) }.map {
            let cases = $1.lines { "case `\($1.name)` = \($1.key)" }
            return "private enum \($0): \($1.isEmpty ? "" : "Swift.String, ")Swift.CodingKey {\n\(cases)\n}"
        }
    }

    // A wrapper may call these members itself. Containers cannot express a layout, so a type that has one
    // returns to the direct route.

    var initializer: String {
        // A struct with a constant cannot assign to `self`.
        let fields = schema.fields.filter { !$0.isConstant }
        let copy = fields.lines { "self.`\($1.name)` = value.`\($1.name)`" }
        let target = schema.kind != .structure ? "self" : fields.isEmpty ? "_" : "let value"
        let direct = """
            if MessagePackContainers.isMessagePack(decoder: decoder) {
            \(target) = try decoder.singleValueContainer().decode(Self.self)
            \(schema.kind == .structure ? copy : "")
            return
            }
            """
        return """
            public init(from decoder: any Swift.Decoder) throws\(schema.initializerClause) {
            \(schema.hasLayout ? direct : "")
            \(reading)
            }
            """
    }

    var encodeMethod: String {
        let direct = """
            if MessagePackContainers.isMessagePack(encoder: encoder) {
            var container = encoder.singleValueContainer()
            return try container.encode(self)
            }
            """
        return """
            public func encode(to encoder: any Swift.Encoder) throws {
            \(schema.hasLayout ? direct : "")
            \(writing)
            }
            """
    }

    private var reading: String {
        let container = "try decoder.container(keyedBy: CodingKeys.self)"
        switch schema.kind {
        case .rawEnumeration: return "self = try MessagePackContainers.readRaw(from: decoder)"
        case .structure:
            let fields = schema.fields.filter { !$0.isConstant }
            return "\(binding("let", for: fields)) = \(container)\n"
                + fields.lines { "self.`\($1.name)` = \(read($1))" }
        case .enumeration:
            let branches = schema.fields.lines { _, variant in
                let payload = variant.payload
                let values = payload.enumerated().map { ($1.label.map { $0 + ": " } ?? "") + "value\($0)" }
                let arguments = payload.isEmpty ? "" : "(\(values.joined(separator: ", ")))"
                return """
                    case .`\(variant.name)`:
                    \(binding("let", for: payload)) = try cases.\(nestedContainer(variant))
                    \(payload.lines { "let value\($0): \($1.type ?? "_") = \(read($1, of: variant))" })
                    self = Self.`\(variant.name)`\(arguments)
                    """
            }
            return """
                let cases = \(container)
                switch try MessagePackContainers.onlyKey(of: cases) {
                \(branches)
                }
                """
        }
    }

    private var writing: String {
        let container = "encoder.container(keyedBy: CodingKeys.self)"
        switch schema.kind {
        case .rawEnumeration:
            return "var container = encoder.singleValueContainer()\ntry container.encode(self.rawValue)"
        case .structure:
            return "\(binding("var", for: schema.fields)) = \(container)\n"
                + schema.fields.lines { write("self.`\($1.name)`", $1) }
        case .enumeration:
            let branches = schema.fields.lines { _, variant in
                """
                \(variant.pattern)
                \(binding("var", for: variant.payload)) = cases.\(nestedContainer(variant))
                \(variant.payload.lines { write("value\($0)", $1) })
                """
            }
            return
                "\(schema.fields.isEmpty ? "_" : "var cases") = \(container)\nswitch self {\n\(branches)\n}"
        }
    }

    private func binding(_ keyword: String, for fields: [Field]) -> String {
        fields.isEmpty ? "_" : "\(keyword) fields"
    }

    private func nestedContainer(_ variant: Field) -> String {
        "nestedContainer(keyedBy: \(variant.payloadKeys).self, forKey: .`\(variant.name)`)"
    }

    private func read(_ field: Field) -> String {
        let key = ".`\(field.name)`"
        if schema.isExplicitNil, let value = field.initialValue {
            return "try fields.contains(\(key)) ? MessagePackContainers.read(fields, \(key)) : (\(value))"
        }
        let fallback = field.initialValue.map { ", default: \($0)" } ?? ""
        return "try MessagePackContainers.read(fields, \(key)\(fallback))"
    }

    private func read(_ field: Field, of variant: Field) -> String {
        guard let alias = field.alias else { return read(field) }
        return """
            try MessagePackContainers.read(cases, .`\(variant.name)`, alias: \(alias),
            hasKey: fields.contains(.`\(field.name)`)) { () throws -> \(field.type ?? "_") in \(read(field)) }
            """
    }

    private func write(_ value: String, _ field: Field) -> String {
        // Only the outer optional is omitted if it is nil.
        let value = schema.isExplicitNil ? "Swift.Optional.some(\(value))" : value
        return "try MessagePackContainers.write(\(value), &fields, .`\(field.name)`)"
    }
}
#endif
