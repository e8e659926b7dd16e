import Testing

@testable import MocraExtraction

@Suite struct CleanTextTests {
    /// The text is validated in blocks, so each sequence is tried at every offset from a block's start.
    @Test(
        "UTF-8 validation agrees with the standard library, except that it refuses NUL",
        arguments: [
            [0xC3, 0xA9], [0xF0, 0x9F, 0x98, 0x80], [0xE2, 0x82], [0x80], [0xED, 0xA0, 0x80], [0],
            [0xC1, 0xBF], [0xE0, 0x9F, 0xBF], [0xE0, 0xA0, 0x80], [0xED, 0x9F, 0xBF],
            [0xF0, 0x8F, 0xBF, 0xBF],
            [0xF4, 0x8F, 0xBF, 0xBF], [0xF4, 0x90, 0x80, 0x80], [0xF5, 0x80, 0x80, 0x80], [0xF0, 0x9F, 0x98],
        ] as [[UInt8]])
    func agreesWithTheStandardLibrary(sequence: [UInt8]) {
        for filler in ["a", "é", "語"] {
            for count in 0..<(filler == "a" ? 600 : 140) {
                let padding = Array(("é" + String(repeating: filler, count: count)).utf8)
                let bytes = padding + sequence + padding
                let isClean = TextDecoder.isCleanUTF8(bytes.span)
                #expect(isClean == (!bytes.contains(0) && String(validating: bytes, as: UTF8.self) != nil))
            }
        }
    }
}
