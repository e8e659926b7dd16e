/// Finds the first of many patterns that matches a short text.
///
/// Each pattern is filed under *keys*: four bytes of each text of a `RequiredText.Choice`. A search runs only
/// the patterns that have a key in the text, and those without keys.
final class PatternIndex: Sendable {
    private typealias Entry = (key: UInt32, pattern: Int32)

    /// Setting this bit of each byte makes a key ignore case.
    private static let caseBits: UInt32 = 0x2020_2020
    /// Many URLs have these keys, so they rule out little.
    private static let commonUses: [UInt32: Int] = Dictionary(
        ["https://www.", "http://", ".com/", ".org/", ".net/", "/index.html", "/index.php?"]
            .flatMap { keys(of: Array($0.utf8)) }.map { ($0, 1_000) }, uniquingKeysWith: max)
    /// The long s and the Kelvin sign match ASCII letters in a pattern that ignores case.
    private static let foldedLetters: [[UInt8]] = [Array("\u{17F}".utf8), Array("\u{212A}".utf8)]

    let patterns: [TextPattern]
    /// The patterns without keys, in order.
    let unindexed: [Int32]
    private let ignoresCase: Bool
    /// Sorted by key.
    private let entries: [Entry]
    /// One bit for each `slot` that a key has.
    private let slots: [UInt64]
    private let slotShift: UInt32

    init(_ patterns: [TextPattern]) {
        self.patterns = patterns
        let required: [RequiredText] = patterns.map { RequiredText($0.description) }
        ignoresCase = required.contains { $0.ignoresCase }
        var uses: [UInt32: Int] = Self.commonUses
        for each in required {
            for key in Set(each.choices.joined().flatMap(Self.keys)) { uses[key, default: 0] += 1 }
        }
        var entries: [Entry] = []
        var unindexed: [Int32] = []
        for (number, each) in zip(Int32(0)..., required) {
            if let keys = Self.rarestKeys(of: each, uses) {
                entries += keys.map { ($0, number) }
            } else {
                unindexed.append(number)
            }
        }
        // About one slot in 128 is set.
        let slotBits = min(24, max(12, Int.bitWidth - entries.count.leadingZeroBitCount + 7))
        let slotShift = UInt32(32 - slotBits)
        var slots = [UInt64](repeating: 0, count: 1 << slotBits / 64)
        for slot in entries.lazy.map({ Self.slot(of: $0.key, shift: slotShift) }) {
            slots[slot / 64] |= 1 &<< UInt64(slot % 64)
        }
        self.entries = entries.sorted { $0 < $1 }
        self.unindexed = unindexed
        self.slots = slots
        self.slotShift = slotShift
    }

    /// The index of the first pattern that matches. A search that takes too long counts as no match.
    ///
    /// - Parameter text: Well-formed UTF-8.
    func firstMatch(in text: Span<UInt8>, faults: ExtractionFaults?) -> Int? {
        if ignoresCase, Self.hasFoldedLetter(text) {
            return patterns.firstIndex { $0.matches(text, faults: faults) }
        }
        var first: Int32 = .max
        var tried: Set<UInt32> = []
        let slots = slots
        let (bits, shift) = (slots.span, slotShift)
        var key: UInt32 = 0
        for index in text.indices {
            key = key &<< 8 | UInt32(text[index]) | Self.caseBits
            let slot = Self.slot(of: key, shift: shift)
            guard bits[slot &>> 6] &>> UInt64(slot & 63) & 1 != 0 else { continue }
            search(text, under: key, for: &first, &tried, faults)
        }
        for number in unindexed where number < first {
            if patterns[Int(number)].matches(text, faults: faults) { return Int(number) }
        }
        return first == .max ? nil : Int(first)
    }

    /// Runs the patterns that have this key and come before `first`, unless the key was `tried`.
    @inline(never)
    private func search(
        _ text: Span<UInt8>, under key: UInt32, for first: inout Int32, _ tried: inout Set<UInt32>,
        _ faults: ExtractionFaults?
    ) {
        var (low, high) = (0, entries.count)
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].key < key { low = middle + 1 } else { high = middle }
        }
        while low < entries.count, entries[low].key == key, entries[low].pattern < first {
            // Only a long text can repeat a key often enough to matter.
            if low == high, text.count > 256, !tried.insert(key).inserted { return }
            if patterns[Int(entries[low].pattern)].matches(text, faults: faults) {
                first = entries[low].pattern
            }
            low += 1
        }
    }

    /// The keys that the fewest patterns could share. Nil if every choice has a text of under four bytes.
    private static func rarestKeys(of required: RequiredText, _ uses: [UInt32: Int]) -> Set<UInt32>? {
        func cost(_ keys: some Sequence<UInt32>) -> Int { keys.reduce(0) { $0 + uses[$1, default: 0] } }
        let options: [Set<UInt32>] = required.choices.compactMap { choice in
            let rarest = choice.compactMap { keys(of: $0).min { uses[$0] ?? 0 < uses[$1] ?? 0 } }
            return rarest.count == choice.count ? Set(rarest) : nil
        }
        return options.min { cost($0) < cost($1) }
    }

    private static func keys(of text: [UInt8]) -> [UInt32] {
        text.indices.dropLast(3).map { text[$0..<$0 + 4].reduce(0) { $0 << 8 | UInt32($1) } | caseBits }
    }

    @inline(__always)
    private static func slot(of key: UInt32, shift: UInt32) -> Int { Int((key &* 0x9E37_79B1) &>> shift) }

    private static func hasFoldedLetter(_ text: Span<UInt8>) -> Bool {
        var all: UInt8 = 0
        for index in text.indices { all |= text[index] }
        guard all >= 0x80 else { return false }
        let bytes: [UInt8] = text.indices.map { text[$0] }
        return foldedLetters.contains { bytes.firstRange(of: $0) != nil }
    }
}
