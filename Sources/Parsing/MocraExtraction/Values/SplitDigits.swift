internal import CMocraHTML

/// The numbers in an element whose digits only markup separates. The text of `$19<sup>99</sup>` reads 1999.
package struct SplitDigits {
    /// Consecutive digits and separators, which may span several text nodes.
    private struct Run {
        var text = ""
        /// The number of characters after the last split.
        var tailCount = 0
        var splitCount = 0
        /// The text node after the last split.
        var tail: UInt32 = 0
    }

    private static let centsClass = TextPattern(
        literal: "(?:(?<![A-Za-z])(?i:c)|C)(?i:ents?|entavos|entimes)(?![a-z])|(?i:fraction|decimal)")
    private static let classBytesMax = 1 << 10

    /// The element's text, with a decimal separator before the digits that are marked up as cents.
    package private(set) var text = ""
    /// For the digits of each split number, whether `text` has its decimal separator.
    private var numbers: [String: Bool] = [:]
    private let origin: TextOrigin
    private var run = Run()

    /// Nil if no number is split. Complexity: linear in the element's size.
    package init?(in origin: TextOrigin) {
        self.origin = origin
        let element = origin.document.node(origin.number)
        let isOneText =
            element.first_child == element.last_child && origin.document.node(element.first_child).is_text
        guard element.first_child != 0, !isOneText else { return nil }
        read()
        guard !numbers.isEmpty else { return nil }
    }

    /// Whether a number that was read from the element has joined digits that may not belong together.
    ///
    /// - Parameter isFromText: Whether it was read from `text`, and not from the element's own text.
    package func spoils(_ number: String, isFromText: Bool) -> Bool {
        numbers[Self.digits(of: number.prefix { $0 != "e" })].map { !($0 && isFromText) } ?? false
    }

    private static func digits(of text: Substring) -> String {
        String(text.filter(\.isASCIIDigit).drop { $0 == "0" })
    }

    private mutating func read() {
        let element = HTMLNode(document: origin.document, number: origin.number)
        var pieces: [(number: UInt32, text: String)] = []
        element.forEachText { number in
            let node = origin.document.node(number)
            pieces.append((number, node.is_text ? element.decodedText(node) : " "))
        }
        let isSplit = zip(pieces, pieces.dropFirst()).contains {
            $0.text.last?.isASCIIDigit == true && $1.text.first?.isASCIIDigit == true
        }
        guard isSplit else { return }
        let hasCurrency = pieces.contains { $0.text.contains(where: \.isCurrencySymbol) }
        var previous: UInt32 = 0
        for piece in pieces {
            // A comment between two texts changes nothing that a reader sees.
            if run.text.last?.isASCIIDigit == true, piece.text.first?.isASCIIDigit == true,
                origin.document.node(piece.number).previous != previous
            {
                run.splitCount += 1
                run.tailCount = 0
                run.tail = piece.number
            }
            for character in piece.text { append(character, hasCurrency: hasCurrency) }
            previous = piece.number
        }
        append(" ", hasCurrency: hasCurrency)
        text = text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private mutating func append(_ character: Character, hasCurrency: Bool) {
        if character.isASCIIDigit || character == "." || character == "," {
            run.text.append(character)
            run.tailCount += 1
            return
        }
        if run.splitCount > 0 {
            let whole = run.text.dropLast(run.tailCount)
            let tail = run.text.suffix(run.tailCount)
            let isPrice =
                run.splitCount == 1 && tail.count(where: \.isASCIIDigit) == 2
                && tail.prefix(2).allSatisfy(\.isASCIIDigit) && isCents(run.tail, hasCurrency: hasCurrency)
            let digits = Self.digits(of: run.text[...])
            numbers[digits] = isPrice && numbers[digits] != false
            if isPrice { run.text = whole + (whole.contains(".") ? "," : ".") + tail }
        }
        text += run.text
        text.append(character)
        run = Run()
    }

    /// Whether an element that starts with this text node has the class of cents, or raises or shrinks the
    /// end of an amount of money.
    private func isCents(_ text: UInt32, hasCurrency: Bool) -> Bool {
        let document = origin.document
        var at = text
        while document.node(at).previous == 0, document.node(at).parent != origin.number {
            at = document.node(at).parent
            let element = HTMLNode(document: document, number: at)
            if hasCurrency, ["sup", "small"].contains(element.name) { return true }
            let attributes = document.node(at).attributes
            guard attributes.end - attributes.start <= Self.classBytesMax else { continue }
            if let names = element["class"], Self.centsClass.firstMatch(in: names) != nil { return true }
        }
        return false
    }
}
