// A lenient, streaming XML tokeniser for sitemaps and feeds. It reads UTF-8 and reports tags and text,
// without namespaces or a tree. `SitemapReader` interprets the elements.

/// A lenient XML tokenizer.
///
/// It expands only XML's five predefined entities and numeric references. Any other ampersand is literal, and
/// DTD entities are ignored, so entity expansion attacks have no effect.
///
/// Shape: a state and three bounded buffers; memory does not depend on the file.
struct SitemapScanner: Sendable {
    /// A token.
    enum Event: Sendable, Equatable {
        /// A start tag. The name is in lower case, split at its colon. `isEmpty` marks a self-closing tag.
        case opened(prefix: [UInt8], name: [UInt8], attributes: Attributes, isEmpty: Bool)
        case closed(prefix: [UInt8], name: [UInt8])
        /// A run of text; a long one comes in several.
        case text([UInt8])
    }

    /// The attributes that a reader may ask for, without their prefix.
    struct Attributes: Sendable, Equatable {
        var href: [UInt8]?
        var rel: [UInt8]?
        var isPermaLink: [UInt8]?
        var url: [UInt8]?
        var type: [UInt8]?
        var xmlURL: [UInt8]?
        var htmlURL: [UInt8]?
        var base: [UInt8]?
        var about: [UInt8]?
        var hreflang: [UInt8]?
    }

    private enum State: Sendable {
        case text, tagOpen, closing, openName, inTag, attributeName, afterName, beforeValue
        case quotedValue, bareValue, selfClosing, entity, bang, comment, cdata, instruction, declaration
        case commentInDeclaration
    }

    /// Longer names are truncated.
    private static let nameBytesMax = 128
    /// Buffered text is emitted when it reaches this size.
    private static let textBytesMax = 4_096
    /// The longest reference to recognize: `&#x0010FFFF`, with a few more leading zeros.
    private static let entityBytesMax = 12

    /// Bytes of an attribute's value that are kept.
    private let valueBytesMax: Int
    private var state = State.text
    private var text: [UInt8] = []
    private var name: [UInt8] = []
    private var attributeName: [UInt8] = []
    private var value: [UInt8] = []
    private var attributes = Attributes()
    private var quote: UInt8 = 0
    private var entity: [UInt8] = []
    /// The state to return to after an entity: text, or an attribute value.
    private var entityReturn = State.text
    /// How many bytes of the delimiter that ends a comment, CDATA section or instruction have matched.
    private var matched = 0
    private var bracketDepth = 0

    /// Whether the scanner is inside a tag or other markup, so that a file that ends here is truncated.
    var isInMarkup: Bool { state != .text && state != .entity }

    init(valueBytesMax: Int) {
        self.valueBytesMax = valueBytesMax
    }

    /// Takes the next bytes. Complexity: O(n).
    mutating func feed(_ bytes: Span<UInt8>, _ found: (Event) -> Void) {
        var index: Int = 0
        while index < bytes.count {
            if state == .text {
                // The byte that would fill the buffer is left to `append`.
                let limit: Int = min(bytes.count - 1, index + Self.textBytesMax - 1 - text.count)
                let end: Int = bytes.extracting(first: limit).position(
                    of: UInt8(ascii: "<"), or: UInt8(ascii: "&"), from: index)
                if end > index {
                    unsafe text.append(bytes: bytes.extracting(index..<end).bytes)
                    index = end
                }
            }
            feed(bytes[index], found)
            index += 1
        }
    }

    private mutating func feed(_ byte: UInt8, _ found: (Event) -> Void) {
        switch state {
        case .text: textByte(byte, found)
        case .entity: entityByte(byte, found)
        case .tagOpen: tagOpenByte(byte, found)
        case .closing, .openName: nameByte(byte, found)
        case .inTag, .attributeName, .afterName, .beforeValue, .selfClosing: tagByte(byte, found)
        case .quotedValue, .bareValue: valueByte(byte, found)
        case .bang, .comment, .cdata, .instruction, .declaration, .commentInDeclaration:
            skippedByte(byte, found)
        }
    }

    /// Ends the input. An unterminated entity becomes literal text.
    mutating func finish(_ found: (Event) -> Void) {
        if state == .entity { endEntity(found, with: nil) }
        flush(found)
    }

    // MARK: Text

    private mutating func textByte(_ byte: UInt8, _ found: (Event) -> Void) {
        switch byte {
        case UInt8(ascii: "<"):
            flush(found)
            state = .tagOpen
        case UInt8(ascii: "&"):
            entity.removeAll(keepingCapacity: true)
            entityReturn = .text
            state = .entity
        default: append(byte, found)
        }
    }

    private mutating func append(_ byte: UInt8, _ found: (Event) -> Void) {
        text.append(byte)
        if text.count >= Self.textBytesMax { flush(found) }
    }

