internal import CMocraHTML

/// A node of XPath's data model. Nodes compare in document order.
struct Node: Comparable, Hashable {
    private static let attributeBit: UInt64 = 1 << 31

    /// The entry is in the high half. The low half is 0 for the entry itself.
    private let bits: UInt64

    init(entry: Int) { bits = UInt64(truncatingIfNeeded: entry) &<< 32 }

    init(entry: Int, attribute: Int) {
        bits = Node(entry: entry).bits | Self.attributeBit | UInt64(truncatingIfNeeded: attribute)
    }

    init(entry: Int, namespace: Int) { bits = Node(entry: entry).bits | UInt64(namespace + 1) }

    /// For an attribute or namespace, the entry of its element.
    var entry: Int { Int(truncatingIfNeeded: bits &>> 32) }
    var isEntry: Bool { UInt32(truncatingIfNeeded: bits) == 0 }
    /// An index of `NodeIndex.attributes`.
    var attribute: Int? { bits & Self.attributeBit != 0 ? Int(bits & (Self.attributeBit - 1)) : nil }
    /// An index of `Namespaces.declarations`.
    var namespace: Int? { isEntry || attribute != nil ? nil : Int(bits & (Self.attributeBit - 1)) - 1 }

    static func < (left: Node, right: Node) -> Bool { left.bits < right.bits }
}

/// The root, an element or a text.
struct Entry {
    static let root: UInt8 = 254
    static let text: UInt8 = 255

    /// Its number in the parser's tree.
    let number: UInt32
    let parent: UInt32
    /// The previous sibling, or 0.
    let previous: UInt32
    /// The first entry after its descendants.
    var end: UInt32
    /// `root`, `text`, or the parser's code for the element.
    let kind: UInt8

    var isElement: Bool { kind < Self.root }
}

/// A document as XPath sees it, with the budget of the work on it.
///
/// The parser's tree stays in place. This adds its nodes' order, without the content of templates and with
/// adjacent texts as one node. An element's attributes are read when an expression first asks for them.
final class NodeIndex {
    /// Up to this many attributes of one tag are compared pairwise.
    private static let fewAttributes = 16
    private static let bytesPerStep = 64

    let markup: Markup
    /// In document order. The root is entry 0.
    let entries: [Entry]
    private(set) var attributes: [mocra_html_attribute] = []
    var stack = TextStack()
    var stepsLeft = 0
    /// By entry, its range of `attributes`, with 1 added to the end. It is 0 until they are read.
    private var attributeRanges: [SourceRange] = []
    /// By the parser's number; 0 for a node that has no entry.
    private var entryByNumber: [UInt32] = []
    /// The most that `attributes` or `stack` may take. Reopened formatting elements repeat their attributes,
    /// and nested elements their text, so either can far exceed the page's size.
    private let bytesMax: Int

    init(_ markup: Markup) {
        self.markup = markup
        bytesMax = 64 << 20 + 16 * markup.bytesCount
        entries = Array(capacity: markup.nodeCount) { Self.list(markup, in: &$0) }
    }

    private static func list(_ markup: Markup, in entries: inout OutputSpan<Entry>) {
        entries.append(Entry(number: 0, parent: 0, previous: 0, end: 1, kind: Entry.root))
        var parent: UInt32 = 0
        var previous: UInt32 = 0
        var number = markup[0].first_child
        while true {
            while number == 0 {
                entries[Int(parent)].end = UInt32(truncatingIfNeeded: entries.count)
                if parent == 0 { return }
                number = markup[entries[Int(parent)].number].next
                previous = parent
                parent = entries[Int(parent)].parent
            }
            let node = markup[number]
            let at = UInt32(truncatingIfNeeded: entries.count)
            if !node.continues {
                let kind = node.is_text ? Entry.text : node.element
                entries.append(
                    Entry(number: number, parent: parent, previous: previous, end: at &+ 1, kind: kind))
                previous = at
            }
            number = node.next
            if node.first_child != 0, node.element != MOCRA_HTML_TEMPLATE.rawValue || node.space != 0 {
                parent = at
                previous = 0
                number = node.first_child
            }
        }
    }

    @inline(__always)
    func spend(_ steps: Int) throws(XPathError) {
        stepsLeft &-= steps
        if stepsLeft < 0 { throw .tooCostly }
    }

