internal import CMocraJSON
internal import FoundationEssentials

/// A value of a JSON document.
///
/// Shape: a reference to the source text. Numbers are converted on access, so parsing loses no precision.
public struct JSONNode: Sendable, JSONRepresentable {
    /// The JSON type of a value.
    public enum Kind: Sendable {
        case null, bool, number, string, array, object
    }

    let document: JSONDocument
    let number: UInt32

    public var kind: Kind {
        switch document.tree.kind(of: number) {
        case MOCRA_JSON_NULL: .null
        case MOCRA_JSON_FALSE, MOCRA_JSON_TRUE: .bool
        case MOCRA_JSON_NUMBER: .number
        case MOCRA_JSON_STRING: .string
        case MOCRA_JSON_ARRAY: .array
        default: .object
        }
    }

    /// A string's value, or any other value as compact JSON.
    public var text: String {
        switch kind {
        case .array, .object: String(decoding: json, as: UTF8.self)
        case .null, .bool, .number, .string: document.tree.withMeaning(number) { String(copying: $0) }
        }
    }

    /// A number written without a fraction or exponent. Nil for any other value, and for one beyond 64 bits,
    /// whose digits are in `text`.
    public var int: Int? { kind == .number ? Int(text) : nil }

    /// A number, rounded to the nearest that `Double` has; nil for any other value.
    public var double: Double? { kind == .number ? Double(text) : nil }
    public var bool: Bool? { kind == .bool ? document.tree.kind(of: number) == MOCRA_JSON_TRUE : nil }
    public var isNull: Bool { kind == .null }

    /// The number of an array's elements or an object's members.
    public var count: Int { Int(document.tree[number].count) }

    /// The value of an object's member; nil where there is none.
    public subscript(name: String) -> JSONNode? {
        guard kind == .object else { return nil }
        return document.tree.member(name.utf8.span, of: number).map(node)
    }

    /// An array's elements, or the values of an object's members.
    ///
    /// Complexity: O(elements) on each access, so store the result instead of indexing it repeatedly.
    public var elements: [JSONNode] {
        var elements: [JSONNode] = []
        elements.reserveCapacity(count)
        document.tree.forEachChild(of: number) { elements.append(node($0)) }
        return elements
    }

    /// The names of an object's members, in their order.
    public var names: [String] { members.map(\.name) }

    /// An object's members, in their order.
    package var members: [(name: String, value: JSONNode)] {
        guard kind == .object else { return [] }
        var members: [(name: String, value: JSONNode)] = []
        members.reserveCapacity(count)
        let tree: JSONTree = document.tree
        tree.forEachChild(of: number) { value in
            members.append((tree.withMeaning(value - 1) { String(copying: $0) }, node(value)))
        }
        return members
    }

    /// Whether one of its `elements` is an array.
    package var hasArray: Bool {
        var isFound: Bool = false
        let tree: JSONTree = document.tree
        tree.forEachChild(of: number) { if tree.kind(of: $0) == MOCRA_JSON_ARRAY { isFound = true } }
        return isFound
    }

    /// What a JSONPath query finds in this value, which is its `$`.
    public func json(_ path: String) -> JSONSelection {
        do throws(ExtractionError) {
            return json(try JSONPath.known(path))
        } catch {
            return JSONSelection(path, error, document.faults)
        }
    }

    /// As above, with a compiled query.
    public func json(_ path: JSONPath) -> JSONSelection { document.json(path, from: number) }

    /// The first value that a query finds.
    package func first(_ path: JSONPath) -> JSONNode? {
        // The document caches costly queries from its root.
        guard path.isSingular, number != 0 else { return json(path).nodes.first }
        var search = JSONPathSearch(document.tree, root: number)
        return search.follow(path.query, from: number).map(node)
    }

    /// Decodes the value as `type`. Dates are ISO 8601, and data is base64.
    ///
    /// Errors: `ExtractionError.value`, with the position.
    public func decode<Value: Decodable>(_ type: Value.Type) throws(ExtractionError) -> Value {
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .iso8601
        do {
            return try decoder.decode(type, from: Data(json))
        } catch {
            throw fault(error)
        }
    }

    /// Writes the value as JSON, with all its digits.
    public func writeJSON(to writer: inout JSONWriter) { writer.raw(json.span) }

