import MocraEngine

/// The JSON Schema of a request or response, for the OpenAPI document.
indirect enum APISchema: Sendable {
    case string
    /// A string of at most this many code points.
    case text(Int)
    /// A string that matches a regular expression.
    case pattern(String)
    /// One of these strings.
    case choice([String])
    case integer(ClosedRange<Int>?)
    case number
    case boolean
    case array(APISchema)
    /// An object with only these members.
    case object([Member])
    /// An object whose other members are ignored, and whose optional members may be null.
    case openObject([Member])
    /// Any of these.
    case either([APISchema])
    case null
    /// An object with arbitrary keys, and values of one type.
    case map(APISchema)
    /// A string, a number or a Boolean.
    case scalar
    /// Any JSON value.
    case anything
    /// A single value, or a non-empty array of distinct ones.
    case several(APISchema)

    /// The schema of `APIResponse.done`.
    static let done = APISchema.object([.init("done", .boolean)])

    /// A UUIDv7.
    static let identifier = APISchema.pattern(
        "^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$")

    /// Whether a body with this schema is required.
    var isRequired: Bool {
        if case .object(let members) = self { members.contains(where: \.isRequired) } else { true }
    }

    struct Member: Sendable {
        let name: String
        let schema: APISchema
        let isRequired: Bool

        init(_ name: String, _ schema: APISchema, isRequired: Bool = true) {
            self.name = name
            self.schema = schema
            self.isRequired = isRequired
        }
    }

    func write(to writer: inout JSONWriter) {
        writer.beginObject()
        defer { writer.endObject() }
        switch self {
        case .string: writer.field("type", "string")
        case .text(let charactersMax):
            writer.field("type", "string")
            writer.field("maxLength", charactersMax)
        case .pattern(let pattern):
            writer.field("type", "string")
            writer.field("pattern", pattern)
        case .scalar: writer.field("type", ["string", "number", "boolean"])
        case .anything: break
        case .several(let element):
            writer.key("anyOf")
            writer.beginArray()
            element.write(to: &writer)
            writer.beginObject()
            writer.field("type", "array")
            writer.field("minItems", 1)
            writer.field("uniqueItems", true)
            writer.key("items")
            element.write(to: &writer)
            writer.endObject()
            writer.endArray()
        case .choice(let names):
            writer.field("type", "string")
            writer.field("enum", names)
        case .integer(let range):
            writer.field("type", "integer")
            if let range {
                writer.field("minimum", range.lowerBound)
                writer.field("maximum", range.upperBound)
            }
        case .number: writer.field("type", "number")
        case .boolean: writer.field("type", "boolean")
        case .array(let element):
            writer.field("type", "array")
            writer.key("items")
            element.write(to: &writer)
        case .map(let value):
            writer.field("type", "object")
            writer.key("additionalProperties")
            value.write(to: &writer)
        case .object(let members): Self.write(members, isOpen: false, to: &writer)
        case .openObject(let members): Self.write(members, isOpen: true, to: &writer)
        case .either(let schemas):
            writer.key("anyOf")
            writer.beginArray()
            for schema in schemas { schema.write(to: &writer) }
            writer.endArray()
        case .null: writer.field("type", "null")
        }
    }

    private static func write(_ members: [Member], isOpen: Bool, to writer: inout JSONWriter) {
        writer.field("type", "object")
        writer.field("additionalProperties", isOpen)
        writer.key("properties")
        writer.beginObject()
        for member in members {
            writer.key(member.name)
            (isOpen && !member.isRequired ? .either([member.schema, .null]) : member.schema).write(
                to: &writer)
        }
        writer.endObject()
        let required = members.filter(\.isRequired).map(\.name)
        if !required.isEmpty { writer.field("required", required) }
    }
}
