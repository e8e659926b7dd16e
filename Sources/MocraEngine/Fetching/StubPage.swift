import Glibc

/// An HTML page with almost no visible text, such as the shell of a JavaScript application.
///
/// This is a heuristic scan. It stops as soon as the page turns out to have content.
struct StubPage: Sendable, Equatable {
    /// The most visible bytes, without white space, of a short notice and of a blank page that says
    /// "Loading".
    static let noticeBytesMax = 200
    private static let blankBytesMax = 16

    private(set) var hasScript = false
    private(set) var hasRefresh = false
    private(set) var mentionsJavaScript = false
    private(set) var mentionsCookies = false
    private var hasContentElement = false
    private var textBytes = 0

    var isBlank: Bool { textBytes <= Self.blankBytesMax && !hasContentElement }

    /// Nil for a page with content. Complexity: O(n).
    init?(_ body: Span<UInt8>, textBytesMax: Int = noticeBytesMax) {
        var index = 0
        while index < body.count {
            if body[index] == UInt8(ascii: "<") {
                index = element(body, at: index + 1)
                continue
            }
            let start = index
            while index < body.count, body[index] != UInt8(ascii: "<") {
                if !ASCII.isWhitespace(body[index]) { textBytes += 1 }
                guard textBytes <= textBytesMax else { return nil }
                index += 1
            }
            read(body.extracting(start..<index))
        }
    }

    private mutating func read(_ text: Span<UInt8>) {
        if text.contains(ignoringCase: "javascript") { mentionsJavaScript = true }
        if text.contains(ignoringCase: "cookie") { mentionsCookies = true }
    }

    /// Returns the position after the tag, or at the end tag if the element's content is not visible.
    private mutating func element(_ body: Span<UInt8>, at name: Int) -> Int {
        if body.hasPrefix(ignoringCase: "!--", at: name) { return Self.find("-->", in: body, from: name) + 3 }
        let end = Self.find(">", in: body, from: name)
        let tag = body.extracting(name..<end)
        if tag.hasPrefix(ignoringCase: "script") {
            if !tag.contains(ignoringCase: "json") { hasScript = true }
            return Self.find("</script", in: body, from: end)
        }
        if tag.hasPrefix(ignoringCase: "style") { return Self.find("</style", in: body, from: end) }
        if tag.hasPrefix(ignoringCase: "title") { return Self.find("</title", in: body, from: end) }
        if tag.hasPrefix(ignoringCase: "noscript") {
            let close = Self.find("</noscript", in: body, from: end)
            read(body.extracting(end..<close))
            return close
        }
        if tag.hasPrefix(ignoringCase: "meta"), tag.contains(ignoringCase: "refresh") { hasRefresh = true }
        if tag.hasPrefix(ignoringCase: "img") || tag.hasPrefix(ignoringCase: "video")
            || tag.hasPrefix(ignoringCase: "h1")
        {
            hasContentElement = true
        }
        return end + 1
    }

    /// The position of `text`, which must not begin with a letter, or the end of the body.
    private static func find(_ text: StaticString, in body: Span<UInt8>, from start: Int) -> Int {
        let first = unsafe Int32(text.utf8Start.pointee)
        var index = start
        while index < body.count, !body.hasPrefix(ignoringCase: text, at: index) {
            let next = index + 1
            index = unsafe body.withUnsafeBytes { bytes in
                guard let base = bytes.baseAddress,
                    let found = unsafe memchr(base + next, first, bytes.count - next)
                else { return bytes.count }
                return unsafe UnsafeRawPointer(found) - base
            }
        }
        return index
    }
}
