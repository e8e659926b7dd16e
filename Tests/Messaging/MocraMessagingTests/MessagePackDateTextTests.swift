import FoundationEssentials
import MocraMessagingFoundation
import Testing

@Suite("MessagePack: dates as RFC 3339 text")
struct MessagePackDateTextTests {
    private func seconds(_ text: String) throws -> Double {
        let bytes = try MessagePackEncoder().encode(text)
        return try MessagePackDecoder(.interoperable).decode(Date.self, from: bytes).timeIntervalSince1970
    }

    @Test("an RFC 3339 date in MessagePack decodes by the Gregorian calendar, even in the year 1")
    func theCalendarIsGregorianInEveryYear() throws {
        #expect(try seconds("0001-01-01T00:00:00Z") == -62_135_596_800)
        #expect(try seconds("2000-02-29t03:04:05.5000000000z") == 951_793_445.5)
        #expect(try seconds("2023-01-02 03:04:05-00:30") == 1_672_630_445)
    }

    @Test(
        "an impossible or malformed date string fails to decode from MessagePack",
        arguments: [
            "2023-02-31T03:04:05Z", "1900-02-29T03:04:05Z", "23-1-2T3:4:5Z", "2023-01-02T03:04:05.Z",
        ])
    func anInvalidDateIsAnError(text: String) {
        #expect(throws: DecodingError.self) { try seconds(text) }
    }
}
