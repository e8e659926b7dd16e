// A borrowed view of the nodes of a parsed JSON document.
internal import CMocraJSON

/// Ownership: valid as long as its `JSONDocument`.
@safe struct JSONTree {
    private let tree: UnsafePointer<mocra_json_tree>
    private let nodes: UnsafePointer<mocra_json_node>
    let count: UInt32

    init(_ tree: UnsafePointer<mocra_json_tree>) {
        guard let nodes = unsafe tree.pointee.nodes else { preconditionFailure("a tree without nodes") }
        unsafe (self.tree, self.nodes) = unsafe (tree, UnsafePointer(nodes))
        count = unsafe tree.pointee.count
    }

    subscript(number: UInt32) -> mocra_json_node {
        precondition(number < count, "a node of another document")
        return unsafe nodes[Int(number)]
    }

    func kind(of number: UInt32) -> mocra_json_kind { mocra_json_kind(UInt32(self[number].kind)) }

    /// The value of an object's member; nil where there is none.
    func member(_ name: Span<UInt8>, of object: UInt32) -> UInt32? {
        let found = unsafe name.withUnsafeBufferPointer {
            unsafe mocra_json_member(tree, object, $0.baseAddress, $0.count)
        }
        return found == 0 ? nil : found
    }

    /// Calls `body` with the values in an array or object.
    func forEachChild(of number: UInt32, _ body: (UInt32) -> Void) {
        let parent = self[number]
        let isObject = parent.kind == UInt8(MOCRA_JSON_OBJECT.rawValue)
        guard isObject || parent.kind == UInt8(MOCRA_JSON_ARRAY.rawValue) else { return }
        var at = number + 1
        while at < parent.next {
            if isObject { at += 1 }
            body(at)
            at = self[at].next
        }
    }

    /// Calls `body` with the bytes of a node as written; a string is without its quotes.
    func withWritten<Result>(_ number: UInt32, _ body: (Span<UInt8>) -> Result) -> Result {
        let node = self[number]
        let start = unsafe tree.pointee.data + Int(node.start)
        return body(unsafe UnsafeBufferPointer(start: start, count: Int(node.end - node.start)).span)
    }

    /// Calls `body` with a string's unescaped bytes, or with the source text of any other node.
    func withMeaning<Result>(_ number: UInt32, _ body: (Span<UInt8>) -> Result) -> Result {
        guard self[number].has_escapes else { return withWritten(number, body) }
        return body(decoded(number).span)
    }

    func decoded(_ number: UInt32) -> [UInt8] {
        withWritten(number) { written in
            unsafe [UInt8](unsafeUninitializedCapacity: written.count) { buffer, count in
                guard let out = buffer.baseAddress else { return }
                unsafe written.withUnsafeBufferPointer {
                    count = unsafe mocra_json_decode($0.baseAddress, $0.count, out)
                }
            }
        }
    }
}
