// Tests that encoding into a caller's buffer and reading in place do not allocate. QueueAllocationTests
// verifies the allocation counter.

import CAllocationCount
import MocraFastPath
import TestSupport
import Testing

/// Counts this thread's allocations in 1,000 calls of `body`, after one warm-up call.
private func allocations(_ body: () -> Void) -> Int {
    body()
    let before = mocra_allocation_count_thread()
    for _ in 0..<1000 { body() }
    return Int(mocra_allocation_count_thread() - before)
}

private func sample() -> Envelope {
    var envelope = Envelope(
        .request, namespace: "production-of-some-length", module: "catalogue-of-some-length",
        node: "detail",
        id: UUIDv7(high: 1, low: 2), created: 1_760_000_000_000,
        payload: .inline([UInt8](repeating: 7, count: 300)))
    envelope.account = "an account with a long name"
    envelope.trace = TraceContext(
        traceHigh: 1, traceLow: 2, span: 3, flags: 1, state: "vendor=of-some-size")
    return envelope
}

@Suite(
    "Codec allocations",
    .enabled(
        if: mocra_allocation_count_available(),
        "allocations cannot be counted: a sanitizer has malloc for itself, or the C library is not glibc"))
struct CodecAllocationTests {
    @Test("encoding a message envelope into the caller's buffer does not allocate")
    func anEnvelopeIsWrittenWithoutAny() throws {
        let envelope = sample()
        var buffer = [UInt8](repeating: 0, count: 1024)
        var count = 0
        let found = allocations { count = (try? envelope.encode(into: buffer.mutableSpan)) ?? -1 }
        #expect(found == 0)
        #expect(count == envelope.encodedByteCount)
        // As a control, encoding into a new array does allocate.
        #expect(allocations { count = envelope.encodedMessagePack().count } >= 1000)
    }

    @Test("reading a message envelope in place, or only its routing fields, does not allocate")
    func viewAndRouteAreReadWithoutAny() throws {
        let bytes = sample().encodedMessagePack()
        var sum = 0
        let view = allocations { sum += (try? EnvelopeView(bytes.span).payload.count) ?? -1000 }
        #expect(view == 0)
        let route = allocations { sum += (try? EnvelopeRoute(bytes.span).node.count) ?? -1000 }
        #expect(route == 0)
        #expect(sum == 1001 * (300 + 6))
        let owned = allocations { sum += (try? Envelope(messagePack: bytes.span).module.utf8.count) ?? 0 }
        #expect(owned >= 1000, "a value of its own has strings of its own")
    }

    @Test("writing and skipping MessagePack values does not allocate")
    func scalarsAndSkippingNeedNone() {
        var buffer = [UInt8](repeating: 0, count: 256)
        let found = allocations {
            var writer = MessagePackWriter(buffer.mutableSpan)
            writer.writeMapHeader(count: 3)
            writer.write(1)
            writer.write("a string that is longer than fifteen bytes")
            writer.write(2)
            writer.write(1.5)
            writer.write(3)
            writer.writeArrayHeader(count: 2)
            writer.write(UInt64.max)
            writer.write(MessagePackTimestamp(seconds: 1, nanoseconds: 2))
            let count = (try? writer.finish()) ?? 0
            var reader = MessagePackReader(buffer.span.extracting(0..<count))
            precondition((try? reader.skip()) != nil && reader.isAtEnd)
        }
        #expect(found == 0)
    }
}
