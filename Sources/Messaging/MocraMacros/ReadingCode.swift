#if Macros
/// The source of `init(messagePack:)`.
struct ReadingCode {
    private static let decode: String = "try MessagePackFieldReader.decode($0, &reader)"

    let schema: Schema

    var declaration: String {
        """
        public init(messagePack reader: inout MessagePackReader) throws\(schema.initializerClause) {
        \(body)
        }
        """
    }

    private var body: String {
        if let tag = schema.tagField { return union(tag) }
        guard schema.kind == .structure else { return enumeration }
        return loop(schema.fields, options: schema.optionsArgument()) + "\n"
            + schema.fields.lines { $1.isConstant ? "" : "self.`\($1.name)` = \(take($0, $1))" }
    }

    private var enumeration: String {
        let branches = schema.fields.lines { _, variant in
            let matches = "variant.matches(\(variant.identity), position: 0, reader)"
            let condition =
                schema.isRustEnum ? (variant.payload.isEmpty ? "" : "hasPayload, ") + matches : matches
            return "if \(condition) {\n\(read(variant))\nreturn\n}"
        }
        return """
            let hasPayload = \(schema.isRustEnum ? "try reader.peek() == .map" : "true")
            let variant = try MessagePackFieldReader(caseOf: &reader, hasPayload: hasPayload)
            \(branches)
            throw variant.unknownCase(of: Self.self)
            """
    }

    private func union(_ tag: Field) -> String {
        let branches = schema.fields.lines { _, variant in
            let untagged = """
                type in try MessagePackFieldReader.untagged(\(tag.key), &reader) {
                try MessagePackFieldReader.decode(type, &$0)
                }
                """
            let body =
                variant.payload.isNewtype
                ? readOnlyValue(of: variant, with: untagged)
                : readValues(of: variant, after: [tag], options: schema.optionsArgument())
            return "if variant.matches(\(variant.identity), position: 0, tag) {\n\(body)\nreturn\n}"
        }
        return """
            var tag = reader
            let variant = try MessagePackFieldReader(tag: \(tag.key), &tag)
            \(branches)
            throw variant.unknownCase(of: Self.self)
            """
    }

    private func read(_ variant: Field) -> String {
        let payload = variant.payload
        if schema.isRustEnum, payload.isEmpty {
            return "if hasPayload { try reader.readNil() }\nself = Self.`\(variant.name)`"
        }
        if schema.isRustEnum, payload.isNewtype { return readOnlyValue(of: variant, with: Self.decode) }
        return readValues(
            of: variant, options: schema.optionsArgument(isArray: schema.isRustEnum ? true : nil))
    }

    private func readOnlyValue(of variant: Field, with closure: String) -> String {
        """
        \(slot(0, variant.payload[0]))
        try variant.read(\(variant.key), into: &slot0) { \(closure) }
        self = Self.`\(variant.name)`(try variant.take(&slot0, \(variant.key)))
        """
    }

    private func readValues(of variant: Field, after constants: [Field] = [], options: String) -> String {
        let payload = variant.payload
        let values = payload.enumerated().map {
            ($1.label.map { $0 + ": " } ?? "") + take(constants.count + $0, $1)
        }
        return """
            self = try variant.payload(\(variant.key), &reader) { reader in
            \(loop(constants + payload, options: options))
            return Self.`\(variant.name)`\(payload.isEmpty ? "" : "(\(values.joined(separator: ", ")))")
            }
            """
    }

    private func loop(_ fields: [Field], options: String) -> String {
        let branches = fields.lines { position, field in
            if field.isConstant { return "" }
            let alias = field.alias.map { " || fields.matches(\($0), number: nil, position: -1, reader)" }
            let exception = schema.isExplicitNil ? ", unlessOptional: &slot\(position)" : ""
            let skip = "if try fields.skipAbsent(&reader\(exception)) { continue }"
            return """
                if fields.matches(\(field.identity), position: \(position), reader)\(alias ?? "") {
                \(field.initialValue == nil ? "" : skip)
                try fields.read(\(field.key), into: &slot\(position)) { \(Self.decode) }
                continue
                }
                """
        }
        return """
            \(fields.lines { $1.isConstant ? "" : slot($0, $1) })
            var fields = try MessagePackFieldReader(&reader, count: \(fields.count), \(fields.numberMax),
            \(options))
            while try fields.next(&reader) {
            \(branches)
            try reader.skip()
            }
            """
    }

    private func slot(_ position: Int, _ field: Field) -> String {
        if let type = field.type { return "var slot\(position): Swift.Optional<\(type)> = .none" }
        return "var slot\(position) = MessagePackFieldReader.slot { (value: Self) in value.`\(field.name)` }"
    }

    private func take(_ position: Int, _ field: Field) -> String {
        let slot = "slot\(position)"
        guard let value = field.initialValue else { return "try fields.take(&\(slot), \(field.key))" }
        if schema.isExplicitNil { return "fields.take(&\(slot), absent: \(value))" }
        return "fields.take(&\(slot), default: \(value))"
    }
}
#endif
