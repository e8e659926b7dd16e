/// An open list or quote.
struct Container {
    enum Marker: UInt8 {
        case quote = 0x3e
        case hyphen = 0x2d
        case asterisk = 0x2a
        case period = 0x2e
        case parenthesis = 0x29

        var isOrdered: Bool { self == .period || self == .parenthesis }

        /// The other marker for the same kind of list.
        var alternative: Marker {
            switch self {
            case .quote: .quote
            case .hyphen: .asterisk
            case .asterisk: .hyphen
            case .period: .parenthesis
            case .parenthesis: .period
            }
        }
    }

    var node: Node = 0
    var marker = Marker.quote
    /// False for a list before its first item. An item lasts until the next one starts.
    private(set) var isActive = false
    /// The quote or the current item has no block yet.
    var isFresh = false
    var hasWritten = false
    /// Nil unless the current item is a task.
    var isChecked: Bool?
    var indent = 0
    private(set) var number = 0
    var writtenNumber = 0
    /// Nil unless it is an `ol` element.
    private var numbering: Numbering?
    private var nextNumber = 0
    private var isReversed = false

    /// Whether the current item is one such as "b." or "iv.", for which Markdown has no marker.
    var needsLabel: Bool { numbering != nil && !marker.isOrdered }

    init() {}

    /// Numbers count as in a browser. Source: HTML Standard, section 4.4.8.
    init(_ node: Node, in page: Page) {
        self.node = node
        guard page[node].role != .quote else {
            isActive = true
            isFresh = true
            return
        }
        marker = page.tree[node].tag == .ol ? .period : .hyphen
        guard marker == .period else { return }
        numbering = page.tree.numbering(of: node)
        isReversed = page.tree.hasAttribute("reversed", of: node)
        var items = 0
        var children = page.tree.children(of: node)
        while isReversed, let child = children.next() {
            if page[child].role == .item { items += 1 }
        }
        nextNumber = page.tree.attribute("start", of: node).signedNumber ?? (isReversed ? items : 1)
    }

    mutating func start(item: Node, in tree: PageTree) {
        guard marker != .quote else { return }
        isActive = true
        isFresh = true
        isChecked = nil
        guard let numbering else { return }
        number = tree.attribute("value", of: item).signedNumber ?? nextNumber
        nextNumber = number + (isReversed ? -1 : 1)
        let isPlain = numbering == .decimal && (0...999_999_999).contains(number)
        guard isPlain != marker.isOrdered else { return }
        marker = isPlain ? .period : .hyphen
        hasWritten = false
    }

    /// What follows the bullet of an item that needs a label.
    var label: String {
        switch numbering {
        case .alpha where number > 0: Self.letters(number) + "."
        case .capitalAlpha where number > 0: Self.letters(number).uppercased() + "."
        case .roman where (1...3999).contains(number): Self.roman(number) + "."
        case .capitalRoman where (1...3999).contains(number): Self.roman(number).uppercased() + "."
        default: "\(number)\\."
        }
    }

    private static func letters(_ number: Int) -> String {
        guard number > 0 else { return "" }
        return letters((number - 1) / 26)
            + String(Unicode.Scalar(UInt8(ascii: "a") + UInt8((number - 1) % 26)))
    }

    private static func roman(_ number: Int) -> String {
        let signs: KeyValuePairs = [
            1000: "m", 900: "cm", 500: "d", 400: "cd", 100: "c", 90: "xc", 50: "l", 40: "xl", 10: "x",
            9: "ix",
            5: "v", 4: "iv", 1: "i",
        ]
        guard let (value, sign) = signs.first(where: { $0.key <= number }) else { return "" }
        return sign + roman(number - value)
    }
}

extension Span<UInt8> {
    fileprivate var signedNumber: Int? {
        var digits = trimmed()
        let sign = digits.take("-") ? -1 : 1
        return digits.leadingNumber.map { sign * $0 }
    }
}
