public import CMocraJSON

/// The values of a JSON text, in document order. It holds their places, and the caller keeps the text.
///
/// Ownership: `parse` reuses the memory of the previous text, so many lines cost one allocation.
@usableFromInline @safe package struct JSONIndex: ~Copyable {
    @usableFromInline package enum Kind: UInt8, Sendable {
        case null, `false`, `true`, number, string, array
        /// Its children alternate between names and values.
        case object
    }

    @usableFromInline package struct Node {
        @usableFromInline let node: mocra_json_node

        @inlinable init(_ node: mocra_json_node) { self.node = node }

        @inlinable package var kind: Kind { Kind(rawValue: node.kind) ?? .null }
        /// Its place in the text, without a string's quotes.
        @inlinable package var content: Range<Int> { Int(node.start)..<Int(node.end) }
        /// Its place in the text, with a string's quotes.
        @inlinable package var source: Range<Int> {
            kind == .string ? Int(node.start) - 1..<Int(node.end) + 1 : content
        }
        /// The number of the first node that follows its children.
        @inlinable package var next: Int { Int(node.next) }
        /// The elements of an array, or the members of an object.
        @inlinable package var count: Int { Int(node.count) }
        @inlinable package var hasEscapes: Bool { node.has_escapes }
    }

    package struct SyntaxError: Error {
        package enum Problem: UInt32, Sendable {
            case unexpected, truncated, badString, tooDeep, trailing
        }

        package let problem: Problem
        package let offset: Int
    }

    @usableFromInline var tree = unsafe mocra_json_tree()

    package init() {}

    deinit {
        var tree = unsafe tree
        unsafe mocra_json_tree_free(&tree)
    }

    /// Indexes a text, whose UTF-8 it does not check. Node 0 is then its root.
    package mutating func parse(_ text: Span<UInt8>, depthMax: Int = .max) throws(SyntaxError) {
        var fault = unsafe mocra_json_fault()
        let depth = UInt32(clamping: depthMax)
        let result = unsafe text.withUnsafeBufferPointer {
            unsafe mocra_json_tree_parse(&tree, $0.baseAddress, $0.count, depth, &fault)
        }
        guard result != 0 else { return }
        unsafe tree.count = 0
        precondition(unsafe fault.reason != nil, "out of memory")
        throw unsafe SyntaxError(
            problem: .init(rawValue: fault.problem.rawValue) ?? .unexpected, offset: fault.offset)
    }

    /// Like `parse`. Returns whether the text is a valid object.
    package mutating func parseObject(_ text: Span<UInt8>, depthMax: Int = .max) -> Bool {
        (try? parse(text, depthMax: depthMax)) != nil && self[0].kind == .object
    }

    @inlinable package var count: Int { unsafe Int(tree.count) }

    @inlinable package subscript(number: Int) -> Node {
        precondition(0..<count ~= number, "a node of another text")
        return unsafe Node(tree.nodes[number])
    }

    /// Calls `body` with the name of each member of an object, and the number of its value.
    @inlinable package func forEachMember<Failure>(
        of object: Int = 0, _ body: (_ name: Node, _ value: Int) throws(Failure) -> Void
    ) throws(Failure) {
        var name = object + 1
        for _ in 0..<self[object].count {
            try body(self[name], name + 1)
            name = self[name + 1].next
        }
    }
}

extension Span<UInt8> {
    /// Calls `body` with the meaning of a string node in this text.
    @inlinable @inline(__always)
    package func withMeaning<Value>(of node: JSONIndex.Node, _ body: (Span<UInt8>) -> Value) -> Value {
        guard node.hasEscapes else { return body(extracting(node.content)) }
        let meaning = JSONString.unescaped(extracting(node.content))
        return body(meaning.span)
    }
}