    /// The value's normalized path (RFC 9535 section 2.7), a query that selects only this value.
    ///
    /// Complexity: O(values before it).
    public var location: String {
        var location = "$"
        var at: UInt32 = 0
        while at != number {
            let parent = node(at)
            let children = parent.elements
            // The value is inside the last child that starts at or before it.
            guard let place = children.lastIndex(where: { $0.number <= number }) else { break }
            at = children[place].number
            if parent.kind == .array {
                location += "[\(place)]"
            } else {
                let name = document.tree.withMeaning(at - 1) { String(copying: $0) }
                location += "['\(name.unicodeScalars.map(Self.escaped).joined())']"
            }
        }
        return location
    }

    // MARK: Helpers

    private func node(_ number: UInt32) -> JSONNode { JSONNode(document: document, number: number) }

    private static func escaped(_ scalar: Unicode.Scalar) -> String {
        switch scalar {
        case "'": return "\\'"
        case "\\": return "\\\\"
        case "\u{08}": return "\\b"
        case "\t": return "\\t"
        case "\n": return "\\n"
        case "\u{0C}": return "\\f"
        case "\r": return "\\r"
        case "\0"..<" ":
            let digits = String(scalar.value, radix: 16)
            return "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
        default: return String(scalar)
        }
    }

    /// The value as JSON without white space, so that it fits in a line. Unpaired surrogates become U+FFFD.
    package var json: [UInt8] {
        let (isString, isNumber) = (kind == .string, kind == .number)
        return document.tree.withWritten(number) { written in
            if isNumber { return unsafe written.withUnsafeBufferPointer { unsafe Array($0) } }
            var json: [UInt8] = []
            json.reserveCapacity(written.count + 2)
            if isString { json.append(UInt8(ascii: "\"")) }
            var isInString = isString
            var isEscaped = false
            var hasUnicodeEscapes = false
            for index in written.indices {
                let byte = written[index]
                if !isInString, ASCII.isWhitespace(byte) { continue }
                if !isEscaped, byte == UInt8(ascii: "\"") { isInString.toggle() }
                if isEscaped, byte == UInt8(ascii: "u") { hasUnicodeEscapes = true }
                isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
                json.append(byte)
            }
            if isString { json.append(UInt8(ascii: "\"")) }
            if hasUnicodeEscapes { Self.replaceUnpairedSurrogates(in: &json) }
            return json
        }
    }

    /// RFC 8259 allows escapes of unpaired surrogates, but DuckDB, pyarrow and jq refuse a file that has one.
    private static func replaceUnpairedSurrogates(in json: inout [UInt8]) {
        let backslash = UInt8(ascii: "\\")
        // The JSON is valid, so four hexadecimal digits follow each `\u`.
        func isHighSurrogate(at index: Int, in json: [UInt8]) -> Bool? {
            guard json[index] == backslash, json[index + 1] == UInt8(ascii: "u"),
                json[index + 2] | 0x20 == UInt8(ascii: "d"), json[index + 3] >= UInt8(ascii: "8")
            else { return nil }
            return json[index + 3] | 0x20 < UInt8(ascii: "c")
        }
        var next = 0
        while let index = json[next...].firstIndex(of: backslash) {
            next = index + 2
            guard let isHigh = isHighSurrogate(at: index, in: json) else { continue }
            if isHigh, isHighSurrogate(at: index + 6, in: json) == false {
                next = index + 12
            } else {
                json.replaceSubrange(next..<next + 4, with: "fffd".utf8)
            }
        }
    }

    private func fault(_ error: any Error) -> ExtractionError {
        guard let error = error as? DecodingError else { return .value(location, reason: "\(error)") }
        let (context, reason): (DecodingError.Context, String) =
            switch error {
            case .typeMismatch(_, let context), .valueNotFound(_, let context), .dataCorrupted(let context):
                (context, context.debugDescription)
            case .keyNotFound(let key, let context): (context, "\(key.stringValue) is missing")
            @unknown default: (DecodingError.Context(codingPath: [], debugDescription: ""), "\(error)")
            }
        let path = context.codingPath.map { key in
            key.intValue.map { "[\($0)]" } ?? "['\(key.stringValue)']"
        }
        return .value(location + path.joined(), reason: reason)
    }
}

extension String {
    /// The text of bytes that are UTF-8.
    package init(copying bytes: Span<UInt8>) {
        self = unsafe bytes.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
    }
}
