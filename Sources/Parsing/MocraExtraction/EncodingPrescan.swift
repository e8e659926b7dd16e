// Finds the encoding that a page declares in its first bytes, before it is decoded and parsed.
package import MocraFastPath

/// HTML's "prescan a byte stream to determine its encoding" (HTML Standard, section 13.2.3.2), with the XML
/// declaration that XHTML pages open with.
package struct EncodingPrescan: ~Escapable {
    /// The number of bytes to search. The standard requires a declaration in the first 1,024, but pages with
    /// a long first comment or style exceed that. Searching further costs little compared with parsing.
    package static let bytesMax = 4_096

    private let bytes: Span<UInt8>
    private var position = 0

    /// The encoding that the bytes declare, or nil when they declare none that is known.
    package static func encoding(of bytes: Span<UInt8>) -> CharacterEncoding? {
        var scan = EncodingPrescan(bytes.extracting(first: bytesMax))
        return scan.run()
    }

    @_lifetime(copy bytes)
    private init(_ bytes: Span<UInt8>) {
        self.bytes = bytes
    }

    private mutating func run() -> CharacterEncoding? {
        if let encoding = xmlDeclaration() { return encoding }
        while position < bytes.count {
            if byte(at: position) != lessThan {
                position += 1
            } else if bytes.hasPrefix(ignoringCase: "<!--", at: position) {
                // The two hyphens that open a comment may be the ones that close it.
                position += 2
                while position < bytes.count, !bytes.hasPrefix(ignoringCase: "-->", at: position) {
                    position += 1
                }
            } else if startsMeta(at: position) {
                position += 5
                if let encoding = metaEncoding() { return encoding }
            } else if startsTag(at: position) {
                skipTagName()
                while nextAttribute() != nil {}
            } else if startsBogusComment(at: position) {
                while position < bytes.count, byte(at: position) != greaterThan { position += 1 }
            } else {
                position += 1
            }
        }
        return nil
    }

    /// Reads `<?xml … encoding="…"`. A page on which these bytes match cannot be in UTF-16.
    private func xmlDeclaration() -> CharacterEncoding? {
        guard bytes.hasPrefix(ignoringCase: "<?xml", at: 0) else { return nil }
        var index = 5
        while index < bytes.count, byte(at: index) != greaterThan {
            guard bytes.hasPrefix(ignoringCase: "encoding", at: index) else {
                index += 1
                continue
            }
            index = bytes.skippingWhitespace(from: index + 8)
            guard byte(at: index) == equals else { return nil }
            index = bytes.skippingWhitespace(from: index + 1)
            guard let quote = byte(at: index), quote == doubleQuote || quote == singleQuote else {
                return nil
            }
            return Self.declared(Self.text(bytes, from: index + 1, until: quote))
        }
        return nil
    }

    /// The encoding of one `meta`, whose attributes begin at `position`.
    private mutating func metaEncoding() -> CharacterEncoding? {
        var hasPragma = false
        var needsPragma: Bool?
        var label: String?
        var seen = (httpEquiv: false, content: false, charset: false)
        while let attribute = nextAttribute() {
            let (name, value) = (bytes.extracting(attribute.name), bytes.extracting(attribute.value))
            if !seen.httpEquiv, name.equals(ignoringCase: "http-equiv") {
                seen.httpEquiv = true
                hasPragma = value.equals(ignoringCase: "content-type")
            } else if !seen.content, name.equals(ignoringCase: "content") {
                seen.content = true
                guard needsPragma == nil, let found = Self.charset(inContent: value) else { continue }
                (label, needsPragma) = (found, true)
            } else if !seen.charset, name.equals(ignoringCase: "charset") {
                seen.charset = true
                (label, needsPragma) = (Self.unquoted(value), false)
            }
        }
        // A tag that is cut off by the end of the input does not count.
        guard position < bytes.count else { return nil }
        guard let needsPragma, let label, hasPragma || !needsPragma else { return nil }
        return Self.declared(label)
    }

    /// "Algorithm for extracting a character encoding from a meta element".
    private static func charset(inContent value: Span<UInt8>) -> String? {
        var index = 0
        while index < value.count {
            guard value.hasPrefix(ignoringCase: "charset", at: index) else {
                index += 1
                continue
            }
            index = value.skippingWhitespace(from: index + 7)
            guard index < value.count, value[index] == UInt8(ascii: "=") else { continue }
            index = value.skippingWhitespace(from: index + 1)
            guard index < value.count else { return nil }
            if value[index] == UInt8(ascii: "\"") || value[index] == UInt8(ascii: "'") {
                return text(value, from: index + 1, until: value[index])
            }
            let start = index
            while index < value.count, !ASCII.isWhitespace(value[index]), value[index] != UInt8(ascii: ";") {
                index += 1
            }
            return unquoted(value.extracting(start..<index))
        }
        return nil
    }

    /// The text up to the closing quote; nil if there is none.
    private static func text(_ bytes: Span<UInt8>, from start: Int, until quote: UInt8) -> String? {
        var end = start
        while end < bytes.count, bytes[end] != quote { end += 1 }
        return end < bytes.count ? unquoted(bytes.extracting(start..<end)) : nil
    }

    private static func unquoted(_ bytes: Span<UInt8>) -> String {
        unsafe bytes.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
    }

    /// The encoding that a declared label names. UTF-16 becomes UTF-8, since the label was readable as ASCII.
    private static func declared(_ label: String?) -> CharacterEncoding? {
        guard let label, let encoding = CharacterEncoding(label: label) else { return nil }
        return encoding == .utf16LittleEndian || encoding == .utf16BigEndian ? .utf8 : encoding
    }

    /// "Get an attribute", section 13.2.3.2: where its name and value are; nil at the tag's end.
    private mutating func nextAttribute() -> (name: Range<Int>, value: Range<Int>)? {
        while let byte = byte(at: position), ASCII.isWhitespace(byte) || byte == slash { position += 1 }
        guard let first = byte(at: position), first != greaterThan else { return nil }
        let start = position
        while let byte = byte(at: position) {
            if byte == equals, position > start { break }
            if ASCII.isWhitespace(byte) || byte == slash || byte == greaterThan { break }
            position += 1
        }
        let name = start..<position
        let afterName = bytes.skippingWhitespace(from: position)
        guard byte(at: afterName) == equals else { return (name, position..<position) }
        position = bytes.skippingWhitespace(from: afterName + 1)
        return (name, attributeValue())
    }

    private mutating func attributeValue() -> Range<Int> {
        let start = position
        if let quote = byte(at: position), quote == doubleQuote || quote == singleQuote {
            position += 1
            while let byte = byte(at: position), byte != quote { position += 1 }
            position += 1
            return start + 1..<position - 1
        }
        while let byte = byte(at: position), !ASCII.isWhitespace(byte), byte != greaterThan { position += 1 }
        return start..<position
    }

    private func byte(at index: Int) -> UInt8? { index < bytes.count ? bytes[index] : nil }

    private func startsMeta(at index: Int) -> Bool {
        guard bytes.hasPrefix(ignoringCase: "<meta", at: index), let next = byte(at: index + 5) else {
            return false
        }
        return ASCII.isWhitespace(next) || next == slash
    }

    private mutating func skipTagName() {
        while let byte = byte(at: position), !ASCII.isWhitespace(byte), byte != greaterThan { position += 1 }
    }

    private func startsTag(at index: Int) -> Bool {
        guard let second = byte(at: index + 1) else { return false }
        if ASCII.isLetter(second) { return true }
        return second == slash && (byte(at: index + 2).map(ASCII.isLetter) ?? false)
    }

    private func startsBogusComment(at index: Int) -> Bool {
        guard let second = byte(at: index + 1) else { return false }
        return second == exclamation || second == slash || second == question
    }

    private var lessThan: UInt8 { UInt8(ascii: "<") }
    private var greaterThan: UInt8 { UInt8(ascii: ">") }
    private var slash: UInt8 { UInt8(ascii: "/") }
    private var equals: UInt8 { UInt8(ascii: "=") }
    private var exclamation: UInt8 { UInt8(ascii: "!") }
    private var question: UInt8 { UInt8(ascii: "?") }
    private var doubleQuote: UInt8 { UInt8(ascii: "\"") }
    private var singleQuote: UInt8 { UInt8(ascii: "'") }
}
