package import MocraFastPath

/// Encodes form data.
package enum FormEncoding {
    package static var type: String { "application/x-www-form-urlencoded" }

    /// `name=value&name=value`.
    ///
    /// Source: URL Standard, section 5.2.
    package static func text(
        _ fields: [(key: String, value: String)], in encoding: URLQueryEncoding = .utf8
    ) -> String {
        let digits = Array("0123456789ABCDEF".utf8)
        var text: [UInt8] = []
        func append(_ part: String) {
            for byte in encoding.bytes(of: part) {
                switch byte {
                case 48...57, 65...90, 97...122, UInt8(ascii: "*"), UInt8(ascii: "-"), UInt8(ascii: "."),
                    UInt8(ascii: "_"):
                    text.append(byte)
                case UInt8(ascii: " "): text.append(UInt8(ascii: "+"))
                default: text += [UInt8(ascii: "%"), digits[Int(byte >> 4)], digits[Int(byte & 15)]]
                }
            }
        }
        for (name, value) in fields {
            if !text.isEmpty { text.append(UInt8(ascii: "&")) }
            append(name)
            text.append(UInt8(ascii: "="))
            append(value)
        }
        return String(decoding: text, as: UTF8.self)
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
