import MocraFastPath

/// The JSON document that `response:` selectors query. What is unknown, as for a cached response, is null.
struct ResponseFacts: JSONRepresentable {
    private static let cookieField: String = "set-cookie"
    private static let attributes: Set<String> = [
        "", "expires", "max-age", "domain", "path", "secure", "httponly", "samesite", "partitioned",
        "priority",
    ]

    private var names: [String] = []
    private var values: [String: [String]] = [:]
    private let connection: ConnectionFacts?

    init(_ download: borrowing Download) {
        connection = download.origin == .network ? download.connection : nil
        var fields: [HeaderField] = []
        download.forEachHeader { fields.append(HeaderField($0.lowercased(), $1)) }
        for field in fields {
            if values[field.name] == nil { names.append(field.name) }
            let isCookie = field.name.hasPrefix(Self.cookieField)
            values[field.name, default: []].append(isCookie ? Self.masked(field.value) : field.value)
        }
    }

    var text: String {
        var writer = JSONWriter(capacity: 1_024)
        writer.value(self)
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.key("headers")
        writer.beginObject()
        for name in names {
            let all = values[name] ?? []
            // Cookies cannot be joined, because their dates have commas (RFC 9110 §5.3).
            if name == Self.cookieField {
                writer.field(name, all)
            } else {
                writer.field(name, all.joined(separator: ", "))
            }
        }
        writer.endObject()
        writer.field("address", connection?.address.map { "\($0)" })
        writer.field("protocol", connection.map { $0.isHTTP2 ? "h2" : "http/1.1" })
        writer.field("tls_version", connection?.tlsVersion)
        writer.key("certificate")
        if let fields = connection?.certificate?.fields {
            Self.write(fields, to: &writer)
        } else {
            writer.null()
        }
        writer.endObject()
    }

    private static func write(_ fields: [(name: String, value: String)], to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("names", fields.filter { $0.name == "name" }.map(\.value))
        for name in ["subject", "issuer", "not_before", "not_after"] {
            let value: String? = fields.first { $0.name == name }?.value
            writer.field(name, value)
        }
        writer.endObject()
    }

    /// A cookie with its name and its attributes. Anything else may be part of a value: some servers quote a
    /// semicolon, or join cookies with commas.
    private static func masked(_ cookie: String) -> String {
        let parts: [ArraySlice<UInt8>] = Array(cookie.utf8).split(
            separator: UInt8(ascii: ";"), omittingEmptySubsequences: false)
        return parts.enumerated().map { index, part -> String in
            let name: String = String(decoding: part.prefix { $0 != UInt8(ascii: "=") }, as: UTF8.self)
            let isAttribute: Bool = index > 0 && attributes.contains(name.lowercased().filter { $0 != " " })
            let rest: ArraySlice<UInt8> = isAttribute ? part.drop { $0 != UInt8(ascii: ",") } : part
            guard let equals = rest.firstIndex(of: UInt8(ascii: "=")) else {
                // A cookie without `=` has only a value.
                return isAttribute ? String(decoding: part, as: UTF8.self) : "***"
            }
            return String(decoding: part[...equals], as: UTF8.self) + "***"
        }.joined(separator: ";")
    }
}
