import MocraExtraction
import TestSupport
import Testing

@Suite("Language detection")
struct LanguageDetectorTests {
    private let german = "Der Zug nach Hamburg fährt heute später ab, weil die Strecke noch gesperrt ist. "

    private func language(_ bytes: some Sequence<UInt8>, isHTML: Bool = false) throws -> String? {
        try LanguageDetector.shared.get().language(of: Array(bytes), isHTML: isHTML)
    }

    @Test
    func `language detection uses a page's visible text, not its scripts or its lang attribute`() throws {
        let script = String(repeating: "the quick function returns the value of this element; ", count: 20)
        let page = "<html lang=en-US><script>\(script)</script><p>\(String(repeating: german, count: 5))"
        #expect(try language(page.utf8, isHTML: true) == "de")
        #expect(try language("<\(german)>".utf8, isHTML: true) == nil)
        #expect(try language("<\(german)>".utf8) == "de")
    }

    @Test func `language detection gives he for Hebrew, and no code for text without words`() throws {
        #expect(try language("הרכבת לחיפה תצא היום מאוחר יותר, כי המסילה עדיין סגורה לתנועה.".utf8) == "he")
        for text in ["", "12 34 56", "<p>"] { #expect(try language(text.utf8, isHTML: true) == nil) }
    }

    @Test
    func `language detection works despite control characters and invalid UTF-8 around the text`() throws {
        var random = SeededRandom(seed: 1)
        let scalars: [UInt32] = [0, 1, 0x7F, 0x85, 0xFDD0, 0xFFFE, 0x1FFFF, 0x10FFFF]
        let odd: [UInt8] = scalars.compactMap { Unicode.Scalar($0) }.flatMap { Array($0.utf8) }
        for _ in 0..<200 {
            let noise = (0..<6).map { _ in UInt8.random(in: 0...255, using: &random) }
            let text = odd + Array(String(repeating: german, count: 5).utf8) + noise
            #expect(try language(text, isHTML: random.next() % 2 == 0) == "de")
        }
    }
}
