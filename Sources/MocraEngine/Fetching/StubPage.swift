import Glibc

/// An HTML page with almost no visible text, such as the shell of a JavaScript application.
///
/// This is a heuristic scan. It stops as soon as the page turns out to have content.
struct StubPage: Sendable, Equatable {
    /// The most visible bytes, without white space, of a short notice and of a blank page that says
    /// "Loading".
    static let noticeBytesMax = 200
    private static let blankBytesMax = 16
    /// The length of the shortest word that it looks for.
    private static let wordBytesMin: Int = 6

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
            let (start, before) = (index, textBytes)
            while index < body.count, body[index] != UInt8(ascii: "<") {
                if !ASCII.isWhitespace(body[index]) { textBytes += 1 }
                guard textBytes <= textBytesMax else { return nil }
                index += 1
            }
            if textBytes - before >= Self.wordBytesMin { read(body.extracting(start..<index)) }
        }
    }

    private mutating func read(_ text: Span<UInt8>) {
        if text.contains(ignoringCase: "javascript") { mentionsJavaScript = true }
        if text.contains(ignoringCase: "cookie") { mentionsCookies = true }
    }

    /// Returns the position after the tag, or at the end tag if the element's content is not visible.
    private mutating func element(_ body: Span<UInt8>, at name: Int) -> Int {
        let end = body.position(of: ">", from: name)
        guard name < end else { return end + 1 }
        let tag = body.extracting(name..<end)
        switch Unicode.Scalar(ASCII.lowercased(tag[0])) {
        case "!" where tag.hasPrefix(ignoringCase: "!--"): return Self.find("-->", in: body, from: name) + 3
        case "s" where tag.hasPrefix(ignoringCase: "script"):
            if !tag.contains(ignoringCase: "json") { hasScript = true }
            return Self.find("</script", in: body, from: end)
        case "s" where tag.hasPrefix(ignoringCase: "style"): return Self.find("</style", in: body, from: end)
        case "t" where tag.hasPrefix(ignoringCase: "title"): return Self.find("</title", in: body, from: end)
        case "n" where tag.hasPrefix(ignoringCase: "noscript"):
            let close = Self.find("</noscript", in: body, from: end)
            read(body.extracting(end..<close))
            return close
        case "m" where tag.hasPrefix(ignoringCase: "meta"):
            if tag.contains(ignoringCase: "refresh") { hasRefresh = true }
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
    func position(of character: Unicode.Scalar, from start: Int) -> Int {
        guard start < count else { return count }
        return unsafe withUnsafeBytes { bytes in
            guard let base = bytes.baseAddress,
                let found = unsafe memchr(base + start, Int32(character.value), bytes.count - start)
            else { return bytes.count }
            return unsafe UnsafeRawPointer(found) - base
        }
    }
}
