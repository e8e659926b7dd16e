// Tests the parsing and ordering of UUIDv7 identifiers, and the parsing of trace contexts.

import MocraFastPath
import TestSupport
import Testing

@Suite struct IdentifierTests {
    /// RFC 9562, appendix A.6.
    @Test("the example UUIDv7 of RFC 9562 is parsed")
    func theStandardsExampleIsRead() throws {
        let id = try #require(UUIDv7("017F22E2-79B0-7CC3-98C4-DC0C0C07398F"))
        #expect(id.version == 7)
        #expect(id.milliseconds == 0x017f_22e2_79b0)
        #expect(id.description == "017f22e2-79b0-7cc3-98c4-dc0c0c07398f")
    }

    @Test(
        "a malformed UUID is refused",
        arguments: [
            "", "017F22E2-79B0-7CC3-98C4-DC0C0C07398", "017F22E2-79B0-7CC3-98C4-DC0C0C07398F0",
            "017F22E279B07CC398C4DC0C0C07398F", "017F22E2-79B0-7CC3-98C4-DC0C0C07398G",
            "017F22E2x79B0-7CC3-98C4-DC0C0C07398F", "{017F22E2-79B0-7CC3-98C4-DC0C0C07398F}",
        ])
    func whatIsNoneIsRefused(_ text: String) {
        #expect(UUIDv7(text) == nil)
    }

    @Test("UUIDs keep increasing when the clock stops or goes back")
    func eachIsGreaterThanTheLast() {
        var machine = UUIDv7Machine()
        var random = SeededRandom(seed: 5)
        var last = UUIDv7(high: 0, low: 0)
        var now: UInt64 = 1_700_000_000_000
        for step in 0..<200_000 {
            // The clock mostly stands still, and sometimes moves forward or back.
            if step % 9000 == 0 { now -= 5 } else if step % 5000 == 0 { now += 3 }
            let id = machine.next(milliseconds: now, random: (random.next(), random.next()))
            guard last < id, id.version == 7, id.low >> 62 == 0b10 else {
                Issue.record("step \(step): \(id) after \(last)")
                return
            }
            last = id
        }
        // A full counter advances the timestamp, after at least 2,048 IDs per millisecond.
        #expect(last.milliseconds > now)
        #expect(last.milliseconds < now + 120)
    }

    @Test("UUIDs keep increasing when the clock jumps from its maximum to zero")
    func theClockMayBeAnything() {
        var machine = UUIDv7Machine()
        let first = machine.next(milliseconds: .max, random: (.max, .max))
        #expect(first.milliseconds == 1 << 48 - 1)
        #expect(machine.next(milliseconds: 0, random: (0, 0)) > first)
    }

    @Test("concurrent callers get unique, increasing UUIDs")
    func manyThreadsGetDifferentOnes() async {
        let generator = UUIDv7Generator()
        let ids = await withTaskGroup(of: [UUIDv7].self) { group in
            for _ in 0..<4 {
                group.addTask { (0..<5000).map { _ in generator.next() } }
            }
            var all: [UUIDv7] = []
            for await some in group {
                #expect(zip(some, some.dropFirst()).allSatisfy { $0 < $1 }, "one caller's ascend")
                all += some
            }
            return all
        }
        #expect(Set(ids).count == 20_000)
    }

    @Test("a traceparent header survives a round trip")
    func tracesComeBack() throws {
        let text = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
        let trace = try #require(TraceContext(parent: text))
        #expect(trace.parent == text)
        #expect(trace.span == 0xb7ad_6b71_6920_3331)
        // A later version of the header may have more fields.
        #expect(TraceContext(parent: "01" + text.dropFirst(2) + "-more")?.parent == text)
    }

    @Test(
        "a malformed traceparent header is refused",
        arguments: [
            "", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331",
            "00-00000000000000000000000000000000-b7ad6b7169203331-01",
            "00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01",
            "00-0AF7651916CD43DD8448EB211C80319C-b7ad6b7169203331-01",
            "ff-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
            "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01-more",
            "00-0af7651916cd43dd8448eb211c80319c_b7ad6b7169203331-01",
            "01-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01.more",
        ])
    func whatIsNoTraceIsRefused(_ text: String) {
        #expect(TraceContext(parent: text) == nil)
    }
}
