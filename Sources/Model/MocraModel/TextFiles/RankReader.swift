/// Reads the ranks of a seed list, and counts those that it cannot use.
struct RankReader {
    private static let missing: Set<String> = ["", "-", "na", "n/a", "#n/a", "nan", "none", "null"]
    private static let groupSeparators: Set<Character> = [",", ".", " ", "'", "’", "\u{A0}", "\u{202F}"]

    private var firstProblem: String?
    private var ignoredCount: Int = 0

    static func isRankName(_ name: String) -> Bool {
        ["rank", "globalrank"].contains(name.lowercased().filter(\.isLetter))
    }

    /// Whether the first cells of rows without a header are ranks, as in `1,example.org`.
    static func isRanking(_ cells: [String]) -> Bool {
        cells.first.flatMap(value) == 1 && cells.allSatisfy { Double($0) != nil || value(of: $0) != nil }
    }

    /// The fast path for `12` and `12.0`. Nil for any other cell.
    static func plainRank(in cell: ArraySlice<UInt8>) -> Int? {
        let digits = cell.suffix(2).elementsEqual(".0".utf8) ? cell.dropLast(2) : cell
        return Int(String(decoding: digits, as: UTF8.self)).flatMap { $0 > 0 ? $0 : nil }
    }

    var warning: String? {
        firstProblem.map {
            "\($0); write ranks as 1, 2, 3 (\(HumanText.count(ignoredCount, "rank")) ignored)"
        }
    }

    /// - Parameter isJSONNumber: Whether a point is known to be a decimal point.
    mutating func read(_ cell: String, isJSONNumber: Bool = false, at place: @autoclosure () -> String)
        -> Int?
    {
        let text = String(cell[...].trimmed)
        let value = isJSONNumber ? Double(text).flatMap { Int(exactly: $0) } : Self.value(of: text)
        if let value, value > 0 { return value }
        guard !Self.missing.contains(text.lowercased()) else { return nil }
        ignoredCount += 1
        if firstProblem == nil {
            let cause =
                !isJSONNumber && Self.isAmbiguous(text)
                ? "is ambiguous, since its point may separate thousands or decimals"
                : "is not a positive whole number"
            firstProblem = "\(place()): the rank \(HumanText.printable(String(text.prefix(40)))) \(cause)"
        }
        return nil
    }

    /// A whole number, which may have a `#`, thousands separators, a zero fraction or an exponent.
    private static func value(of text: String) -> Int? {
        var number = text.dropFirst(text.first == "#" ? 1 : 0)
        guard !isAmbiguous(String(number)) else { return nil }
        if let plain = Double(number) { return Int(exactly: plain) }
        if let fraction = [".0", ".00", ",0", ",00"].first(where: { number.hasSuffix($0) }) {
            number.removeLast(fraction.count)
        }
        guard let separator = number.first(where: groupSeparators.contains) else { return Int(number) }
        let groups = number.split(separator: separator, omittingEmptySubsequences: false)
        // Indian notation has groups of two before the last one.
        guard (1...3).contains(groups[0].count), number.first != "0", groups.last?.count == 3,
            groups.dropFirst().allSatisfy({ (2...3).contains($0.count) })
        else { return nil }
        return Int(groups.joined())
    }

    /// `1.000` is one in English, and a thousand in German.
    private static func isAmbiguous(_ text: String) -> Bool {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        return parts.count == 2 && parts[0].count <= 3 && parts[1].count == 3 && text.first != "0"
            && parts.allSatisfy { UInt($0) != nil }
    }
}
