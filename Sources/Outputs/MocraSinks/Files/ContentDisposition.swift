import MocraFastPath

/// Reads the `Content-Disposition` header. Source: RFC 6266, RFC 8187.
enum ContentDisposition {
    /// The suggested name without any directories; nil if there is none.
    static func fileName(in header: String) -> String? {
        let parameters = parameters(Array(header.utf8)[...])
        // Many servers percent-encode the plain name too, and browsers decode it.
        let plain = parameters["filename"].map {
            String(validating: PercentEncoding.bytes($0[...]), as: UTF8.self) ?? $0
        }
        guard let name = parameters["filename*"].flatMap(extendedValue) ?? plain else {
            return nil
        }
        let last = name.utf8.split { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: "\\") }.last
        guard let last, !last.allSatisfy({ $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: " ") }) else {
            return nil
        }
        return String(decoding: last, as: UTF8.self)
    }

    private static func parameters(_ header: ArraySlice<UInt8>) -> [String: String] {
        let (semicolon, quote) = (UInt8(ascii: ";"), UInt8(ascii: "\""))
        var rest = header
        var parameters: [String: String] = [:]
        while !rest.isEmpty {
            let name = rest.prefix { $0 != semicolon && $0 != UInt8(ascii: "=") }
            rest = rest[name.endIndex...]
            guard rest.popFirst() == UInt8(ascii: "=") else { continue }
            rest = rest.drop(while: ASCII.isWhitespace)
            var value = Array(rest.prefix { $0 != semicolon })
            if rest.first == quote {
                (value, rest) = ([], rest.dropFirst())
                while let byte = rest.popFirst(), byte != quote {
                    // Servers send Windows paths unescaped, so other backslashes stay.
                    let isEscape = byte == UInt8(ascii: "\\") && (rest.first == quote || rest.first == byte)
                    value.append(isEscape ? rest.removeFirst() : byte)
                }
            }
            rest = rest.drop { $0 != semicolon }
            let key = String(decoding: name, as: UTF8.self)[...].trimmed.lowercased()
            parameters[key] = parameters[key] ?? String(String(decoding: value, as: UTF8.self)[...].trimmed)
        }
        return parameters
    }

    /// Decodes `CHARSET'LANGUAGE'TEXT`.
    private static func extendedValue(_ value: String) -> String? {
        let parts = value.split(separator: "'", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3, !parts[2].isEmpty else { return nil }
        return switch parts[0].lowercased() {
        case "utf-8": PercentEncoding.decoded(parts[2])
        case "iso-8859-1": String(decoding: PercentEncoding.bytes(parts[2]).map(UInt16.init), as: UTF16.self)
        default: nil
        }
    }
}
