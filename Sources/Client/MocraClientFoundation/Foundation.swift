// `URL`, `Data` and JSON for the client. FoundationEssentials has all three, without ICU.
@_exported public import MocraClient

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

extension URL: FetchURLConvertible {
    /// Parses this URL's absolute form by the URL Standard.
    public func fetchURL() throws(FetchError) -> WebURL { try absoluteString.fetchURL() }

    /// Converts a `WebURL`. Nil for the few that Foundation rejects.
    public init?(_ url: WebURL) { self.init(string: url.href) }
}

extension FetchClient.Body {
    /// Bytes in memory.
    public static func data(_ data: Data, type: String? = "application/octet-stream") -> Self {
        .bytes(Array(data), type: type)
    }

    /// A value as JSON.
    /// - Errors: those of the encoder.
    public static func json(_ value: some Encodable, encoder: JSONEncoder = JSONEncoder()) throws -> Self {
        .data(try encoder.encode(value), type: "application/json")
    }
}

extension FetchClient.Response {
    /// A copy of the body.
    public var data: Data { Data(body) }

    /// Decodes the body as JSON, whatever the status.
    public func json<Value: Decodable>(
        _ type: Value.Type = Value.self, decoder: JSONDecoder = JSONDecoder()
    ) throws(FetchJSONError) -> Value {
        do {
            return try decoder.decode(type, from: data)
        } catch {
            throw FetchJSONError(
                underlying: error,
                description:
                    "the body of \(url.shown) (status \(status)) is not JSON for \(type): \(reason(error))"
            )
        }
    }
}

extension ServerEvent {
    /// Decodes the event's data as JSON.
    public func json<Value: Decodable>(
        _ type: Value.Type = Value.self, decoder: JSONDecoder = JSONDecoder()
    ) throws(FetchJSONError) -> Value {
        do {
            return try decoder.decode(type, from: Data(data.utf8))
        } catch {
            throw FetchJSONError(
                underlying: error, description: "an event is not JSON for \(type): \(reason(error))")
        }
    }
}

/// A body or an event that could not be decoded.
public struct FetchJSONError: LocalizedError, CustomStringConvertible {
    /// The decoder's error, usually a `DecodingError`.
    public let underlying: any Error
    /// The source, the type, and the path of the value that does not fit.
    public let description: String

    /// The same as `description`.
    public var errorDescription: String? { description }
}

private func reason(_ error: any Error) -> String {
    func place(_ path: [any CodingKey]) -> String {
        "$" + path.map { key in key.intValue.map { "[\($0)]" } ?? ".\(key.stringValue)" }.joined()
    }
    switch error as? DecodingError {
    case .keyNotFound(let key, let context)?: return "\(place(context.codingPath + [key])) is missing"
    case .typeMismatch(_, let context)?, .valueNotFound(_, let context)?, .dataCorrupted(let context)?:
        return "\(place(context.codingPath)): \(context.debugDescription)"
    default: return "\(error)"
    }
}

extension FetchError: LocalizedError {
    /// The same as `message`.
    public var errorDescription: String? { message }
}

extension FetchStatusError: LocalizedError {
    /// The same as `description`.
    public var errorDescription: String? { description }
}

extension WebURLError: LocalizedError {
    /// The same as `description`.
    public var errorDescription: String? { description }
}
