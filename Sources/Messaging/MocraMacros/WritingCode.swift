#if Macros
/// The source of `write(messagePack:)`.
struct WritingCode {
    let schema: Schema

    var declaration: String {
        "public func write(messagePack writer: inout MessagePackWriter) throws {\n\(body)\n}"
    }

    private var body: String {
        guard schema.kind == .structure else {
            return "switch self {\n\(schema.fields.lines { write($1) })\n}"
        }
        let values = schema.fields.map { "self.`\($0.name)`" }
        return require(schema.fields, values) + "\n"
            + write(schema.fields, values, options: schema.optionsArgument())
    }

    /// The only lines that fail to compile if a field is not `Codable`.
    private func require(_ fields: [Field], _ values: [String]) -> String {
        fields.lines {
            "MessagePackFieldWriter.require(\($1.isConstant ? "encodable" : "codable"): \(values[$0]))"
        }
    }

    private func write(_ variant: Field) -> String {
        let payload = variant.payload
        let values = payload.indices.map { "value\($0)" }
        let pattern = variant.pattern + "\n" + require(payload, values)
        if let tag = schema.tagField { return "\(pattern)\n\(write(variant, values, tag: tag))" }
        if schema.isRustEnum, payload.isEmpty { return "\(pattern)\nwriter.write(\(variant.key))" }
        let options = schema.optionsArgument(isArray: schema.isRustEnum && payload.isTuple ? true : nil)
        let contents =
            schema.isRustEnum && payload.isNewtype
            ? "try MessagePackFieldWriter.encode(value0, &writer)"
            : write(payload, values, options: "\(options), isStruct: \(schema.isRustEnum)")
        return """
            \(pattern)
            var variant = MessagePackFieldWriter(&writer, count: 1, present: 1,
            \(schema.optionsArgument(isArray: false)), isStruct: false)
            try variant.write(\(variant.identity), presence: 1, &writer) { writer in
            \(contents)
            }
            """
    }

    private func write(_ variant: Field, _ values: [String], tag: Field) -> String {
        let name = schema.tagValue(of: variant)
        guard variant.payload.isNewtype else {
            return write([tag] + variant.payload, [name] + values, options: schema.optionsArgument())
        }
        return """
            try MessagePackFieldWriter.tagged(\(tag.key), \(name), &writer) {
            try MessagePackFieldWriter.encode(value0, &$0)
            }
            """
    }

    private func write(_ fields: [Field], _ values: [String], options: String) -> String {
        if fields.isEmpty { return "_ = MessagePackFieldWriter(&writer, count: 0, present: 0, \(options))" }
        let presences = values.map {
            schema.isExplicitNil ? "1" : "MessagePackFieldWriter.presence(of: \($0))"
        }
        func writes(_ order: [Int]) -> String {
            order.map {
                "try fields.write(\(fields[$0].identity), presence: \(presences[$0]), &writer) "
                    + "{ try MessagePackFieldWriter.encode(\(values[$0]), &$0) }"
            }.joined(separator: "\n")
        }
        let declared = writes(Array(fields.indices))
        let numbered = writes(fields.indices.sorted { fields[$0].number ?? $0 < fields[$1].number ?? $1 })
        let either = "if fields.isOrderedByNumber {\n\(numbered)\n} else {\n\(declared)\n}"
        return """
            var present = 0
            \(presences.map { "present += " + $0 }.joined(separator: "\n"))
            var fields = MessagePackFieldWriter(&writer, count: \(fields.count), present: present,
            \(fields.numberMax), \(options))
            \(numbered == declared ? declared : either)
            """
    }
}
#endif
