/// Removes the session ids that pywb leaves out of its index keys.
///
/// pywb finds a page only under the very key that it computes, so this follows its quirks: a name may be the
/// end of a longer one, only the last id of each kind goes, and an `&` before a final id stays. Input is
/// lower-case ASCII.
enum WARCSessionIDs {
    /// In a shape, `@` is a letter and `#` a letter or digit.
    private static let parameters: [[UInt8]] = [
        shape("jsessionid=", "#", 32), shape("phpsessid=", "#", 32), shape("sid=", "#", 32),
        shape("aspsessionid@@@@@@@@=", "@", 24),
    ]
    private static let token = shape("(", "#", 24) + [UInt8(ascii: ")")]

    /// Cookieless ASP.NET sessions: `/(s(id))/page.aspx` and `/(id)/page.aspx`.
    static func strip(segments: [Substring]) -> [Substring] {
        guard segments.contains(where: { $0.utf8.first == token.first }) else { return segments }
        var segments = segments
        for isLabelled in [true, false] {
            var precedesPage = false
            for index in segments.indices.reversed() {
                let bytes = Array(segments[index].utf8)
                if precedesPage, isLabelled ? isTokenList(bytes) : matches(bytes, token) {
                    segments.remove(at: index)
                    break
                }
                let name = segments[index].prefix { $0 != "?" }
                precedesPage = name.dropFirst().contains(".aspx") || (precedesPage && name == segments[index])
            }
        }
        return segments
    }

    static func strip(query: String) -> String {
        guard !query.isEmpty else { return query }
        var parts = query.split(separator: "&", omittingEmptySubsequences: false)
        /// Replaces a range of parameters by `rest`, which runs into the parameter after them.
        func remove(_ range: ClosedRange<Int>, leaving rest: Substring) {
            if range.upperBound == parts.count - 1 { parts.append("") }
            parts.removeSubrange(range)
            parts[range.lowerBound] = rest + parts[range.lowerBound]
        }
        for shape in parameters {
            guard let index = parts.lastIndex(where: { matches($0.utf8.suffix(shape.count), shape) }) else {
                continue
            }
            remove(index...index, leaving: parts[index].dropLast(shape.count))
        }
        for index in parts.indices.dropFirst().reversed() where parts[index].dropLast().hasPrefix("cftoken=")
        {
            guard let name = parts[index - 1].dropLast().ranges(of: "cfid=").last else { continue }
            remove((index - 1)...index, leaving: parts[index - 1][..<name.lowerBound])
            break
        }
        return parts.joined(separator: "&")
    }

    /// Parentheses around one or more tokens, each after a letter.
    private static func isTokenList(_ bytes: [UInt8]) -> Bool {
        let count = bytes.count / (token.count + 1)
        guard count > 0, bytes.first == token.first, bytes.last == token.last else { return false }
        let item: [UInt8] = [UInt8(ascii: "@")] + token
        return matches(bytes.dropFirst().dropLast(), Array(repeatElement(item, count: count).joined()))
    }

    private static func shape(_ prefix: String, _ wildcard: String, _ count: Int) -> [UInt8] {
        Array((prefix + String(repeating: wildcard, count: count)).utf8)
    }

    private static func matches(_ text: some Sequence<UInt8>, _ shape: [UInt8]) -> Bool {
        text.elementsEqual(shape) { (byte: UInt8, wanted: UInt8) -> Bool in
            let isLetter = byte >= 97 && byte <= 122
            switch wanted {
            case UInt8(ascii: "@"): return isLetter
            case UInt8(ascii: "#"): return isLetter || (byte >= 48 && byte <= 57)
            default: return byte == wanted
            }
        }
    }
}
