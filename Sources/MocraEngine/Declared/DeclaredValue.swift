import MocraFastPath

/// A dynamically typed JSON value, as declared modules extract them and pass them between steps.
enum DeclaredValue: Sendable, Equatable {
    case null
    case boolean(Bool)
    case integer(Int)
    case number(Double)
    case text(String)
    /// An array, an object or a number as compact JSON. Nesting then costs nothing, and no digit is lost.
    case json([UInt8])

    /// An array of values.
    static func list(_ values: [DeclaredValue]) -> DeclaredValue {
        var writer = JSONWriter()
        writer.value(values)
        return .json(writer.bytes)
    }

    init(_ node: JSONNode) {
        self =
            switch node.kind {
            case .null: .null
            case .bool: .boolean(node.bool ?? false)
            // A number that is no `Int` is kept as JSON, with all its digits.
            case .number: node.int.map(DeclaredValue.integer) ?? .json(node.json)
            case .string: .text(node.text)
            case .array, .object: .json(node.json)
            }
    }

    init(_ part: PagePart) {
        if case .value(let node) = part { self.init(node) } else { self = .text(part.text) }
    }

    /// Converts a scalar from a module's file; nil for a table or an array.
    init?(_ kind: FileValue.Kind) {
        switch kind {
        case .null: self = .null
        case .boolean(let value): self = .boolean(value)
        case .integer(let value): self = .integer(value)
        case .number(let value): self = .number(value)
        case .text(let text), .time(let text): self = .text(text)
        case .table, .array: return nil
        }
    }

    /// The value as text; empty for null.
    var text: String {
        switch self {
        case .null: ""
        case .boolean(let value): value ? "true" : "false"
        case .integer(let value): "\(value)"
        case .number(let value): "\(value)"
        case .text(let text): text
        case .json(let bytes): String(decoding: bytes, as: UTF8.self)
        }
    }

    /// The approximate size when serialized.
    var bytes: Int {
        switch self {
        case .text(let text): text.utf8.count
        case .json(let json): json.count
        case .null, .boolean, .integer, .number: 8
        }
    }

    /// Nil unless it is a number, or text that parses as one.
    var asNumber: Double? {
        switch self {
        case .integer(let value): Double(value)
        case .number(let value): value
        case .text, .json: Double(text[...].trimmed)
        case .null, .boolean: nil
        }
    }

    /// The elements of an array. Null has none, and any other value is its own single element.
    var elements: [DeclaredValue] {
        guard self != .null else { return [] }
        guard case .json(let bytes) = self, bytes.first == UInt8(ascii: "["), let root = Self.node(bytes)
        else {
            return [self]
        }
        return root.elements.map(DeclaredValue.init)
    }

    /// The elements that are not placeholders for an empty cell.
    var entries: [DeclaredValue] { elements.filter { !$0.isBlank } }

    var isBlank: Bool {
        switch self {
        case .null: true
        case .text(let text): text.isEmpty
        case .boolean, .integer, .number, .json: false
        }
    }

    private static func node(_ json: [UInt8]) -> JSONNode? {
        // The bytes were written by mocra or taken from a parsed document, so they are valid.
        (try? JSONDocument(json.span, faults: ExtractionFaults()))?.root
    }
}

extension DeclaredValue: JSONRepresentable {
    func writeJSON(to writer: inout JSONWriter) {
        switch self {
        case .null: writer.null()
        case .boolean(let value): writer.bool(value)
        case .integer(let value): writer.int(value)
        case .number(let value): writer.double(value)
        case .text(let text): writer.string(text)
        case .json(let bytes): writer.raw(bytes.span)
        }
    }
}

/// Encodes the value as a JSON string, whatever the encoder's format.
extension DeclaredValue: Codable {
    init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        guard let node = Self.node(Array(try container.decode(String.self).utf8)) else {
            throw DecodingError.dataCorruptedError(in: container, debugDescription: "invalid JSON")
        }
        self.init(node)
    }

    func encode(to encoder: any Encoder) throws {
        var writer = JSONWriter()
        writer.value(self)
        var container = encoder.singleValueContainer()
        try container.encode(String(decoding: writer.bytes, as: UTF8.self))
    }
}

/// The input of a declared step: the fields of the item that the preceding step extracted.
struct DeclaredInput: Codable, Sendable, Equatable {
    var fields: [String: DeclaredValue] = [:]
    /// The URL of the item's page.
    var page: String?
    /// The encoding of that page, unless it is UTF-8.
    var charset: String?
}
