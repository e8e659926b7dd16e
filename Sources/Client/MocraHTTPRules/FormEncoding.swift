package import MocraHTTP

/// Encodes form data.
package enum FormEncoding {
    package static var type: String { "application/x-www-form-urlencoded" }

    /// `name=value&name=value`.
    ///
    /// Source: URL Standard, section 5.2.
    package static func text(
        _ fields: [(key: String, value: String)], in encoding: URLQueryEncoding = .utf8
    ) -> String {
        func encoded(_ part: String) -> String {
            PercentEncoding.encoded(encoding.bytes(of: part), marks: "*-._ ").replacing(" ", with: "+")
        }
        return fields.map { encoded($0) + "=" + encoded($1) }.joined(separator: "&")
    }

    /// The headers of a part of `multipart/form-data`, from the end of its boundary to its content.
    ///
    /// Source: HTML Standard, section 4.10.21.7.
    package static func partHead(
        name: String, filename: String?, type: String?, in encoding: URLQueryEncoding = .utf8
    ) -> [UInt8] {
        var head = encoding.bytes(of: "\r\nContent-Disposition: form-data; name=\"\(escaped(name))\"")
        if let filename { head += "; filename=\"\(escaped(filename))\"".utf8 }
        if let type { head += "\r\nContent-Type: \(oneLine(type))".utf8 }
        return head + "\r\n\r\n".utf8
    }

    private static func escaped(_ text: String) -> String {
        text.unicodeScalars.reduce(into: "") { escaped, character in
            switch character {
            case "\"": escaped += "%22"
            case "\r": escaped += "%0D"
            case "\n": escaped += "%0A"
            default: escaped.unicodeScalars.append(character)
            }
        }
    }

    private static func oneLine(_ text: String) -> String {
        String(String.UnicodeScalarView(text.unicodeScalars.filter { $0.value >= 32 }))
    }
}
