import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraExtraction

/// The readers of tdmrep.json and of the meta element need the C parsers, which a Swift fuzzer cannot link.
@Suite("Usage preferences in damaged documents")
struct UsageReaderMutationTests {
    /// The text itself, and then copies with bytes replaced, removed or repeated.
    private func variants(of text: String) -> [[UInt8]] {
        var random = SeededRandom(seed: 69)
        var all = [Array(text.utf8)]
        for _ in 0..<500 {
            var bytes = all[0]
            for _ in 0..<Int.random(in: 1...4, using: &random) {
                let index = Int.random(in: bytes.indices, using: &random)
                switch Int.random(in: 0..<3, using: &random) {
                case 0: bytes[index] = UInt8.random(in: 0...255, using: &random)
                case 1: bytes.remove(at: index)
                default: bytes.insert(contentsOf: Array(bytes[index...].prefix(20)), at: index)
                }
            }
            all.append(bytes)
        }
        return all
    }

    @Test func `a mutated tdmrep.json opts out of AI training only with tdm-reservation 1`() throws {
        let url = try WebURL("https://example.org/a/b")
        let text = #"[{"location": "/a/*b$", "tdm-reservation": 1, "tdm-policy": "/p"}, {"location": "/"}]"#
        for (index, bytes) in variants(of: text).enumerated() {
            let usage = OriginUsage(tdmRep: UsageRules(tdmRep: bytes) ?? UsageRules.none)
            let preferences = usage.preferences(for: url, headers: [])
            let value = preferences.reservation(against: [.aiTrain])?.1.value
            #expect(value == "1" || (value == nil && index > 0))
            #expect(preferences.reason(against: [.search]) == nil)
        }
    }

    @Test func `a mutated meta element opts out of AI training only with tdm-reservation 1`() throws {
        let url = try WebURL("https://example.org/")
        let text = #"<head><meta name="tdm-reservation" content="1"><meta name=tdm-policy content=/p></head>"#
        for (index, bytes) in variants(of: text).enumerated() {
            let page = FixturePage(url, headers: [HeaderField("Content-Type", "text/html")], body: bytes)
            let reason = page.reservation(against: [.aiTrain])
            #expect(reason?.hasSuffix("\"tdm-reservation: 1\"") ?? (index > 0))
            #expect(page.reservation(against: [.search]) == nil)
        }
    }
}
