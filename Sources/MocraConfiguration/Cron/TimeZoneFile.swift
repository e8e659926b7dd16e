/// Parses TZif time zone files, versions 1 to 4 (RFC 9636), including the footer's rule for future years.
struct TimeZoneFile {
    /// The last year for which the footer's rule is expanded into transitions.
    static let lastYear: Int64 = 2_200
    /// The largest plausible offset from UTC.
    private static let offsetMax: Int64 = 26 * 3_600

    private let bytes: [UInt8]
    private var position = 0

    /// Parses a zone file. Returns nil if it is invalid.
    static func rules(_ bytes: [UInt8], name: String) -> TimeZoneRules? {
        var file = TimeZoneFile(bytes: bytes)
        return file.rules(name)
    }

    private struct Header {
        var version: UInt8
        /// In file order: UT and standard indicators, leap seconds, transitions, time types and characters.
        var counts: [Int]
    }

    private mutating func rules(_ name: String) -> TimeZoneRules? {
        guard var head = header() else { return nil }
        var width = 4
        if head.version > 0 {
            // Skip the version 1 block, which repeats the data with 32-bit times.
            guard skip(Self.size(head, width: 4)), let second = header() else { return nil }
            (head, width) = (second, 8)
        }
        let leaps = head.counts[2]
        let changeCount = head.counts[3]
        let kindCount = head.counts[4]
        // Files that count leap seconds ("right/…") disagree with the system's clock.
        guard leaps == 0, kindCount > 0, bytes.count - position >= Self.size(head, width: width) else {
            return nil
        }
        var changes: [Int64] = []
        for _ in 0..<changeCount { changes.append(number(width)) }
        let kinds = (0..<changeCount).map { Int(bytes[position + $0]) }
        position += changeCount
        var offsets: [Int64] = []
        for _ in 0..<kindCount {
            offsets.append(number(4))
            position += 2
        }
        guard kinds.allSatisfy({ $0 < kindCount }), offsets.allSatisfy({ abs($0) < Self.offsetMax }),
            zip(changes, changes.dropFirst()).allSatisfy({ $0 <= $1 })
        else { return nil }
        position += head.counts[5] + head.counts[1] + head.counts[0]
        var all = [offsets[0]] + kinds.map { offsets[$0] }
        if width == 8 {
            guard let rule = footer() else { return nil }
            rule.append(to: &changes, &all, through: Self.lastYear)
        }
        return TimeZoneRules(name: name, changes: changes, offsets: all)
    }

    private mutating func header() -> Header? {
        guard bytes.count - position >= 44, bytes[position..<(position + 4)].elementsEqual("TZif".utf8) else {
            return nil
        }
        let version = bytes[position + 4]
        position += 20
        return Header(
            version: version, counts: (0..<6).map { _ in Int(UInt32(truncatingIfNeeded: number(4))) })
    }

    private static func size(_ header: Header, width: Int) -> Int {
        let counts = header.counts
        return counts[3] * (width + 1) + counts[4] * 6 + counts[5] + counts[2] * (width + 4) + counts[1]
            + counts[0]
    }

    private mutating func skip(_ count: Int) -> Bool {
        guard bytes.count - position >= count else { return false }
        position += count
        return true
    }

    /// A signed number in network order.
    private mutating func number(_ width: Int) -> Int64 {
        var value: UInt64 = bytes[position] >= 0x80 ? ~0 : 0
        for byte in bytes[position..<(position + width)] { value = value << 8 | UInt64(byte) }
        position += width
        return Int64(bitPattern: value)
    }

    private func footer() -> TimeZoneRule? {
        let rest = bytes[position...]
        guard rest.first == UInt8(ascii: "\n"), rest.last == UInt8(ascii: "\n"), rest.count >= 2 else {
            return nil
        }
        return TimeZoneRule(String(decoding: rest.dropFirst().dropLast(), as: UTF8.self))
    }
}
