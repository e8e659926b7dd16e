internal import CMocraContent
package import CMocraHTML

/// The index of a node. 0 is the document, which is never a child or a sibling: in those links it means none.
package typealias Node = UInt32
/// A part of a page's source.
typealias SourceRange = mocra_html_range
typealias AttributeName = mocra_html_name

/// A parsed page, to select from, to write and to read metadata from. Every access to it checks its bounds.
@safe package struct PageTree: ~Escapable {
    private let nodes: Span<mocra_html_node>
    private let data: UnsafePointer<UInt8>?
    let base: UnsafePointer<mocra_html_tree>
    /// Holds decoded texts. A writer decodes each only a few times, so this is linear in the page.
    private let arena: UnsafeMutablePointer<Arena>

    /// The tree and its source must not change during the call.
    package static func with<Result>(_ tree: UnsafePointer<mocra_html_tree>, _ body: (PageTree) -> Result)
        -> Result
    {
        var arena = Arena()
        return unsafe withUnsafeMutablePointer(to: &arena) { unsafe body(PageTree(tree, arena: $0)) }
    }

    @_lifetime(borrow tree)
    private init(_ tree: UnsafePointer<mocra_html_tree>, arena: UnsafeMutablePointer<Arena>) {
        let all = unsafe UnsafeBufferPointer(start: tree.pointee.nodes, count: Int(tree.pointee.count))
        nodes = unsafe _overrideLifetime(Span(_unsafeElements: all), copying: ())
        unsafe data = tree.pointee.data
        unsafe base = tree
        unsafe self.arena = arena
    }

    package var count: Int { nodes.count }
    /// Whether the parser reached a limit.
    var isCut: Bool { unsafe base.pointee.is_cut }

    @inline(__always)
    subscript(node: Node) -> NodeLinks { NodeLinks(nodes[Int(node)]) }

    /// The next node in document order within `root`; 0 at the end.
    @inline(__always)
    func next(after node: Node, within root: Node = 0) -> Node {
        self[node].firstChild != 0 ? self[node].firstChild : next(skipping: node, within: root)
    }

    /// The first node after this one's subtree within `root`; 0 at the end.
    @inline(__always)
    func next(skipping node: Node, within root: Node = 0) -> Node {
        var node = node
        while node != root, self[node].next == 0 { node = self[node].parent }
        return node == root ? 0 : self[node].next
    }

    /// The nodes of the few elements that are searched for in the whole page, in ascending order. See
    /// `mocra_html_tags.listed`.
    @_lifetime(copy self)
    func listed() -> Span<Node> {
        let all = unsafe UnsafeBufferPointer(
            start: tags.pointee.listed, count: Int(tags.pointee.listed_count))
        return unsafe _overrideLifetime(Span(_unsafeElements: all), copying: self)
    }

    /// False if a search for a `base` element would be complete and find none.
    package var mayHaveBase: Bool {
        let nodes = listed()
        return isCut || nodes.indices.contains { self[nodes[$0]].tag == .base }
    }

    @_lifetime(copy self)
    func children(of node: Node) -> Siblings { Siblings(nodes: nodes, pending: self[node].firstChild) }

    /// A text as written, or an element's name.
    @inline(__always) @_lifetime(copy self)
    func source(_ node: Node) -> Bytes { source(nodes[Int(node)].content) }

    /// All attributes of an element as written.
    @_lifetime(copy self)
    func markup(_ node: Node) -> Bytes { source(nodes[Int(node)].attributes) }

    /// Whether a node is a text of white space alone.
    func isBlank(_ node: Node) -> Bool {
        self[node].isSpace || (self[node].isText && source(node).isAllSpace)
    }

    /// A text with its character references decoded.
    @_lifetime(copy self)
    func text(_ node: Node) -> Bytes { decoded(source(node), as: self[node].form) }

    /// The same for an element's first child. Empty if that is no text.
    @_lifetime(copy self)
    func firstText(in node: Node) -> Bytes {
        let child = self[node].firstChild
        return self[child].isText ? text(child) : Bytes()
    }

    @_lifetime(copy self, copy text)
    func decoded(_ text: Bytes, as form: mocra_html_form = MOCRA_HTML_FORM_ATTRIBUTE) -> Bytes {
        guard !text.isPlain(as: form) else { return text }
        let decoded = unsafe arena.pointee.allocate(capacity: text.decodedBytesMax) {
            unsafe text.decode(as: form, to: $0.assumingMemoryBound(to: UInt8.self))
        }
        return unsafe Bytes(unsafe: UnsafeBufferPointer(decoded.assumingMemoryBound(to: UInt8.self)))
    }

    /// Bytes that last as long as the tree.
    @_lifetime(copy self)
    func bytes(count: Int, at byte: (Int) -> UInt8) -> Bytes {
        let table = table(repeating: 0 as UInt8, count: count)
        for index in 0..<count { table[index] = byte(index) }
        return unsafe Bytes(unsafe: table.withAddress { unsafe UnsafeBufferPointer(start: $0, count: count) })
    }

    @_lifetime(copy self)
    func table<Element>(repeating element: Element, count: Int) -> Table<Element> {
        let arena = unsafe arena
        return unsafe _overrideLifetime(Table(repeating: element, count: count, in: arena), copying: self)
    }

    /// The parser's ranges lie within the source.
    @inline(__always) @_lifetime(copy self)
    func source(_ range: SourceRange) -> Bytes {
        guard range.end > range.start else { return Bytes() }
        let start = unsafe data.unsafelyUnwrapped + Int(range.start)
        return unsafe Bytes(unsafe: UnsafeBufferPointer(start: start, count: Int(range.end &- range.start)))
    }
}

