import MocraFastPath

/// The JSON document that `response:` selectors query. What is unknown, as for a cached response, is null.
struct ResponseFacts: JSONRepresentable {
    private static let cookieField: String = "set-cookie"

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

    /// A cookie with its name and its attributes. One without `=` has only a value.
    private static func masked(_ cookie: String) -> String {
        let pair = cookie.utf8.prefix { $0 != UInt8(ascii: ";") }
        let name = pair.firstIndex(of: UInt8(ascii: "=")).map { Array(pair[...$0]) } ?? []
        return String(decoding: name + Array("***".utf8) + cookie.utf8.dropFirst(pair.count), as: UTF8.self)
    }
}
