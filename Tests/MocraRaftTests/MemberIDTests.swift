import MocraRaft
import Testing

struct MemberIDTests {
    @Test func hasSixtyFourBits() { #expect(MemberID.bitWidth == 64) }
}