extension Span<UInt8> {
    var decodedBytesMax: Int { count * Int(MOCRA_HTML_TEXT_GROWTH_MAX) }

    /// Whether the text is well-formed UTF-8 without NUL.
    var isCleanUTF8: Bool {
        unsafe withUnsafeBufferPointer { unsafe mocra_html_text_is_clean_utf8($0.baseAddress, $0.count) }
    }

    /// Whether the text can be used without decoding.
    func isPlain(as form: mocra_html_form) -> Bool {
        unsafe isEmpty
            || withUnsafeBufferPointer { unsafe mocra_html_text_is_plain($0.baseAddress, $0.count, form) }
    }

    /// Writes up to `decodedBytesMax` bytes, and returns their number.
    func decode(as form: mocra_html_form, to out: UnsafeMutablePointer<UInt8>) -> Int {
        unsafe withUnsafeBufferPointer { unsafe mocra_html_text_decode($0.baseAddress, $0.count, form, out) }
    }
}

// MARK: Attributes

extension PageTree {
    /// An attribute's value as written. Empty if it is missing.
    @_lifetime(copy self)
    func attribute(_ name: StaticString, of node: Node) -> Bytes { source(find(name, in: node) ?? .init()) }

    @_lifetime(copy self)
    func decodedAttribute(_ name: StaticString, of node: Node) -> Bytes { decoded(attribute(name, of: node)) }

    func hasAttribute(_ name: StaticString, of node: Node) -> Bool { find(name, in: node) != nil }

    /// The value of an attribute that is a number from 0 to 999,999,999.
    func number(_ name: StaticString, of node: Node) -> Int? {
        attribute(name, of: node).trimmed().leadingNumber
    }

    /// The same four for the attributes that the index holds.
    @inline(__always) @_lifetime(copy self)
    func attribute(_ name: AttributeName, of node: Node) -> Bytes { source(value(name, of: node)) }

    @_lifetime(copy self)
    func decodedAttribute(_ name: AttributeName, of node: Node) -> Bytes {
        decoded(attribute(name, of: node))
    }

    func hasAttribute(_ name: AttributeName, of node: Node) -> Bool { value(name, of: node).start != 0 }

    func number(_ name: AttributeName, of node: Node) -> Int? {
        attribute(name, of: node).trimmed().leadingNumber
    }

