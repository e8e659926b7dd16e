/// The trace and span that created a message, independent of any tracing library.
///
/// Source: W3C Trace Context, Level 1, sections 3.2 and 3.3.
public struct TraceContext: Sendable, Hashable {
    /// The upper 64 bits of the trace ID. The whole ID is never zero.
    public let traceHigh: UInt64
    /// The lower 64 bits of the trace.
    public let traceLow: UInt64
    /// The ID of the span that created the message, never zero.
    public let span: UInt64
    /// Bit 0: sampled.
    public let flags: UInt8
    /// The `tracestate` value, unchanged, or empty.
    public var state: String

    /// Returns nil if the trace ID or the span ID is zero, which is invalid.
    @inlinable
    public init?(traceHigh: UInt64, traceLow: UInt64, span: UInt64, flags: UInt8, state: String = "") {
        guard traceHigh | traceLow != 0, span != 0 else { return nil }
        self.traceHigh = traceHigh
        self.traceLow = traceLow
        self.span = span
        self.flags = flags
        self.state = state
    }

    /// Parses a `traceparent`, or returns nil if it is invalid. Extra fields of later versions are ignored.
    public init?(parent: some StringProtocol, state: String = "") {
        let bytes = Array(parent.utf8)
        guard bytes.count >= 55, bytes.count == 55 || bytes[55] == UInt8(ascii: "-") else { return nil }
        for dash in [2, 35, 52] where bytes[dash] != UInt8(ascii: "-") { return nil }
        guard let version = Self.number(bytes[0..<2]), version != 0xff,
            version != 0 || bytes.count == 55,
            let high = Self.number(bytes[3..<19]), let low = Self.number(bytes[19..<35]),
            let span = Self.number(bytes[36..<52]), let flags = Self.number(bytes[53..<55])
        else { return nil }
        self.init(traceHigh: high, traceLow: low, span: span, flags: UInt8(flags), state: state)
    }

    /// The `traceparent`, of version 00.
    public var parent: String {
        "00-\(traceHigh.hexadecimal)\(traceLow.hexadecimal)-\(span.hexadecimal)-\([flags].hexadecimal)"
    }

    /// Parses hexadecimal digits. Upper case gives nil, as W3C Trace Context requires.
    private static func number(_ digits: ArraySlice<UInt8>) -> UInt64? {
        var number: UInt64 = 0
        for byte in digits {
            guard let digit = byte.hexDigitValue, byte < UInt8(ascii: "A") || byte > UInt8(ascii: "F")
            else { return nil }
            number = number << 4 | UInt64(digit)
        }
        return number
    }
}