    private mutating func flush(_ found: (Event) -> Void) {
        guard !text.isEmpty else { return }
        found(.text(text))
        text.removeAll(keepingCapacity: true)
    }

    // MARK: Entities

    private mutating func entityByte(_ byte: UInt8, _ found: (Event) -> Void) {
        if byte == UInt8(ascii: ";") { return endEntity(found, with: byte) }
        let isPart = ASCII.isLetter(byte) || ASCII.isDigit(byte) || byte == UInt8(ascii: "#")
        if isPart, entity.count < Self.entityBytesMax { return entity.append(byte) }
        endEntity(found, with: nil)
        feed(byte, found)
    }

    /// Emits the entity's character, or its literal text if it is unknown or `end`, the semicolon, is nil.
    private mutating func endEntity(_ found: (Event) -> Void, with end: UInt8?) {
        state = entityReturn
        let meant = end == nil ? nil : Self.character(entity)
        let bytes = meant ?? [UInt8(ascii: "&")] + entity + (end.map { [$0] } ?? [])
        for byte in bytes {
            if entityReturn == .text { append(byte, found) } else { appendValue(byte) }
        }
    }

    /// XML 1.0 §4.6 and §4.1.
    private static func character(_ entity: [UInt8]) -> [UInt8]? {
        switch String(decoding: entity, as: UTF8.self) {
        case "amp": return [UInt8(ascii: "&")]
        case "lt": return [UInt8(ascii: "<")]
        case "gt": return [UInt8(ascii: ">")]
        case "quot": return [UInt8(ascii: "\"")]
        case "apos": return [UInt8(ascii: "'")]
        default: break
        }
        guard entity.first == UInt8(ascii: "#"), entity.count > 1 else { return nil }
        let isHex = entity[1] | 0x20 == UInt8(ascii: "x")
        let digits = String(decoding: entity.dropFirst(isHex ? 2 : 1), as: UTF8.self)
        guard let number = UInt32(digits, radix: isHex ? 16 : 10), number > 0,
            let scalar = Unicode.Scalar(number)
        else { return nil }
        return Array(String(scalar).utf8)
    }

    // MARK: Tags

    private mutating func tagOpenByte(_ byte: UInt8, _ found: (Event) -> Void) {
        switch byte {
        case UInt8(ascii: "/"): begin(.closing)
        case UInt8(ascii: "!"):
            matched = 0
            name.removeAll(keepingCapacity: true)
            state = .bang
        case UInt8(ascii: "?"):
            matched = 0
            state = .instruction
        case _ where ASCII.isLetter(byte) || byte == UInt8(ascii: "_") || byte >= 0x80:
            begin(.openName)
            name.append(ASCII.lowercased(byte))
        default:
            // A lone "<" is text.
            append(UInt8(ascii: "<"), found)
            state = .text
            textByte(byte, found)
        }
    }

    private mutating func begin(_ next: State) {
        name.removeAll(keepingCapacity: true)
        if next == .openName { attributes = Attributes() }
        state = next
    }

    private mutating func nameByte(_ byte: UInt8, _ found: (Event) -> Void) {
        switch byte {
        case UInt8(ascii: ">"): endTag(isClosing: state == .closing, isEmpty: false, found)
        case UInt8(ascii: "/") where state == .openName: state = .selfClosing
        case _ where ASCII.isWhitespace(byte):
            if state == .openName { state = .inTag }
        default:
            if name.count < Self.nameBytesMax { name.append(ASCII.lowercased(byte)) }
        }
    }

    private mutating func tagByte(_ byte: UInt8, _ found: (Event) -> Void) {
        if byte == UInt8(ascii: ">") {
            return endTag(isClosing: false, isEmpty: state == .selfClosing, found)
        }
        if ASCII.isWhitespace(byte) {
            if state == .attributeName { state = .afterName }
            return
        }
        switch byte {
        case UInt8(ascii: "/") where state != .beforeValue: state = .selfClosing
        case UInt8(ascii: "="): state = .beforeValue
        case UInt8(ascii: "\""), UInt8(ascii: "'"):
            guard state == .beforeValue else { return }
            quote = byte
            value.removeAll(keepingCapacity: true)
            state = .quotedValue
        default:
            if state == .beforeValue {
                value.removeAll(keepingCapacity: true)
                state = .bareValue
                return valueByte(byte, found)
            }
            if state != .attributeName { attributeName.removeAll(keepingCapacity: true) }
            state = .attributeName
            if attributeName.count < Self.nameBytesMax { attributeName.append(ASCII.lowercased(byte)) }
        }
    }