    /// Builds the index of the page's tags, unless it has one.
    @inline(__always) @_lifetime(copy self)
    func attributes(of node: Node) -> Attributes {
        let tag = unsafe tags.pointee.tags[tagNumber(of: node)]
        return unsafe Attributes(tree: self, all: tags.pointee.attributes, of: tag)
    }

    /// Identical start tags mostly have the same number, and others never have. It is 0 for no element.
    @inline(__always)
    func tagNumber(of node: Node) -> Int {
        precondition(node < count)
        return Int(unsafe mocra_html_tag_number(tags, node))
    }

    @inline(__always)
    private var tags: UnsafePointer<mocra_html_tags> {
        guard let tags = unsafe mocra_html_tree_built_tags(base) ?? mocra_html_tree_tags(base) else {
            preconditionFailure("no memory for the tags of a page")
        }
        return unsafe tags
    }

    @inline(__always)
    private func value(_ name: AttributeName, of node: Node) -> SourceRange {
        precondition(node < count)
        return unsafe mocra_html_tree_value(base, node, name)
    }

    private func find(_ name: StaticString, in node: Node) -> mocra_html_range? {
        guard self[node].hasAttributes else { return nil }
        var value = mocra_html_range()
        let letters = unsafe UnsafeRawPointer(name.utf8Start).assumingMemoryBound(to: CChar.self)
        return unsafe mocra_html_tree_attribute(base, node, letters, name.utf8CodeUnitCount, &value)
            ? value : nil
    }

    /// Reads an element's indexed attributes as written, with their duplicates.
    @safe struct Attributes: ~Escapable {
        private let tree: PageTree
        private let all: UnsafePointer<mocra_html_indexed_attribute>
        private var tag: mocra_html_tag
        private(set) var name = AttributeName.id
        private(set) var valueRange = SourceRange()

        @_lifetime(copy tree)
        fileprivate init(
            tree: PageTree, all: UnsafePointer<mocra_html_indexed_attribute>, of tag: mocra_html_tag
        ) {
            self.tree = tree
            unsafe self.all = all
            self.tag = tag
        }

        var value: Bytes { @_lifetime(copy self) get { tree.source(valueRange) } }

        /// A bit for the raw value of each name that the element has.
        var names: UInt64 { tag.names }

        @inline(__always)
        mutating func advance() -> Bool {
            guard tag.start < tag.end else { return false }
            name = unsafe all[Int(tag.start)].name
            valueRange = unsafe all[Int(tag.start)].value
            tag.start &+= 1
            return true
        }
    }
}

// MARK: What the selection of main content also knows

extension PageTree {
    /// Whether the element's children are not text for a reader, as with scripts and drawings.
    func isOpaque(_ node: Node) -> Bool { unsafe mocra_select_is_opaque(base, node) }

    /// False if a small element has no text for a reader, other than ASCII white space.
    func mayHaveText(_ element: Node) -> Bool {
        let nodesMax = 64
        var node = element
        for _ in 0..<nodesMax where node != 0 {
            if self[node].isText, !isBlank(node) { return true }
            // A text area is opaque, but may show a listing.
            let skips = self[node].tag != .textarea && isOpaque(node)
            node = skips ? next(skipping: node, within: element) : next(after: node, within: element)
        }
        return node != 0
    }

    /// The `STYLED_` flags of a `style` attribute.
    static func flags(ofStyle style: Bytes) -> Int {
        Int(
            unsafe style.withUnsafeBufferPointer { unsafe mocra_content_read_style($0.baseAddress, $0.count) }
        )
    }

    /// What a pass has derived from the latest start tags.
    struct TagCache<Value: BitwiseCopyable>: ~Escapable {
        private let entries: Table<(number: UInt32, value: Value)>
        private static var slots: Int { 512 }

        @_lifetime(copy tree)
        init(for tree: PageTree, repeating value: Value) {
            entries = tree.table(repeating: (UInt32.max, value), count: Self.slots)
        }

        /// By `tagNumber`.
        subscript(number: Int) -> Value? {
            @inline(__always) get {
                let entry = entries[number & (Self.slots - 1)]
                return entry.number == UInt32(truncatingIfNeeded: number) ? entry.value : nil
            }
        }

