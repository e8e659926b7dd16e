import MocraSupport
import TestSupport
import Testing

@Suite struct SpanSearchTests {
    @Test func `searches by words agree with searches by bytes`() {
        var random = SeededRandom(seed: 141)
        // Neighbours of the sought bytes, which a borrow could mark.
        let alphabet: [UInt8] = [0x00, 0x01, 0x09, 0x0A, 0x0B, 0x0D, 0x21, 0x7E, 0x7F, 0x80, 0x8A, 0xFF]
        for count in 0..<2_000 {
            let bytes: [UInt8] = (0..<count % 40).map { _ in alphabet.randomElement(using: &random) ?? 0 }
            let start = Int.random(in: 0...bytes.count + 1, using: &random)
            let expected: Int? = bytes.dropFirst(start).firstIndex { $0 == 0x0A || $0 == 0x00 }
            let found: Int = bytes.span.position(of: 0x0A, or: 0x00, from: start)
            #expect(found == expected ?? bytes.count)
            let isWithin: Bool = bytes.span.isWithin(0x01...0x8A)
            #expect(isWithin == bytes.allSatisfy { (0x01...0x8A).contains($0) })
        }
    }
}
