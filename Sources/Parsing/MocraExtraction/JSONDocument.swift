internal import CMocraJSON
internal import Synchronization

/// A parsed JSON document.
///
/// ```swift
/// let document = try JSONDocument(text)
/// for book in document.json("$.books[?@.price < 10]") { print(book["title"]?.text ?? "–") }
/// ```
///
/// Ownership: owns a copy of the text, so the document and its nodes may outlive the input.
///
/// Complexity: parsing is linear in the bytes; a query then costs a pass over the values that it visits.
///
/// Source: RFC 8259. Of duplicate member names the last counts, as in browsers. Nesting is limited to 1,024
/// levels.
///
/// Guard of `@unchecked Sendable`: text and tree never change once they are made.
@safe public final class JSONDocument: @unchecked Sendable {
    private let text: UnsafeMutableBufferPointer<UInt8>
    private let pointer: UnsafeMutablePointer<mocra_json_tree>
    let tree: JSONTree
    let faults: ExtractionFaults
    /// The results of queries from the root that took many steps, which a module may repeat for every row.
    private let selections = Mutex<[String: [UInt32]]>([:])

    private static let selectionsMax = 64
    private static let cachedStepsMin = 256

    /// Errors: `ExtractionError.malformed`, with the position.
    public convenience init(_ text: String) throws(ExtractionError) {
        try self.init(Array(text.utf8).span, faults: ExtractionFaults())
    }

    /// Parses text that must be well-formed UTF-8.
    package init(_ utf8: Span<UInt8>, faults: ExtractionFaults) throws(ExtractionError) {
        let copy = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: max(1, utf8.count))
        unsafe utf8.withUnsafeBufferPointer { _ = unsafe copy.initialize(from: $0) }
        let pointer = UnsafeMutablePointer<mocra_json_tree>.allocate(capacity: 1)
        var fault = unsafe mocra_json_fault()
        let result = unsafe mocra_json_tree_init(pointer, copy.baseAddress, utf8.count, &fault)
        guard result == 0 else {
            defer {
                unsafe pointer.deallocate()
                unsafe copy.deallocate()
            }
            let reason = unsafe fault.reason.map { unsafe String(cString: $0) } ?? "out of memory"
            let before = unsafe copy[..<min(fault.offset, utf8.count)]
            let line = unsafe before.split(separator: 0x0A, omittingEmptySubsequences: false)
            throw .malformed(
                line: unsafe line.count,
                column: unsafe String(decoding: line.last ?? before[...], as: UTF8.self).count + 1,
                reason: reason)
        }
        unsafe text = copy
        unsafe self.pointer = unsafe pointer
        unsafe tree = JSONTree(pointer)
        self.faults = faults
    }

    deinit {
        unsafe mocra_json_tree_free(pointer)
        unsafe pointer.deallocate()
        unsafe text.deallocate()
    }

    /// The top-level value.
    public var root: JSONNode { JSONNode(document: self, number: 0) }

    /// The results of a JSONPath query, in order. An invalid query matches nothing, and fails the document's
    /// page.
    public func json(_ path: String) -> JSONSelection { root.json(path) }

    /// As above, with a compiled query.
    public func json(_ path: JSONPath) -> JSONSelection { root.json(path) }

    /// The first error of a query on this document, or nil.
    public var fault: ExtractionError? { faults.fault }

    func json(_ path: JSONPath, from root: UInt32) -> JSONSelection {
        var found = root == 0 ? selections.withLock { $0[path.description] } : nil
        if found == nil {
            var search = JSONPathSearch(tree, root: root)
            found = search.nodes(path.query, from: root)
            if search.isFailed { found = nil }
            if root == 0, search.stepsSpent >= Self.cachedStepsMin {
                selections.withLock { if $0.count < Self.selectionsMax { $0[path.description] = found } }
            }
        }
        guard let found else {
            return JSONSelection(path.description, .tooCostly(selector: path.description), faults)
        }
        return JSONSelection(
            path: path.description, nodes: found.map { JSONNode(document: self, number: $0) }, faults: faults)
    }
}

/// What a JSONPath query found, in its order.
public struct JSONSelection: Sequence, Sendable {
    /// The query, for messages.
    public let path: String
    package let nodes: [JSONNode]
    let fault: ExtractionError?
    let faults: ExtractionFaults

    init(path: String, nodes: [JSONNode], faults: ExtractionFaults) {
        self.path = path
        self.nodes = nodes
        self.faults = faults
        fault = nil
    }

    /// Creates an empty result for a failed query, and records the error in `faults`.
    package init(_ path: String, _ fault: ExtractionError, _ faults: ExtractionFaults) {
        self.path = path
        self.fault = fault
        self.faults = faults
        nodes = []
        faults.note(fault)
    }

    public var count: Int { nodes.count }
    /// Whether nothing matched. A crawl does not report a selector that is tested like this as unmatched.
    public var isEmpty: Bool {
        if nodes.isEmpty { faults.selectors.forget(path) }
        return nodes.isEmpty
    }
    public subscript(index: Int) -> JSONNode { nodes[index] }
    public func makeIterator() -> IndexingIterator<[JSONNode]> { nodes.makeIterator() }

    /// The text of the first value.
    ///
    /// Errors: `ExtractionError.missing` if nothing matched, so that a changed API does not go unnoticed.
    public func first() throws(ExtractionError) -> String {
        if let fault { throw fault }
        guard let first = nodes.first else { throw .missing(selector: path) }
        return first.text
    }

    /// The text of each value.
    public var texts: [String] { nodes.map(\.text) }

    /// Decodes each value as `type`.
    ///
    /// Errors: `ExtractionError.value` for the first value of another type.
    public func decode<Value: Decodable>(_ type: Value.Type) throws(ExtractionError) -> [Value] {
        if let fault { throw fault }
        var values: [Value] = []
        values.reserveCapacity(nodes.count)
        for node in nodes { values.append(try node.decode(type)) }
        return values
    }

    /// What a regular expression finds in the text of each value.
    public func regex(_ pattern: String) -> TextMatches {
        TextMatches(pattern, in: texts.map { Array($0.utf8) }, faults: faults)
    }
}
