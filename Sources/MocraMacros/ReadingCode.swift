#if Macros
/// The source of `init(messagePack:)`.
struct ReadingCode {
    let schema: Schema

    var declaration: String {
        "public init(messagePack reader: inout MessagePackReader) throws {\n\(body)\n}"
    }

    private var body: String {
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

    private func read(_ variant: Field) -> String {
        let payload = variant.payload
        let name = "Self.`\(variant.name)`"
        if schema.isRustEnum, payload.isEmpty {
            return "if hasPayload { try reader.readNil() }\nself = \(name)"
        }
        if schema.isRustEnum, payload.isNewtype {
            return """
                \(slot(0, payload[0]))
                try variant.read(\(variant.key), into: &slot0) { try reader.decode($0) }
                self = \(name)(try variant.take(&slot0, \(variant.key)))
                """
        }
        let values = payload.enumerated().map { ($1.label.map { $0 + ": " } ?? "") + take($0, $1) }
        return """
            self = try variant.payload(\(variant.key), &reader) { reader in
            \(loop(payload, options: schema.optionsArgument(isArray: schema.isRustEnum ? true : nil)))
            return \(name)\(payload.isEmpty ? "" : "(\(values.joined(separator: ", ")))")
            }
            """
    }

    private func loop(_ fields: [Field], options: String) -> String {
        let branches = fields.lines { position, field in
            if field.isConstant { return "" }
            return """
                if fields.matches(\(field.identity), position: \(position), reader) {
                \(field.initialValue == nil ? "" : "if try fields.skipAbsent(&reader) { continue }")
                try fields.read(\(field.key), into: &slot\(position)) { try reader.decode($0) }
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
        if let value = field.initialValue { return "fields.take(&slot\(position), default: \(value))" }
        return "try fields.take(&slot\(position), \(field.key))"
    }
}
#endif