        func store(_ value: Value, at number: Int) {
            entries[number & (Self.slots - 1)] = (UInt32(truncatingIfNeeded: number), value)
        }
    }

    /// Pages repeat their class names, so a pass can reuse what it has read from earlier ones.
    struct MarkupCache<Value: BitwiseCopyable>: ~Escapable {
        private let keys: Table<SourceRange>
        private let values: Table<Value>

        @_lifetime(copy tree)
        init(for tree: PageTree, repeating value: Value) {
            keys = tree.table(repeating: SourceRange(), count: Int(MARKUP_CACHE_SLOTS))
            values = tree.table(repeating: value, count: Int(MARKUP_CACHE_SLOTS) + 1)
        }

        /// What `read` returns for an attribute's value, or has returned for an identical one.
        @inline(__always)
        func value(of attribute: Attributes, in tree: PageTree, read: (Bytes) -> Value) -> Value {
            let key = attribute.valueRange
            let slot = unsafe keys.withAddress {
                unsafe markup_cache_find(
                    UnsafeMutableRawPointer($0).assumingMemoryBound(to: markup_cache.self), tree.data, key)
            }
            if !slot.is_filled { values[Int(slot.index)] = read(tree.source(key)) }
            return values[Int(slot.index)]
        }
    }
}

/// A node's place in its tree.
struct NodeLinks {
    private let node: mocra_html_node

    fileprivate init(_ node: mocra_html_node) { self.node = node }

    var parent: Node { node.parent }
    var firstChild: Node { node.first_child }
    var lastChild: Node { node.last_child }
    var previous: Node { node.previous }
    var next: Node { node.next }
    var hasOneChild: Bool { firstChild != 0 && firstChild == lastChild }
    var tag: Tag { Tag(mocra_html_element(UInt32(node.element))) }
    var isText: Bool { node.is_text }
    /// A text is known to be white space alone.
    var isSpace: Bool { node.is_space }
    var isHTMLElement: Bool { !isText && node.space == MOCRA_HTML_SPACE_HTML.rawValue }
    var hasAttributes: Bool { node.attributes.start < node.attributes.end }
    /// How a text is decoded.
    var form: mocra_html_form { mocra_html_form(UInt32(node.form)) }

    /// Where the text or the start tag is in the source; nil for an implied element.
    var extent: (start: UInt32, end: UInt32)? {
        node.content.start == node.content.end
            ? nil : (node.content.start, max(node.content.end, node.attributes.end))
    }
}

/// The children of a node, in order.
struct Siblings: ~Escapable {
    private let nodes: Span<mocra_html_node>
    private var pending: Node

    @_lifetime(copy nodes)
    fileprivate init(nodes: Span<mocra_html_node>, pending: Node) {
        self.nodes = nodes
        self.pending = pending
    }

    @inline(__always)
    mutating func next() -> Node? {
        guard pending != 0 else { return nil }
        defer { pending = nodes[Int(pending)].next }
        return pending
    }

    @inline(__always)
    func first(where isWanted: (Node) -> Bool) -> Node? {
        var rest = self
        while let node = rest.next() {
            if isWanted(node) { return node }
        }
        return nil
    }

    @inline(__always)
    func contains(where isWanted: (Node) -> Bool) -> Bool { first(where: isWanted) != nil }
}

/// Visits a subtree in document order, without recursion.
protocol Visitor: ~Copyable, ~Escapable {
    /// Ends the walk early.
    var isStopped: Bool { get }
    /// Returns whether to visit the node's children, and then to call `leave`.
    mutating func enter(_ node: Node) -> Bool
    mutating func leave(_ node: Node)
}

extension Visitor where Self: ~Copyable & ~Escapable {
    mutating func walk(_ root: Node, in tree: PageTree) {
        var node = root
        while !isStopped {
            while enter(node) {
                guard tree[node].firstChild != 0 else {
                    leave(node)
                    break
                }
                node = tree[node].firstChild
            }
            while node != root, tree[node].next == 0 {
                node = tree[node].parent
                leave(node)
            }
            if node == root { return }
            node = tree[node].next
        }
    }
}
