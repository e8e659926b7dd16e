// Code point data for UTS #46 and normalisation, decoded once from the generated text.

/// The tables behind `IDNA`, all of `IDNATableText.unicodeVersion`.
///
/// Shape: under 0.5 MiB, built for the first non-ASCII host, then immutable and never freed.
struct IDNATables: Sendable {
    static let shared = IDNATables()

    enum Status: UInt32 {
        case valid, ignored, mapped, disallowed
    }

    /// The Joining_Type values that the zero width non-joiner rule distinguishes.
    enum Joining {
        static let left: UInt8 = 2
        static let right: UInt8 = 3
        static let dual: UInt8 = 1
        static let transparent: UInt8 = 4
    }

    /// One code point's fields: status (2 bits), inert (1), mark (1), bidirectional class (4), joining type
    /// (3), combining class (8). Code points that are not valid have only status, inert and combining class.
    struct Properties: Sendable {
        fileprivate let bits: UInt32

        var status: Status {
            switch bits & 3 {
            case 0: .valid
            case 1: .ignored
            case 2: .mapped
            default: .disallowed
            }
        }
        /// Whether normalisation neither changes it nor reorders around it: NFC_Quick_Check=Yes and combining
        /// class 0.
        var isInert: Bool { bits & 1 << 2 != 0 }
        /// Whether its general category is a Mark.
        var isMark: Bool { bits & 1 << 3 != 0 }
        /// The bidirectional class as a set of one.
        var bidirectional: BidiClasses { BidiClasses(rawValue: 1 << UInt16(bits >> 4 & 15)) }
        var joining: UInt8 { UInt8(bits >> 8 & 7) }
        var combiningClass: UInt8 { UInt8(bits >> 11 & 0xFF) }
    }

    /// A set of bidirectional classes, in the generator's order.
    struct BidiClasses: OptionSet, Sendable {
        let rawValue: UInt16
        static let left = BidiClasses(rawValue: 1 << 0)
        static let right = BidiClasses(rawValue: 1 << 1)
        static let arabicLetter = BidiClasses(rawValue: 1 << 2)
        static let arabicNumber = BidiClasses(rawValue: 1 << 3)
        static let europeanNumber = BidiClasses(rawValue: 1 << 4)
        /// ES, CS, ET, ON and BN, which the rule allows in either direction.
        static let weakOrNeutral = BidiClasses(rawValue: 0b11111 << 5)
        static let nonspacingMark = BidiClasses(rawValue: 1 << 10)
    }

    /// The two code point ranges that the tables cover, stored consecutively. All others are invalid.
    private static let firstStretch: UInt32 = 0x34000
    private static let secondStart: UInt32 = 0xE0000
    private static let secondStretch: UInt32 = 0x1000

    private var classes: [Properties] = []
    private var classOf: [UInt8] = []
    private var mappedKeys: [UInt32] = []
    /// Where the targets of each mapped code point start; one more entry than keys.
    private var mappedStarts: [UInt32] = [0]
    private var mappedTargets: [UInt32] = []
    private var decomposedKeys: [UInt32] = []
    private var decomposedPairs: [(UInt32, UInt32)] = []
    private var compositions: [UInt64: UInt32] = [:]

    private init() {
        var text = IDNADigits(IDNATableText.classes)
        while !text.isAtEnd { classes.append(Properties(bits: text.next())) }
        text = IDNADigits(IDNATableText.runs)
        classOf.reserveCapacity(Int(Self.firstStretch + Self.secondStretch))
        while !text.isAtEnd {
            let count = Int(text.next())
            classOf.append(contentsOf: repeatElement(UInt8(text.next()), count: count))
        }
        precondition(classOf.count == Int(Self.firstStretch + Self.secondStretch), "a table is cut")
        readMappings()
        readDecompositions()
    }

