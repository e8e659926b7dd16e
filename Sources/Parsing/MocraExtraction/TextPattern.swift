// A regular expression, compiled once by PCRE2.
internal import CPCRE2

/// A regular expression in PCRE2's grammar, which is Perl's: `price: (?<amount>[0-9.]+)`.
///
/// Character classes are Unicode-aware. `(?i)` ignores case, `(?s)` lets a dot match line breaks, `(?m)`
/// anchors `^` and `$` at each line, and `(?x)` allows spaces and comments.
///
/// Complexity: bounded. A search that takes millions of steps at one position, or more than two seconds,
/// fails with `ExtractionError.tooCostly`.
public struct TextPattern: Sendable, CustomStringConvertible {
    /// As it was written.
    public let description: String
    let compiled: CompiledPattern

    /// Errors: `ExtractionError.selector`, with the position.
    public init(_ text: String) throws(ExtractionError) {
        description = text
        compiled = try CompiledPattern(text)
    }

    /// The names of its groups.
    public var groupNames: Set<String> { Set(compiled.names.keys) }

    /// False if it is anchored at a start that no http or https URL has.
    package var mayMatchURL: Bool {
        ["http://", "https://"].contains(where: compiled.mayMatch(textThatStartsWith:))
    }

    private static let cache = ExpressionCache<TextPattern>()

    static func known(_ text: String) throws(ExtractionError) -> TextPattern {
        try cache.expression(text) { text throws(ExtractionError) in try TextPattern(text) }
    }
}

/// Guard of `@unchecked Sendable`: never changed once it is made.
@safe final class CompiledPattern: @unchecked Sendable {
    let pointer: OpaquePointer
    /// The number of capture groups, plus one for the whole match.
    let groupCount: Int
    let names: [String: Int]

    private static let bytesMax = 1 << 14

    init(_ text: String) throws(ExtractionError) {
        guard text.utf8.count <= Self.bytesMax else {
            throw .selector(text, offset: Self.bytesMax, reason: "the pattern is too long")
        }
        let options =
            PCRE2_UTF | PCRE2_UCP | PCRE2_NO_UTF_CHECK | PCRE2_NEVER_BACKSLASH_C | PCRE2_USE_OFFSET_LIMIT
        var error: Int32 = 0
        var offset = 0
        let bytes = Array(text.utf8)
        guard let code = unsafe pcre2_compile_8(bytes, bytes.count, options, &error, &offset, nil) else {
            // Errors report offsets in characters, not bytes.
            let place = String(decoding: bytes.prefix(offset), as: UTF8.self).count
            throw .selector(text, offset: place, reason: Self.reason(error))
        }
        // JIT compilation fails where executable memory is forbidden. Matching is then only slower.
        unsafe pcre2_jit_compile_8(code, PCRE2_JIT_COMPLETE)
        unsafe pointer = code
        var groups: UInt32 = 0
        unsafe pcre2_pattern_info_8(code, UInt32(PCRE2_INFO_CAPTURECOUNT), &groups)
        groupCount = Int(groups) + 1
        unsafe names = Self.names(code)
    }

    deinit { unsafe pcre2_code_free_8(pointer) }

    /// True unless the pattern is anchored, and fails on `start` without looking beyond it.
    func mayMatch(textThatStartsWith start: String) -> Bool {
        var options: UInt32 = 0
        unsafe pcre2_pattern_info_8(pointer, UInt32(PCRE2_INFO_ALLOPTIONS), &options)
        guard options & PCRE2_ANCHORED != 0, let data = unsafe pcre2_match_data_create_8(1, nil) else {
            return true
        }
        defer { unsafe pcre2_match_data_free_8(data) }
        let bytes = Array(start.utf8)
        let result = unsafe pcre2_match_8(pointer, bytes, bytes.count, 0, PCRE2_PARTIAL_HARD, data, nil)
        return result != PCRE2_ERROR_NOMATCH
    }

    private static func reason(_ error: Int32) -> String {
        var text = [UInt8](repeating: 0, count: 256)
        let length = unsafe pcre2_get_error_message_8(error, &text, text.count)
        return length > 0 ? String(decoding: text.prefix(Int(length)), as: UTF8.self) : "error \(error)"
    }

    /// Each entry of the table has a number in two bytes and a name that ends with NUL.
    private static func names(_ code: OpaquePointer) -> [String: Int] {
        var count: UInt32 = 0
        var size: UInt32 = 0
        var table: UnsafePointer<UInt8>?
        unsafe pcre2_pattern_info_8(code, UInt32(PCRE2_INFO_NAMECOUNT), &count)
        unsafe pcre2_pattern_info_8(code, UInt32(PCRE2_INFO_NAMEENTRYSIZE), &size)
        unsafe pcre2_pattern_info_8(code, UInt32(PCRE2_INFO_NAMETABLE), &table)
        guard count > 0, let table = unsafe table else { return [:] }
        var names: [String: Int] = [:]
        for index in 0..<Int(count) {
            let entry = unsafe table + index * Int(size)
            names[unsafe String(cString: entry + 2)] = unsafe Int(entry[0]) << 8 | Int(entry[1])
        }
        return names
    }
}