    /// Nil for a node inside a template.
    func entry(ofNumber number: UInt32) -> Int? {
        if number == 0 { return 0 }
        if entryByNumber.isEmpty {
            entryByNumber = Array(repeating: 0, count: markup.nodeCount)
            for at in entries.indices { entryByNumber[Int(entries[at].number)] = UInt32(at) }
        }
        let entry = entryByNumber[Int(number)]
        return entry == 0 ? nil : Int(entry)
    }

    // MARK: Attributes

    /// A range of `attributes`. Of two attributes with one name, the first counts.
    @inline(__always)
    func attributes(of entry: Int) throws(XPathError) -> Range<Int> {
        guard entries[entry].isElement, markup[entries[entry].number].attributes.count > 0 else {
            return 0..<0
        }
        if attributeRanges.isEmpty || attributeRanges[entry].end == 0 { try readAttributes(of: entry) }
        return Int(attributeRanges[entry].start)..<Int(attributeRanges[entry].end - 1)
    }

    private func readAttributes(of entry: Int) throws(XPathError) {
        if attributeRanges.isEmpty {
            attributeRanges = Array(repeating: SourceRange(), count: entries.count)
            attributes.reserveCapacity(64)
        }
        var rest = markup[entries[entry].number].attributes
        try spend(rest.count / 8)
        let start = attributes.count
        while let attribute = markup.takeAttribute(from: &rest) {
            if markup.isXML, Namespaces.prefix(declaredBy: attribute.name, in: markup) != nil { continue }
            let isRepeated =
                attributes.count - start < Self.fewAttributes
                && (start..<attributes.count).contains { areEqual(attributes[$0].name, attribute.name) }
            if !isRepeated { attributes.append(attribute) }
        }
        if attributes.count - start > Self.fewAttributes { try removeRepeatedAttributes(from: start) }
        guard attributes.count <= min(bytesMax / MemoryLayout<mocra_html_attribute>.stride, 1 << 30) else {
            attributes.removeSubrange(start...)
            throw .tooCostly
        }
        attributeRanges[entry] = SourceRange(start: UInt32(start), end: UInt32(attributes.count + 1))
    }

    private func removeRepeatedAttributes(from start: Int) throws(XPathError) {
        var names: Set<[UInt8]> = []
        let all = Array(attributes[start...])
        attributes.removeSubrange(start...)
        try spend(16 * all.count)
        attributes += all.filter { names.insert(Array(markup.string($0.name, nameForm).utf8)).inserted }
    }

    private func areEqual(_ one: SourceRange, _ other: SourceRange) -> Bool {
        one.count == other.count
            && (0..<UInt32(one.count)).allSatisfy {
                let (left, right) = (markup.byte(at: one.start + $0), markup.byte(at: other.start + $0))
                return markup.isXML ? left == right : left.lowercased == right.lowercased
            }
    }

    // MARK: Names and text

    /// Names are lower case in HTML, and as written in XML.
    var nameForm: mocra_html_form { markup.isXML ? MOCRA_HTML_FORM_RAW : MOCRA_HTML_FORM_NAME }

    /// The name of an element or attribute as it is written. Empty for an implied element and other nodes.
    func name(of node: Node) -> SourceRange {
        if let attribute = node.attribute { return attributes[attribute].name }
        let entry = entries[node.entry]
        return node.isEntry && entry.isElement ? markup[entry.number].content : SourceRange()
    }

    /// Pushes the string-value of an entry or attribute: XPath 1.0, section 5.
    func pushText(of node: Node) throws(XPathError) {
        let start = stack.count
        if let attribute = node.attribute {
            markup.append(attributes[attribute].value, MOCRA_HTML_FORM_ATTRIBUTE, to: &stack)
        } else {
            let end = Int(entries[node.entry].end)
            try spend(end - node.entry)
            for at in node.entry..<end where entries[at].kind == Entry.text {
                var text = markup[entries[at].number]
                while true {
                    markup.append(text.content, mocra_html_form(UInt32(text.form)), to: &stack)
                    guard text.next != 0, markup[text.next].continues else { break }
                    text = markup[text.next]
                    try spend(1)
                }
            }
        }
        try charge(pushedFrom: start)
    }

    func charge(pushedFrom start: Int) throws(XPathError) {
        if stack.count > bytesMax { throw .tooCostly }
        try spend(2 + (stack.count - start) / Self.bytesPerStep)
    }
}