    private mutating func readMappings() {
        var text = IDNADigits(IDNATableText.mappings)
        var code: UInt32 = 0
        var target: UInt32 = 0
        while !text.isAtEnd {
            let head = text.next()
            code += head / 4
            let count = head % 4 < 3 ? head % 4 + 1 : text.next() + 4
            for _ in 0..<count {
                target = text.next(from: target)
                mappedTargets.append(target)
            }
            mappedKeys.append(code)
            mappedStarts.append(UInt32(mappedTargets.count))
        }
    }

    private mutating func readDecompositions() {
        var text = IDNADigits(IDNATableText.decompositions)
        var code: UInt32 = 0
        var first: UInt32 = 0
        while !text.isAtEnd {
            let head = text.next()
            code += head / 4
            first = text.next(from: first)
            let second = head & 2 != 0 ? text.next() : 0
            decomposedKeys.append(code)
            decomposedPairs.append((first, second))
            if head & 1 != 0 { compositions[Self.pair(first, second)] = code }
        }
    }

    private static func pair(_ first: UInt32, _ second: UInt32) -> UInt64 {
        UInt64(first) << 32 | UInt64(second)
    }
}

extension IDNATables {
    func properties(_ code: UInt32) -> Properties {
        if code < Self.firstStretch { return classes[Int(classOf[Int(code)])] }
        let offset = code &- Self.secondStart
        return classes[offset < Self.secondStretch ? Int(classOf[Int(Self.firstStretch + offset)]) : 0]
    }

    /// What a code point with the status `mapped` is mapped to. Complexity: O(log n) of the table.
    func mapping(_ code: UInt32) -> ArraySlice<UInt32> {
        guard let index = Self.index(of: code, in: mappedKeys) else { return [] }
        return mappedTargets[Int(mappedStarts[index])..<Int(mappedStarts[index + 1])]
    }

    /// One step of canonical decomposition, excluding Hangul. The second value is 0 for a singleton.
    func decomposition(_ code: UInt32) -> (UInt32, UInt32)? {
        guard let index = Self.index(of: code, in: decomposedKeys) else { return nil }
        return decomposedPairs[index]
    }

    /// The primary composite of two code points, excluding Hangul; nil if they do not compose.
    func composition(_ first: UInt32, _ second: UInt32) -> UInt32? {
        compositions[Self.pair(first, second)]
    }

    private static func index(of code: UInt32, in keys: [UInt32]) -> Int? {
        var low = 0
        var high = keys.count
        while low < high {
            let middle = (low + high) / 2
            if keys[middle] < code { low = middle + 1 } else { high = middle }
        }
        return low < keys.count && keys[low] == code ? low : nil
    }
}

/// Reads the numbers of a generated text: base 32, the lowest digit first, every digit but the last raised
/// by 32, in the alphabet of base64url.
private struct IDNADigits {
    private let text: StaticString
    private var position = 0

    init(_ text: StaticString) {
        self.text = text
    }

    var isAtEnd: Bool { position == text.utf8CodeUnitCount }

    mutating func next() -> UInt32 {
        var value: UInt32 = 0
        var shift: UInt32 = 0
        while true {
            precondition(position < text.utf8CodeUnitCount, "a table is cut")
            let digit = Self.value(of: unsafe text.utf8Start[position])
            position += 1
            value |= (digit & 31) << shift
            if digit < 32 { return value }
            shift += 5
        }
    }

    /// Reads a zigzag-encoded delta from `last`.
    mutating func next(from last: UInt32) -> UInt32 {
        let distance = next()
        return distance & 1 == 0 ? last + distance / 2 : last - (distance / 2 + 1)
    }

    private static func value(of character: UInt8) -> UInt32 {
        switch character {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"): UInt32(character - UInt8(ascii: "A"))
        case UInt8(ascii: "a")...UInt8(ascii: "z"): UInt32(character - UInt8(ascii: "a")) + 26
        case UInt8(ascii: "0")...UInt8(ascii: "9"): UInt32(character - UInt8(ascii: "0")) + 52
        case UInt8(ascii: "-"): 62
        default: 63
        }
    }
}
