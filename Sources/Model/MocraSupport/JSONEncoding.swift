// Bridges `Encodable` to `JSONRepresentable` through Foundation. It allocates for every value, so prefer a
// direct conformance.
import FoundationEssentials

/// An `Encodable` value as the JSON that it encodes to.
///
/// The value is encoded on creation, so an error reaches the caller rather than a sink. Keys are sorted and
/// slashes are not escaped, so equal values give equal bytes. Dates are ISO 8601, and data is base64.
package struct EncodedJSON: JSONRepresentable, Equatable {
    /// The JSON text, one line.
    package let bytes: [UInt8]

    /// Encodes `value`.
    ///
    /// Errors: `JSONEncodingError` for NaN or infinity, or if the value's own `encode` throws.
    package init(_ value: some Encodable) throws(JSONEncodingError) {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.dateEncodingStrategy = .iso8601
        do {
            bytes = [UInt8](try encoder.encode(value))
        } catch {
            throw JSONEncodingError(type: String(describing: type(of: value)), error)
        }
    }

    /// Writes the text as it is.
    package func writeJSON(to writer: inout JSONWriter) { writer.raw(bytes.span) }
}

/// Why a value cannot be encoded as JSON.
public struct JSONEncodingError: Error, Equatable, CustomStringConvertible {
    /// The type that was to be encoded.
    public let type: String
    /// The coding path of the failing value, outermost key first.
    public let path: [String]
    /// The encoder's description of the error.
    public let reason: String

    init(type: String, _ error: any Error) {
        self.type = type
        if case EncodingError.invalidValue(let value, let context) = error {
            path = context.codingPath.map(\.stringValue)
            reason = "\(value): \(context.debugDescription)"
        } else {
            path = []
            reason = String(describing: error)
        }
    }

    /// One line for the user.
    public var description: String {
        let place = path.isEmpty ? "" : " at \(path.joined(separator: "."))"
        return "an item of type \(type) cannot be encoded as JSON\(place): \(reason); "
            + "change that value or the type's encode(to:)"
    }
}
