// Compares white space collapsing with a simple reference implementation.

import Testing

@testable import MocraExtraction

@Suite("Text as a person reads it")
struct CollapsedTextTests {
    /// The reference implementation, which works scalar by scalar.
    private func expected(_ parts: [String]) -> String {
        var words: [String] = [""]
        for scalar in parts.joined().unicodeScalars where scalar != "\0" {
            if scalar.properties.isWhitespace {
                words.append("")
            } else {
                words[words.count - 1].unicodeScalars.append(scalar)
            }
        }
        return words.filter { !$0.isEmpty }.joined(separator: " ")
    }

    @Test func `extracted text collapses each run of white space to one space, even across text nodes`() {
        var random = RandomSource(seed: 7)
        let pieces = [
            "a", "word", "a longer word without an end", " ", "  ", "\n", "\t", "\u{A0}", "\u{2003}",
            "\u{3000}", "\u{85}",
            "ä", "\u{200B}", "\u{1F600}", "\0", "\u{1680}", "\u{202F}", "\u{205F}", "€", "0123456789abcdef",
            ", ",
        ]
        for _ in 0..<3_000 {
            var text = CollapsedText()
            var parts: [String] = []
            for _ in 0..<Int(random.next() % 6) {
                var part = ""
                for _ in 0..<Int(random.next() % 12) {
                    part += pieces[Int(random.next() % UInt64(pieces.count))]
                }
                part.withUTF8 { unsafe text.append($0) }
                parts.append(part)
                if random.next() % 3 == 0 {
                    text.separate()
                    parts.append(" ")
                }
            }
            #expect(text.text == expected(parts), "\(parts)")
        }
    }
}
