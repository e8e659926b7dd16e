/// Unicode Normalization Form C (UAX #15) for host mapping, with bounded time on any input.
///
/// Swift strings do not expose their normal form, and may use a different Unicode version than the mapping.
enum IDNANormalization {
    /// NFC of `text`; itself, without a copy, when every code point of it is inert.
    ///
    /// Complexity: O(n log n) for the longest run of combining marks, else O(n).
    static func composed(_ text: [UInt32], _ tables: IDNATables) -> [UInt32] {
        guard !text.allSatisfy({ tables.properties($0).isInert }) else { return text }
        return compose(decompose(text, tables), tables)
    }

    // MARK: - Decomposition

    /// A code point and its combining class.
    private struct Item {
        let code: UInt32
        let combiningClass: UInt8
    }

    private static func decompose(_ text: [UInt32], _ tables: IDNATables) -> [Item] {
        var items: [Item] = []
        items.reserveCapacity(text.count + text.count / 2)
        // The start of the marks after the last starter. They are sorted when the next starter arrives.
        var marksStart = 0
        for code in text {
            append(code, to: &items, &marksStart, tables)
        }
        order(&items, from: marksStart)
        return items
    }

    /// Depth: a decomposition has at most four steps, each of which shortens its first part.
    private static func append(
        _ code: UInt32, to items: inout [Item], _ marksStart: inout Int, _ tables: IDNATables
    ) {
        if let jamo = hangulDecomposition(code) {
            append(jamo.0, to: &items, &marksStart, tables)
            append(jamo.1, to: &items, &marksStart, tables)
            return
        }
        if let (first, second) = tables.decomposition(code) {
            append(first, to: &items, &marksStart, tables)
            if second != 0 { append(second, to: &items, &marksStart, tables) }
            return
        }
        let combiningClass = tables.properties(code).combiningClass
        if combiningClass == 0 {
            order(&items, from: marksStart)
            marksStart = items.count + 1
        }
        items.append(Item(code: code, combiningClass: combiningClass))
    }

    /// Sorts the marks from `start` on by combining class; those of one class keep their order.
    private static func order(_ items: inout [Item], from start: Int) {
        guard start < items.count else { return }
        let isOrdered = (start + 1..<max(items.count, start + 1)).allSatisfy {
            items[$0 - 1].combiningClass <= items[$0].combiningClass
        }
        if isOrdered { return }
        // Including the position in the key makes the sort stable.
        let sorted = items[start...].enumerated().sorted { left, right in
            (left.element.combiningClass, left.offset) < (right.element.combiningClass, right.offset)
        }
        for (offset, pair) in sorted.enumerated() { items[start + offset] = pair.element }
    }

    // MARK: - Composition

    private static func compose(_ items: [Item], _ tables: IDNATables) -> [UInt32] {
        var result: [UInt32] = []
        result.reserveCapacity(items.count)
        var starter: Int?
        // The combining class of the last mark written since the starter, or 0 if there is none.
        var lastClass: UInt8 = 0
        for item in items {
            // A mark is blocked from its starter by one of its own class or a higher one between them.
            if let at = starter, lastClass < item.combiningClass || lastClass == 0,
                let composite = composition(result[at], item.code, tables)
            {
                result[at] = composite
                continue
            }
            if item.combiningClass == 0 { starter = result.count }
            lastClass = item.combiningClass
            result.append(item.code)
        }
        return result
    }

    private static func composition(_ first: UInt32, _ second: UInt32, _ tables: IDNATables) -> UInt32? {
        hangulComposition(first, second) ?? tables.composition(first, second)
    }

    // MARK: - Hangul (Unicode Standard §3.12)

    private static let syllables: Range<UInt32> = 0xAC00..<0xD7A4
    private static let leading: Range<UInt32> = 0x1100..<0x1113
    private static let vowels: Range<UInt32> = 0x1161..<0x1176
    /// Without 0x11A7, which stands for the lack of a final consonant.
    private static let trailing: Range<UInt32> = 0x11A8..<0x11C3
    private static let trailingCount: UInt32 = 28

    /// Decomposes a syllable by one step: LVT into LV and T, or LV into L and V.
    private static func hangulDecomposition(_ code: UInt32) -> (UInt32, UInt32)? {
        guard syllables.contains(code) else { return nil }
        let index = code - syllables.lowerBound
        let final = index % trailingCount
        if final != 0 { return (code - final, trailing.lowerBound + final - 1) }
        let vowelCount = UInt32(vowels.count)
        let pair = index / trailingCount
        return (leading.lowerBound + pair / vowelCount, vowels.lowerBound + pair % vowelCount)
    }

    private static func hangulComposition(_ first: UInt32, _ second: UInt32) -> UInt32? {
        if leading.contains(first), vowels.contains(second) {
            let pair = (first - leading.lowerBound) * UInt32(vowels.count) + second - vowels.lowerBound
            return syllables.lowerBound + pair * trailingCount
        }
        guard syllables.contains(first), trailing.contains(second),
            (first - syllables.lowerBound) % trailingCount == 0
        else { return nil }
        return first + second - trailing.lowerBound + 1
    }
}
