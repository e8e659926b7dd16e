internal import Glibc
package import MocraFastPath

/// Regular expressions for URLs. They match a URL as it is sent or as an address bar shows it, and may
/// themselves be written in either form.
///
/// Complexity: a URL costs about the same for any number of patterns that `PatternIndex` can file.
package final class URLPatterns: Sendable {
    private let sent: PatternIndex
    /// The same patterns with their percent-escapes decoded; nil if that changes none.
    private let decoded: PatternIndex?
    /// The international host labels that the patterns name, by their Punycode.
    private let labels: [Substring: String]

    /// Decoding these would change the URL's structure: `?next=%2Fadmin%2F` is not a page under `/admin/`.
    private static let delimiters = Array("/?#&=%+".utf8)

    package init(_ patterns: [TextPattern]) {
        sent = PatternIndex(patterns)
        let readable: [TextPattern?] = patterns.map { pattern in
            let text = Self.readable(pattern.description) { "\\x{\(String($0.value, radix: 16))}" }
            return text == pattern.description ? nil : try? TextPattern(text)
        }
        decoded =
            readable.contains { $0 != nil } ? PatternIndex(zip(readable, patterns).map { $0 ?? $1 }) : nil
        let words = patterns.lazy.map(\.description).filter { $0.utf8.contains { $0 >= 0x80 } }
            .flatMap { $0.split { !$0.isLetter && !$0.isNumber && $0 != "-" } }
        let hosts = Array(words).filter { !$0.allSatisfy(\.isASCII) }.compactMap { word in
            (try? WebURL("http://\(word)/")).map { ($0.host, String(word)) }
        }
        labels = Dictionary(hosts) { first, _ in first }
    }

    package var patterns: [TextPattern] { sent.patterns }
    package var isEmpty: Bool { sent.patterns.isEmpty }

    /// Whether any pattern matches. A search that takes too long counts as no match.
    ///
    /// - Parameter pathOnly: Whether the patterns see only the URL's path.
    package func match(_ url: WebURL, pathOnly: Bool = false, faults: ExtractionFaults? = nil) -> Bool {
        guard !isEmpty else { return false }
        let text: [UInt8] = pathOnly ? Array(url.path.utf8) : Array(url.href.utf8)
        return firstMatch(in: text.span, isPath: pathOnly, faults: faults) != nil
    }

    /// The index of the first pattern that matches the bytes of a URL, in either form.
    package func firstMatch(in url: Span<UInt8>, isPath: Bool = false, faults: ExtractionFaults? = nil)
        -> Int?
    {
        let first = sent.firstMatch(in: url, faults: faults)
        let other: Int?
        if let shown = shown(url, isPath: isPath) {
            other = (decoded ?? sent).firstMatch(in: shown.span, faults: faults)
        } else {
            other = decoded?.firstMatch(in: url, faults: faults)
        }
        return other.map { min($0, first ?? .max) } ?? first
    }

    /// The URL as an address bar shows it; nil if that is the same.
    private func shown(_ url: Span<UInt8>, isPath: Bool) -> [UInt8]? {
        let (hasEscape, hasLabel): (Bool, Bool) = unsafe url.withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress else { return (false, false) }
            return (
                unsafe memchr(start, Int32(UInt8(ascii: "%")), bytes.count) != nil,
                unsafe !isPath && !labels.isEmpty && bytes.firstRange(of: "xn--".utf8) != nil
            )
        }
        guard hasEscape || hasLabel else { return nil }
        let written = unsafe url.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
        var text = written
        if hasLabel, let host = try? WebURL(text).host, let range = text.firstRange(of: host) {
            let parts = host.split(separator: ".").map { labels[$0] ?? String($0) }
            text.replaceSubrange(range, with: parts.joined(separator: "."))
        }
        text = Self.readable(text) { String($0) }
        return text == written ? nil : Array(text.utf8)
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
