import Foundation
import MocraEngine

/// A JSON value.
enum APIValue: Codable, Sendable, Equatable {
    case null
    case boolean(Bool)
    case number(Double)
    case string(String)
    case array([APIValue])
    case object([String: APIValue])

    init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        if container.decodeNil() {
            self = .null
        } else if let value = try? container.decode(Bool.self) {
            self = .boolean(value)
        } else if let value = try? container.decode(Double.self) {
            self = .number(value)
        } else if let value = try? container.decode(String.self) {
            self = .string(value)
        } else if let value = try? container.decode([APIValue].self) {
            self = .array(value)
        } else {
            self = .object(try container.decode([String: APIValue].self))
        }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .boolean(let value): try container.encode(value)
        case .number(let value): try container.encode(value)
        case .string(let value): try container.encode(value)
        case .array(let values): try container.encode(values)
        case .object(let members): try container.encode(members)
        }
    }

    /// The value as an error message describes it.
    var found: String {
        switch self {
        case .null: "null"
        case .boolean(let value): "\(value)"
        case .number(let value): Int(exactly: value).map { "\($0)" } ?? "\(value)"
        case .string(let value): String(value.prefix(60)).debugDescription
        case .array: "an array"
        case .object: "an object"
        }
    }
}

/// A request's JSON body, with typed access to its members.
struct APIBody: Sendable {
    let bytes: [UInt8]
    private let members: [String: APIValue]

    /// The deepest nesting that is accepted.
    private static let depthMax = 32

    /// Errors: `APIError` 400 unless it is a JSON object whose members are all in `known`.
    init(_ bytes: [UInt8], known: [String]) throws(APIError) {
        guard Self.depth(of: bytes) <= Self.depthMax else {
            throw APIError(400, "json", "the body is nested more than \(Self.depthMax) levels deep")
        }
        let value: APIValue
        do {
            value = bytes.isEmpty ? .object([:]) : try JSONDecoder().decode(APIValue.self, from: Data(bytes))
        } catch {
            throw APIError(
                400, "json", "the body is not valid JSON",
                hint: "send an object such as {\"module\": \"books\"}")
        }
        guard case .object(let members) = value else {
            throw APIError(400, "json", "the body must be a JSON object, found \(value.found)")
        }
        if let name = members.keys.filter({ !known.contains($0) }).min() {
            let nearest = EditDistance.nearest(to: name, among: known)
            throw APIError(
                400, "unknown_field", "unknown field \(name.debugDescription)",
                hint: nearest.map { "did you mean \($0)?" } ?? "accepted: \(known.joined(separator: ", "))")
        }
        self.bytes = bytes
        self.members = members
    }

    /// Measures the nesting without recursion, before the decoder can overflow the stack.
    private static func depth(of bytes: [UInt8]) -> Int {
        var depth = 0
        var most = 0
        var isText = false
        var isEscaped = false
        for byte in bytes {
            if isText {
                if isEscaped {
                    isEscaped = false
                } else if byte == UInt8(ascii: "\\") {
                    isEscaped = true
                } else if byte == UInt8(ascii: "\"") {
                    isText = false
                }
                continue
            }
            switch byte {
            case UInt8(ascii: "\""): isText = true
            case UInt8(ascii: "{"), UInt8(ascii: "["):
                depth += 1
                most = max(most, depth)
            case UInt8(ascii: "}"), UInt8(ascii: "]"): depth -= 1
            default: break
            }
        }
        return most
    }

    private func fault(_ name: String, _ value: APIValue, _ accepted: String) -> APIError {
        APIError(400, "field", "\(name): found \(value.found), accepted: \(accepted)")
    }

    /// The default limit on a string's length, in code points.
    static let textMax = 512

    func text(_ name: String, max: Int = textMax) throws(APIError) -> String? {
        switch members[name] {
        case nil: return nil
        case .string(let text)? where text.unicodeScalars.count <= max: return text
        case .some(let value): throw fault(name, value, "a string of at most \(max) characters")
        }
    }

    func number(_ name: String, _ range: ClosedRange<Int>) throws(APIError) -> Int? {
        switch members[name] {
        case nil: return nil
        case .number(let number)?:
            if let whole = Int(exactly: number), range.contains(whole) { return whole }
            throw fault(name, .number(number), "\(range.lowerBound) to \(range.upperBound)")
        case .some(let value): throw fault(name, value, "\(range.lowerBound) to \(range.upperBound)")
        }
    }

    func flag(_ name: String) throws(APIError) -> Bool? {
        switch members[name] {
        case nil: return nil
        case .boolean(let flag)?: return flag
        case .some(let value): throw fault(name, value, "true or false")
        }
    }

    /// A member's JSON as it was sent, which keeps large integers exact.
    func json(_ name: String) throws(APIError) -> String? {
        guard members[name] != nil else { return nil }
        guard let member = (try? JSONDocument(String(decoding: bytes, as: UTF8.self)))?.root[name] else {
            throw APIError(400, "json", "the body is not valid JSON in UTF-8")
        }
        var writer = JSONWriter()
        member.writeJSON(to: &writer)
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    /// An array of strings. A single string counts as an array of one.
    func texts(_ name: String) throws(APIError) -> [String] {
        switch members[name] {
        case nil: return []
        case .string(let text)?: return [text]
        case .array(let values)?:
            var texts: [String] = []
            for value in values {
                guard case .string(let text) = value else { throw fault(name, value, "strings") }
                texts.append(text)
            }
            return texts
        case .some(let value): throw fault(name, value, "a string or an array of strings")
        }
    }

    /// The members of an object; empty if it is missing.
    func members(_ name: String) throws(APIError) -> [String: APIValue] {
        switch members[name] {
        case nil: return [:]
        case .object(let members)?: return members
        case .some(let value): throw fault(name, value, "an object")
        }
    }

    /// An object of scalars, with each value as a string.
    func map(_ name: String) throws(APIError) -> [String: String] {
        switch members[name] {
        case nil: return [:]
        case .object(let members)?:
            var map: [String: String] = [:]
            for (key, value) in members {
                switch value {
                case .string(let text): map[key] = text
                case .boolean(let flag): map[key] = "\(flag)"
                case .number(let number): map[key] = Int(exactly: number).map { "\($0)" } ?? "\(number)"
                case .null, .array, .object:
                    throw fault("\(name).\(key)", value, "a string, a number or a boolean")
                }
            }
            return map
        case .some(let value): throw fault(name, value, "an object")
        }
    }
}
