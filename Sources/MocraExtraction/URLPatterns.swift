package import MocraFastPath

/// Regular expressions for URLs. They match a URL as it is sent or as an address bar shows it, and may
/// themselves be written in either form.
package struct URLPatterns: Sendable {
    package let patterns: [TextPattern]
    /// For each pattern, the same with its percent-escapes decoded; nil if that changes nothing.
    private let decoded: [TextPattern?]
    /// The international host labels that the patterns name, by their Punycode.
    private let labels: [Substring: String]

    /// Decoding these would change the URL's structure: `?next=%2Fadmin%2F` is not a page under `/admin/`.
    private static let delimiters = Array("/?#&=%+".utf8)

    package init(_ patterns: [TextPattern]) {
        self.patterns = patterns
        decoded = patterns.map { pattern in
            let text = Self.readable(pattern.description) { "\\x{\(String($0.value, radix: 16))}" }
            return text == pattern.description ? nil : try? TextPattern(text)
        }
        let words = patterns.flatMap { $0.description.split { !$0.isLetter && !$0.isNumber && $0 != "-" } }
        let hosts = words.filter { !$0.allSatisfy(\.isASCII) }.compactMap { word in
            (try? WebURL("http://\(word)/")).map { ($0.host, String(word)) }
        }
        labels = Dictionary(hosts) { first, _ in first }
    }

    package var isEmpty: Bool { patterns.isEmpty }

    /// Whether any pattern matches. A search that takes too long counts as no match.
    ///
    /// - Parameter pathOnly: Whether the patterns see only the URL's path.
    package func match(_ url: WebURL, pathOnly: Bool = false, faults: ExtractionFaults = ExtractionFaults())
        -> Bool
    {
        guard !isEmpty else { return false }
        func matches(_ pattern: TextPattern, _ text: [UInt8]) -> Bool {
            !TextMatches(pattern, in: [text], faults: faults).isEmpty
        }
        let sent = pathOnly ? Array(url.path.utf8) : Array(url.href.utf8)
        if patterns.contains(where: { matches($0, sent) }) { return true }
        let shown = Array((pathOnly ? Self.readable(String(url.path)) { String($0) } : shown(url)).utf8)
        return zip(patterns, decoded).contains { pattern, decoded in
            (decoded != nil || shown != sent) && matches(decoded ?? pattern, shown)
        }
    }

    /// As `match`, for the bytes of a URL. Nil if an address bar may show it differently.
    package func match(plain url: [UInt8]) -> Bool? {
        guard labels.isEmpty, !url.contains(UInt8(ascii: "%")) else { return nil }
        let faults = ExtractionFaults()
        func matches(_ pattern: TextPattern?) -> Bool {
            pattern.map { !TextMatches($0, in: [url], faults: faults).isEmpty } ?? false
        }
        return patterns.contains(where: matches) || decoded.contains(where: matches)
    }

    private func shown(_ url: WebURL) -> String {
        var text = url.href
        if !labels.isEmpty, let range = text.firstRange(of: url.host) {
            let host = url.host.split(separator: ".").map { labels[$0] ?? String($0) }
            text.replaceSubrange(range, with: host.joined(separator: "."))
        }
        return Self.readable(text) { String($0) }
    }

    /// Decodes the percent-escapes that are UTF-8 and no delimiter, and puts the others in upper case.
    private static func readable(_ text: String, _ spell: (Unicode.Scalar) -> String) -> String {
        guard text.utf8.contains(UInt8(ascii: "%")) else { return text }
        let bytes = Array(text.utf8)
        func escape(at index: Int) -> UInt8? {
            guard index + 2 < bytes.count, bytes[index] == UInt8(ascii: "%"),
                let high = Character(Unicode.Scalar(bytes[index + 1])).hexDigitValue,
                let low = Character(Unicode.Scalar(bytes[index + 2])).hexDigitValue
            else { return nil }
            return UInt8(high << 4 | low)
        }
        var output: [UInt8] = []
        var at = 0
        while at < bytes.count {
            guard let first = escape(at: at) else {
                output.append(bytes[at])
                at += 1
                continue
            }
            let length = max(1, (~first).leadingZeroBitCount)
            let sequence = (0..<length).compactMap { escape(at: at + 3 * $0) }
            if sequence.count == length, !delimiters.contains(first),
                let scalar = String(validating: sequence, as: UTF8.self)?.unicodeScalars.first
            {
                output += spell(scalar).utf8
                at += 3 * length
            } else {
                output += String(decoding: bytes[at..<at + 3], as: UTF8.self).uppercased().utf8
                at += 3
            }
        }
        return String(decoding: output, as: UTF8.self)
    }
}
