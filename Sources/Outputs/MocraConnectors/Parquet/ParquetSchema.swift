internal import MocraConfiguration

/// The JSON that describes a file's columns to the encoder. `ParquetEncoder` gives its format.
enum ParquetSchema {
    /// Returns the schema for `columns`. A field whose declared types are missing or disagree gets no type,
    /// so the encoder infers it from the first items.
    static func declaring(_ columns: CSVColumns, types: [DeclaredFieldType]) -> [UInt8] {
        let (names, rest): ([String], String) =
            switch columns {
            case .only(let names): (names, "drop")
            case .atLeast(let names): (names, "infer")
            case .ofFirstItems: ([], "infer")
            }
        let declarations = Dictionary(grouping: types, by: \.field)
        var writer = JSONWriter()
        writer.beginObject()
        writer.key("fields")
        writer.beginObject()
        for name in names { writer.field(name, typeName(declarations[name] ?? [])) }
        writer.endObject()
        writer.field("rest", rest)
        writer.endObject()
        return writer.bytes
    }

    /// The names of a schema's columns, without `_other`.
    static func names(in schema: [UInt8]) -> [String] {
        (try? JSONDocument(String(decoding: schema, as: UTF8.self)))?.root["fields"]?.names ?? []
    }

    private static func typeName(_ declarations: [DeclaredFieldType]) -> String? {
        guard let first = declarations.first, let scalar = first.scalar,
            declarations.allSatisfy({ $0 == first })
        else { return nil }
        return (first.isList ? "list:" : "") + scalar.rawValue
    }
}
