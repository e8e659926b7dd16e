import Foundation
import MocraFastPath
import TestSupport
import Testing

@Suite("Base64, percent-encoding and hexadecimal")
struct TextEncodingTests {
    @Test func `Base64 agrees with Foundation at every padding, and reads its own text back`() {
        var random = SeededRandom(seed: 64)
        for count in 0..<70 {
            let bytes = (0..<count).map { _ in UInt8.random(in: 0...255, using: &random) }
            #expect(Base64.encode(bytes) == Data(bytes).base64EncodedString())
            #expect(Base64.decode(Base64.encode(bytes)) == bytes)
        }
    }

    @Test(arguments: [
        "A", "AA", "AB==", "AAB=", "A===", "====", "=AAA", "AA==AAAA", "    ", "AAAA    ", "  AAAA\r\n",
        "AA-_",
        "AA\0A", "AAé",
    ])
    func `Base64 that is not in its one exact form is refused`(text: String) {
        #expect(Base64.decode(text) == nil)
    }

    @Test func `percent-encoding keeps letters, digits and the given marks`() {
        #expect(PercentEncoding.encoded("a1-._~/ é%".utf8) == "a1-._~%2F%20%C3%A9%25")
        #expect(PercentEncoding.encoded("a/~".utf8, marks: "/") == "a/%7E")
    }

    @Test(arguments: ["%", "%4", "%+1", "%-0", "a%zz"])
    func `a percent sign that begins no escape stays, and is an error for the exact decoder`(text: String) {
        #expect(PercentEncoding.decoded(text[...]) == text)
        #expect(PercentEncoding.decoded(exactly: text.utf8) == nil)
    }

    @Test func `the exact decoder takes escapes in either case, but only UTF-8`() {
        #expect(PercentEncoding.decoded(exactly: "%25%c3%A9".utf8) == "%é")
        #expect(PercentEncoding.decoded(exactly: "%e9".utf8) == nil)
    }

    @Test func `hexadecimal text has lowercase digits and leading zeros`() {
        #expect(([0, 9, 0xAF] as [UInt8]).hexadecimal == "0009af")
        #expect(UInt64(0xAF).hexadecimal == "00000000000000af")
    }
}
