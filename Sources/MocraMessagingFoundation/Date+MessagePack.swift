import FoundationEssentials

extension Date {
    /// The Unix time of 2001-01-01, from which `Date` counts.
    private static var referenceSeconds: Int64 { 978_307_200 }

    /// Reads a timestamp, a number of seconds since 1970, or an RFC 3339 string.
    @_lifetime(reader: copy reader)
    init(reading reader: inout MessagePackReader) throws {
        switch try reader.peek() {
        case .integer, .float:
            let seconds = try reader.readDouble()
            guard seconds.isFinite else { throw MessagePackValueError("the date is not finite") }
            self.init(timeIntervalSince1970: seconds)
        case .string:
            let text = try reader.readString()
            let match = try? ISO8601FormatStyle().consuming(
                text, startingAt: text.startIndex, in: text.startIndex..<text.endIndex)
            guard let match, match.upperBound == text.endIndex else {
                throw MessagePackValueError("the string is not an RFC 3339 date with a time zone")
            }
            self = match.output
        default:
            self.init(try reader.readTimestamp())
        }
    }

    private init(_ moment: MessagePackTimestamp) {
        // Subtracting before adding the fraction keeps all of the `Double`'s precision.
        let seconds = Double(moment.seconds) - Double(Self.referenceSeconds)
        self.init(timeIntervalSinceReferenceDate: seconds + Double(moment.nanoseconds) / 1e9)
    }

    /// The roundest timestamp that reads back as this date, or else the nearest one.
    ///
    /// The `Double` for x.123 s may be 122,999,907 ns, which Python's `datetime` would cut to x.122999.
    func timestamp() throws(MessagePackValueError) -> MessagePackTimestamp {
        let interval = timeIntervalSinceReferenceDate
        guard interval.magnitude < 9e18 else {
            throw MessagePackValueError("the date is outside the range of a timestamp")
        }
        let whole = interval.rounded(.down)
        func rounded(toNs step: Double) -> MessagePackTimestamp {
            let nanoseconds = Int64(((interval - whole) * 1e9 / step).rounded() * step)
            return MessagePackTimestamp(
                seconds: Int64(whole) + Self.referenceSeconds + nanoseconds / 1_000_000_000,
                nanoseconds: UInt32(nanoseconds % 1_000_000_000))
        }
        let (milliseconds, microseconds) = (rounded(toNs: 1e6), rounded(toNs: 1e3))
        if Date(milliseconds) == self { return milliseconds }
        return Date(microseconds) == self ? microseconds : rounded(toNs: 1)
    }
}
