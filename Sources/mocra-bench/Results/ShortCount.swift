/// A positive count that is read and written with a decimal suffix, such as `500k` or `10M`.
struct ShortCount: CustomStringConvertible {
    private static let suffixes: [(letter: String, factor: Int)] = [
        ("G", 1_000_000_000), ("M", 1_000_000), ("k", 1_000),
    ]

    let value: Int

    init(_ value: Int) { self.value = value }

    init?(text: Substring) {
        let suffix = Self.suffixes.first { text.lowercased().hasSuffix($0.letter.lowercased()) }
        guard let number = Double(suffix == nil ? text : text.dropLast()),
            let value = Int(exactly: (number * Double(suffix?.factor ?? 1)).rounded()), value > 0
        else { return nil }
        self.value = value
    }

    var description: String {
        Self.suffixes.first { value.isMultiple(of: $0.factor) }.map { "\(value / $0.factor)\($0.letter)" }
            ?? "\(value)"
    }
}
