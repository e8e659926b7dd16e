internal import CMocraHTML

/// A CSS selector, by Selectors Level 4: types, classes, ids, attributes with all operators, the four
/// combinators, `:first-child`, `:last-child`, `:only-child`, `:nth-child()`, `:nth-last-child()`, the same
/// `-of-type`, `:empty`, `:root`, `:not()`, `:is()`, `:where()`, `:has()`, `:scope`, `:lang()`, `:dir()`,
/// and the link and form states such as `:any-link` and `:checked`; at its end `::text` or `::attr(NAME)`.
public struct HTMLSelector: Sendable, CustomStringConvertible {
    /// As it was written.
    public let description: String
    private(set) var compiled: CompiledSelector
    /// Whether `includingEmptyCells` widened it to match table cells. The search then drops non-empty cells.
    private(set) var selectsCells = false

    /// Errors: `ExtractionError.selector`, with the position.
    public init(_ text: String) throws(ExtractionError) {
        description = text
        compiled = try CompiledSelector(text)
    }

    /// A copy for list fields, in which `td::text` also selects each empty cell, which may have no text node.
    var includingEmptyCells: HTMLSelector {
        let text = description[...].trimmed
        let elements = text.dropLast("::text".count)
        guard text.hasSuffix("::text"), !elements.trimmed.isEmpty, !elements.contains(","),
            let wider = try? CompiledSelector(
                "\(text), \(elements):is(td, th), \(elements.trimmed):is(td, th)")
        else { return self }
        var selector = self
        (selector.compiled, selector.selectsCells) = (wider, true)
        return selector
    }

    private static let cache = ExpressionCache<HTMLSelector>()

    static func known(_ text: String) throws(ExtractionError) -> HTMLSelector {
        try cache.expression(text) { text throws(ExtractionError) in try HTMLSelector(text) }
    }
}

extension HTMLSelector {
    /// Compiles a selector that is hard-coded in mocra. Traps if it is invalid.
    package init(literal: String) {
        do { try self.init(literal) } catch { preconditionFailure("\(error)") }
    }
}

/// Guard of `@unchecked Sendable`: never changed once it is made.
@safe final class CompiledSelector: @unchecked Sendable {
    let pointer: OpaquePointer
    let text: String

    init(_ text: String) throws(ExtractionError) {
        self.text = text
        var fault = unsafe mocra_html_selector_fault()
        var selector: OpaquePointer?
        var text = text
        let result = text.withUTF8 { bytes in
            unsafe bytes.withMemoryRebound(to: CChar.self) {
                unsafe mocra_html_selector_compile($0.baseAddress, $0.count, &selector, &fault)
            }
        }
        guard result == 0, let selector = unsafe selector else {
            let reason = unsafe fault.reason.map { unsafe String(cString: $0) } ?? "out of memory"
            // Errors report offsets in characters, not bytes.
            let offset = unsafe String(decoding: text.utf8.prefix(fault.offset), as: UTF8.self).count
            throw .selector(text, offset: offset, reason: reason)
        }
        unsafe pointer = selector
    }

    deinit { unsafe mocra_html_selector_free(pointer) }
}
