internal import CMocraHTML

/// Digits that only markup separates. The text of `$19<sup>99</sup>` reads 1999.
package struct SplitDigits {
    private static let nodesMax = 64

    private let left: String
    private let right: String
    private let isSuperscript: Bool

    /// The two runs as they appear in the element's text.
    package var joined: String { left + right }

    /// Finds the first split digits among an element's first `nodesMax` descendants; nil if there are none.
    package init?(in element: HTMLNode) {
        guard element.value == nil, element.computed == nil else { return nil }
        let document = element.document
        var previous = ""
        var number = element.number
        for _ in 0..<Self.nodesMax {
            number = document.node(behind: number)
            let node = HTMLNode(document: document, number: number)
            guard number != 0, node.isWithin(element) else { break }
            guard document.node(number).is_text, !document.node(number).continues else { continue }
            let text = node.text
            if previous.last?.isASCIIDigit == true, text.first?.isASCIIDigit == true {
                left = String(previous.reversed().prefix { $0.isASCIIDigit || ".,".contains($0) }.reversed())
                right = String(text.prefix(while: \.isASCIIDigit))
                isSuperscript =
                    HTMLNode(document: document, number: document.node(number).parent).name == "sup"
                return
            }
            previous = text
        }
        return nil
    }

    /// The text with a decimal separator, if the digits are the raised cents of a price.
    package func price(in text: String) -> String? {
        guard isSuperscript, right.count == 2, text.contains(where: \.isCurrencySymbol) else { return nil }
        return text.replacing(
            joined, with: left + (left.contains(".") ? "," : ".") + right, maxReplacements: 1)
    }
}
