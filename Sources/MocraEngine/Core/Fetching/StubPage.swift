import Glibc

/// An HTML page with almost no visible text, such as the shell of a JavaScript application.
///
/// This is a heuristic scan. It stops as soon as the page turns out to have content.
package struct StubPage: Sendable, Equatable {
    /// The most visible bytes, without white space, of a short notice and of a blank page that says
    /// "Loading".
    package static let noticeBytesMax = 200
    private static let blankBytesMax = 16

    package private(set) var hasScript = false
    package private(set) var hasRefresh = false
    package private(set) var mentionsJavaScript = false
    package private(set) var mentionsCookies = false
    private var hasContentElement = false
    private var textBytes = 0

    package var isBlank: Bool { textBytes <= Self.blankBytesMax && !hasContentElement }

    /// Nil for a page with content. Complexity: O(n).
    package init?(_ body: Span<UInt8>, textBytesMax: Int = noticeBytesMax) {
        // Most pages have content, so their words are not read.
        guard scan(body, textBytesMax: textBytesMax, readsWords: false) else { return nil }
        _ = scan(body, textBytesMax: textBytesMax, readsWords: true)
    }

    /// Returns false as soon as the page has too much text.
    private mutating func scan(_ body: Span<UInt8>, textBytesMax: Int, readsWords: Bool) -> Bool {
        var (index, count): (Int, Int) = (0, 0)
        while index < body.count {
            if body[index] == UInt8(ascii: "<") {
                index = element(body, at: index + 1, readsWords: readsWords)
                continue
            }
            let start = index
            while index < body.count, body[index] != UInt8(ascii: "<") {
                if !ASCII.isWhitespace(body[index]) { count += 1 }
                guard count <= textBytesMax else { return false }
                index += 1
            }
            if readsWords { read(body.extracting(start..<index)) }
        }
        textBytes = count
        return true
    }

    private mutating func read(_ text: Span<UInt8>) {
        if text.contains(ignoringCase: "javascript") { mentionsJavaScript = true }
        if text.contains(ignoringCase: "cookie") { mentionsCookies = true }
    }

    /// Returns the position after the tag, or at the end tag if the element's content is not visible.
    @inline(__always)
    private mutating func element(_ body: Span<UInt8>, at name: Int, readsWords: Bool) -> Int {
        let end = body.position(of: ">", from: name)
        guard name < end else { return end + 1 }
        let tag = body.extracting(name..<end)
        switch Unicode.Scalar(ASCII.lowercased(tag[0])) {
        case "!" where tag.hasPrefix(ignoringCase: "!--"): return Self.find("-->", in: body, from: name) + 3
        case "s" where tag.hasPrefix(ignoringCase: "script"):
            if readsWords, !tag.contains(ignoringCase: "json") { hasScript = true }
            return Self.find("</script", in: body, from: end)
        case "s" where tag.hasPrefix(ignoringCase: "style"): return Self.find("</style", in: body, from: end)
        case "t" where tag.hasPrefix(ignoringCase: "title"): return Self.find("</title", in: body, from: end)
        case "n" where tag.hasPrefix(ignoringCase: "noscript"):
            let close = Self.find("</noscript", in: body, from: end)
            if readsWords { read(body.extracting(end..<close)) }
            return close
        case "m" where tag.hasPrefix(ignoringCase: "meta"):
            if readsWords, tag.contains(ignoringCase: "refresh") { hasRefresh = true }
        case "i" where tag.hasPrefix(ignoringCase: "img"), "v" where tag.hasPrefix(ignoringCase: "video"),
            "h" where tag.hasPrefix(ignoringCase: "h1"):
            hasContentElement = true
        default: break
        }
        return end + 1
    }

    /// The position of `text`, which must not begin with a letter, or the end of the body.
    private static func find(_ text: StaticString, in body: Span<UInt8>, from start: Int) -> Int {
        let first = Unicode.Scalar(unsafe text.utf8Start.pointee)
        var index = body.position(of: first, from: start)
        while index < body.count, !body.hasPrefix(ignoringCase: text, at: index) {
            index = body.position(of: first, from: index + 1)
        }
        return index
    }
}

extension Span<UInt8> {
    /// The position of an ASCII character, or the end.
    @inline(__always)
    package func position(of character: Unicode.Scalar, from start: Int) -> Int {
        guard start < count else { return count }
        return unsafe withUnsafeBytes { bytes in
            guard let base = bytes.baseAddress,
                let found = unsafe memchr(base + start, Int32(character.value), bytes.count - start)
            else { return bytes.count }
            return unsafe UnsafeRawPointer(found) - base
        }
    }
}
