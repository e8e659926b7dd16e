package import CMocraHTML

typealias SourceRange = mocra_html_range

extension SourceRange {
    var count: Int { Int(end &- start) }
}

/// Safe access to the parser's tree and the bytes that it refers to. Both must outlive this value.
@safe package struct Markup {
    private let nodes: UnsafeBufferPointer<mocra_html_node>
    private let data: UnsafeBufferPointer<UInt8>
    let isXML: Bool
    let isCut: Bool

    /// - Parameter bytesCount: The length of the tree's `data`.
    @unsafe
    package init(_ tree: UnsafePointer<mocra_html_tree>, bytesCount: Int, isXML: Bool) {
        unsafe nodes = UnsafeBufferPointer(start: tree.pointee.nodes, count: Int(tree.pointee.count))
        unsafe data = UnsafeBufferPointer(start: tree.pointee.data, count: bytesCount)
        isCut = unsafe tree.pointee.is_cut
        self.isXML = isXML
    }

    var nodeCount: Int { unsafe nodes.count }
    var bytesCount: Int { unsafe data.count }

    subscript(number: UInt32) -> mocra_html_node { unsafe nodes.span[Int(number)] }

    func byte(at offset: UInt32) -> UInt8 { unsafe data.span[Int(offset)] }

    func withBytes<Result>(_ range: SourceRange, _ body: (Span<UInt8>) -> Result) -> Result {
        unsafe body(data.span.extracting(Int(range.start)..<Int(range.end)))
    }

    /// Whether a name starts with these bytes, after its ASCII letters are lowercased if `folds`.
    @inline(__always)
    func name(_ range: SourceRange, startsWith wanted: Span<UInt8>, folds: Bool) -> Bool {
        guard range.count >= wanted.count else { return false }
        for index in wanted.indices {
            let byte = byte(at: range.start &+ UInt32(truncatingIfNeeded: index))
            if (folds ? byte.lowercased : byte) != wanted[index] { return false }
        }
        return true
    }

    @inline(__always)
    func name(_ range: SourceRange, equals wanted: Span<UInt8>, folds: Bool) -> Bool {
        range.count == wanted.count && name(range, startsWith: wanted, folds: folds)
    }

    /// Reads the next attribute of a tag, and removes it from `rest`.
    func takeAttribute(from rest: inout SourceRange) -> mocra_html_attribute? {
        var attribute = mocra_html_attribute()
        let end = rest.end
        return unsafe mocra_html_attribute_next(data.baseAddress, &rest.start, end, &attribute)
            ? attribute : nil
    }

    /// Appends the decoded bytes of a range.
    func append(_ range: SourceRange, _ form: mocra_html_form, to stack: inout TextStack) {
        guard range.count > 0, let start = unsafe data.baseAddress?.advanced(by: Int(range.start)) else {
            return
        }
        unsafe stack.append(atMost: range.count * Int(MOCRA_HTML_TEXT_GROWTH_MAX)) {
            unsafe mocra_html_text_decode(start, range.count, form, $0)
        }
    }

    func string(_ range: SourceRange, _ form: mocra_html_form) -> String {
        var stack = TextStack()
        append(range, form, to: &stack)
        return stack.string(from: 0)
    }

    /// The code of the HTML element with this name, in any case; 0 if the parser has none for it.
    static func element(named name: Span<UInt8>) -> UInt8 {
        unsafe name.withUnsafeBufferPointer {
            UInt8(unsafe mocra_html_element_named($0.baseAddress, $0.count).rawValue)
        }
    }

    static func name(ofElement code: UInt8) -> String {
        unsafe String(cString: mocra_html_element_name(mocra_html_element(UInt32(code))))
    }
}