    private mutating func valueByte(_ byte: UInt8, _ found: (Event) -> Void) {
        if state == .quotedValue ? byte == quote : ASCII.isWhitespace(byte) {
            keepAttribute()
            state = .inTag
        } else if state == .bareValue, byte == UInt8(ascii: ">") {
            keepAttribute()
            endTag(isClosing: false, isEmpty: false, found)
        } else if byte == UInt8(ascii: "&") {
            entity.removeAll(keepingCapacity: true)
            entityReturn = state
            state = .entity
        } else {
            appendValue(byte)
        }
    }

    private mutating func appendValue(_ byte: UInt8) {
        if value.count < valueBytesMax { value.append(byte) }
    }

    private mutating func keepAttribute() {
        switch String(decoding: Self.split(attributeName).name, as: UTF8.self) {
        case "href": attributes.href = value
        case "rel": attributes.rel = value
        case "ispermalink": attributes.isPermaLink = value
        case "url": attributes.url = value
        case "type": attributes.type = value
        case "xmlurl": attributes.xmlURL = value
        case "htmlurl": attributes.htmlURL = value
        case "base" where attributeName.starts(with: "xml:".utf8): attributes.base = value
        case "about": attributes.about = value
        case "hreflang": attributes.hreflang = value
        default: break
        }
    }

    private mutating func endTag(isClosing: Bool, isEmpty: Bool, _ found: (Event) -> Void) {
        let (prefix, local) = Self.split(name)
        state = .text
        guard !local.isEmpty else { return }
        if isClosing {
            found(.closed(prefix: prefix, name: local))
        } else {
            found(.opened(prefix: prefix, name: local, attributes: attributes, isEmpty: isEmpty))
        }
    }

    private static func split(_ name: [UInt8]) -> (prefix: [UInt8], name: [UInt8]) {
        guard let colon = name.lastIndex(of: UInt8(ascii: ":")) else { return ([], name) }
        return (Array(name[..<colon]), Array(name[(colon + 1)...]))
    }

    // MARK: Comments, declarations and CDATA

    private mutating func skippedByte(_ byte: UInt8, _ found: (Event) -> Void) {
        switch state {
        case .bang: bangByte(byte)
        case .comment: if met(byte, "-->") { state = .text }
        case .commentInDeclaration: if met(byte, "-->") { state = .declaration }
        case .instruction: if met(byte, "?>") { state = .text }
        case .cdata: cdataByte(byte, found)
        default: declarationByte(byte)
        }
    }

    /// After `<!`: detects a comment, CDATA, or a declaration such as DOCTYPE.
    private mutating func bangByte(_ byte: UInt8) {
        name.append(byte)
        let comment = Array("--".utf8)
        let cdata = Array("[cdata[".utf8)
        let lowered = name.map { ASCII.lowercased($0) }
        matched = 0
        if lowered == comment {
            state = .comment
        } else if lowered == cdata {
            state = .cdata
        } else if !comment.starts(with: lowered), !cdata.starts(with: lowered) {
            bracketDepth = 0
            quote = 0
            state = .declaration
            for byte in name where state == .declaration { declarationByte(byte) }
        }
    }

    /// Skips a declaration and its internal subset. Brackets and `>` inside quotes or comments do not count.
    private mutating func declarationByte(_ byte: UInt8) {
        if quote != 0 {
            if byte == quote { quote = 0 }
            return
        }
        let opening: [4 of UInt8] = [0x3C, 0x21, 0x2D, 0x2D]
        matched = byte == opening[matched] ? matched + 1 : byte == opening[0] ? 1 : 0
        if matched == opening.count { (matched, state) = (0, .commentInDeclaration) }
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "'"): quote = byte
        case UInt8(ascii: "["): bracketDepth += 1
        case UInt8(ascii: "]"): bracketDepth = max(0, bracketDepth - 1)
        case UInt8(ascii: ">"): if bracketDepth == 0 { state = .text }
        default: break
        }
    }

    /// Holds back up to two `]`, and emits them as text unless `>` follows.
    private mutating func cdataByte(_ byte: UInt8, _ found: (Event) -> Void) {
        if byte == UInt8(ascii: "]") {
            if matched == 2 { append(byte, found) } else { matched += 1 }
        } else if byte == UInt8(ascii: ">"), matched == 2 {
            matched = 0
            state = .text
        } else {
            for _ in 0..<matched { append(UInt8(ascii: "]"), found) }
            matched = 0
            append(byte, found)
        }
    }

    /// Whether this byte completes the pattern. All bytes of the pattern before its last must be equal.
    private mutating func met(_ byte: UInt8, _ pattern: StaticString) -> Bool {
        let last = pattern.utf8CodeUnitCount - 1
        if unsafe byte == pattern.utf8Start[last], matched == last {
            matched = 0
            return true
        }
        matched = unsafe byte == pattern.utf8Start[0] ? min(matched + 1, last) : 0
        return false
    }
}
