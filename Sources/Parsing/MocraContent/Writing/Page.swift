/// What a node is to a reader.
enum Role: UInt8, Comparable {
    /// Not written. Its descendants may have no role.
    case skip
    case text, inline, strong, emphasis, strike, superscript, `subscript`, code, link, image
    /// An embedded video or sound, which becomes a link.
    case player
    /// A checkbox or a radio button in a line of text. In a cell, it is an icon.
    case checkbox
    case lineBreak
    /// An inline element that stands apart from its neighbours, such as a button.
    case spaced
    /// An icon that stands for its label. Its descendants are not written.
    case icon
    /// An element or text that is one formula. Its descendants have no role.
    case math
    case block, heading, list, item, term, quote, pre, rule
    /// A table of data. Layout tables are blocks, and so are rows and cells outside a table of data.
    case table, row, cell

    static func < (left: Role, right: Role) -> Bool { left.rawValue < right.rawValue }

    var isBlock: Bool { self >= .block }
    /// The texts before and after it do not touch.
    var separates: Bool { self >= .lineBreak }
    var isIndex: Bool { self == .superscript || self == .subscript }
}

/// What a node or its written descendants contain.
struct Contents: Flags {
    let rawValue: UInt16

    static var text: Contents { Contents(bit: 0) }
    /// Text other than digits.
    static var words: Contents { Contents(bit: 1) }
    static var image: Contents { Contents(bit: 2) }
    static var link: Contents { Contents(bit: 3) }
    static var block: Contents { Contents(bit: 4) }
    static var heading: Contents { Contents(bit: 5) }
    static var pre: Contents { Contents(bit: 6) }
    static var quote: Contents { Contents(bit: 7) }
    static var table: Contents { Contents(bit: 8) }
    static var headerCell: Contents { Contents(bit: 9) }
    static var math: Contents { Contents(bit: 10) }
    static var orderedList: Contents { Contents(bit: 11) }
    /// A table cell that is one line of a source file.
    static var codeCell: Contents { Contents(bit: 12) }
    /// Text that is not bold.
    static var plainText: Contents { Contents(bit: 13) }
    /// Of the node alone: more than one child has text.
    static var severalTexts: Contents { Contents(bit: 14) }
}

/// What an element's attributes say about it.
struct Hints: Flags {
    let rawValue: UInt32

    static var hidden: Hints { Hints(bit: 0) }
    static var line: Hints { Hints(bit: 1) }
    static var gutter: Hints { Hints(bit: 2) }
    static var copy: Hints { Hints(bit: 3) }
    static var math: Hints { Hints(bit: 4) }
    /// The rendered form of a formula whose source is next to it.
    static var renderedMath: Hints { Hints(bit: 5) }
    static var presentation: Hints { Hints(bit: 6) }
    static var codeCell: Hints { Hints(bit: 7) }
    /// It may hold code, to judge by its class or font.
    static var listing: Hints { Hints(bit: 8) }
    static var preformatted: Hints { Hints(bit: 9) }
    static var unselectable: Hints { Hints(bit: 10) }
    /// Its style gives it a line, or gives each child a box.
    static var ownLine: Hints { Hints(bit: 11) }
    static var container: Hints { Hints(bit: 12) }
    /// It has an attribute that may label an icon, or one with a formula's source.
    static var labelled: Hints { Hints(bit: 13) }
    static var texAttribute: Hints { Hints(bit: 14) }
    /// ARIA roles. A control or a cell stands apart from its neighbours.
    static var spaced: Hints { Hints(bit: 15) }
    static var table: Hints { Hints(bit: 16) }
    static var row: Hints { Hints(bit: 17) }
    static var cell: Hints { Hints(bit: 18) }
    static var headerCell: Hints { Hints(bit: 19) }
    /// A style strikes it out, or shows its line feeds. The first pass hands both down to the texts.
    static var struck: Hints { Hints(bit: 20) }
    static var keepsLines: Hints { Hints(bit: 21) }
    static var flowing: Hints { Hints(bit: 22) }
    /// It may wrap the link that edits a section.
    static var edit: Hints { Hints(bit: 23) }
    /// The first pass adds the rest. A text needs a space before it, in all formats or only in plain text.
    static var apart: Hints { Hints(bit: 24) }
    static var apartInText: Hints { Hints(bit: 25) }
    /// A superscript or subscript touches a number.
    static var afterDigit: Hints { Hints(bit: 26) }
    /// An icon is the value of a table cell.
    static var value: Hints { Hints(bit: 27) }
    /// A table, or a row or cell of one, whose content needs HTML tags in Markdown.
    static var tagged: Hints { Hints(bit: 28) }
    /// Cloudflare has put a placeholder in place of its text, which it took for an e-mail address.
    static var obfuscated: Hints { Hints(bit: 29) }
    /// A text is known to be white space alone.
    static var space: Hints { Hints(bit: 30) }
}

struct Facts: BitwiseCopyable {
    var role = Role.skip
    var contents = Contents()
    var hints = Hints()

    var hasText: Bool { contents.has(.text) }
    var hasContent: Bool { contents.has(.text | .image) }
    var isStruckText: Bool { hints.has(.struck) && hasText }
    /// Outside code, the text only separates its neighbours.
    var isOnlyGap: Bool { hints & (.space | .keepsLines | .obfuscated) == .space }

    /// The length of a text's first line; nil if it has no line feed that shows.
    @inline(__always)
    func lineLength(in text: Bytes) -> Int? { hints.has(.keepsLines) ? text.firstIndex(of: "\n") : nil }
}

/// A subtree with the facts of its nodes. A first pass finds those, and a format then walks them.
struct Page: ~Escapable {
    let tree: PageTree
    let root: Node
    /// The limit of the output.
    var bytesMax = Int.max
    /// The facts cover only the subtree's indices, so that a small one costs no time for the rest of the
    /// tree.
    private let facts: Table<Facts>
    private let lowest: Int

    @_lifetime(copy tree)
    init(_ tree: PageTree, root: Node) {
        var nodes = root == 0 ? 0...Node(tree.count - 1) : root...root
        var node = root == 0 ? 0 : tree.next(after: root, within: root)
        while node != 0 {
            nodes = min(nodes.lowerBound, node)...max(nodes.upperBound, node)
            node = tree.next(after: node, within: root)
        }
        self.tree = tree
        self.root = root
        facts = tree.table(repeating: Facts(), count: nodes.count)
        lowest = Int(nodes.lowerBound)
    }

    /// A node that the first pass has not reached is skipped. Only nodes of the subtree may be changed.
    subscript(node: Node) -> Facts {
        @inline(__always) get { facts.has(Int(node) &- lowest) ? facts[Int(node) &- lowest] : Facts() }
        @inline(__always) nonmutating _modify { yield &facts[Int(node) &- lowest] }
    }

    /// A text as a reader sees it.
    @inline(__always) @_lifetime(copy self)
    func text(_ node: Node) -> Bytes {
        self[node].hints.has(.obfuscated) ? tree.text(obfuscatedBy: tree[node].parent) : tree.text(node)
    }

    func isHeaderCell(_ node: Node) -> Bool { tree[node].tag == .th || self[node].hints.has(.headerCell) }

    @_lifetime(copy self)
    func label(of icon: Node) -> Bytes { tree.label(of: icon, isInCell: self[icon].hints.has(.value)) }
}
