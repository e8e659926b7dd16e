/// Finds the links of a Markdown document. Source: GitHub Flavored Markdown, sections 4.5, 4.7 and 6.3 to
/// 6.9.
package struct MarkdownLinkScanner: ~Copyable {
    /// Longer runs of backticks open no code span, which bounds the searches for a closing one.
    private static let backticksMax = 16
    private static let tagBytesMax = 4096

    private var out = TextBuffer()
    private var fence: (byte: UInt8, length: Int)?
    /// The open brackets of the paragraph, innermost in the lowest bit, which is set for an image.
    private var images: UInt64 = 0
    private var brackets = 0
    private var isInComment = false
    /// By length: the rest of the line has no run of backticks that could close a code span.
    private var unclosed: UInt32 = 0

    /// An `a` element for each link, in the document's encoding. Images and code are left out.
    ///
    /// Complexity: O(n).
    package static func anchors(of document: Span<UInt8>) -> [UInt8] {
        var scanner = MarkdownLinkScanner()
        var rest = document
        while !rest.isEmpty {
            let length = rest.firstIndex(of: "\n") ?? rest.count
            scanner.read(line: rest.prefix(length))
            rest = rest.dropFirst(length + 1)
        }
        return scanner.out.span.array
    }

    private mutating func read(line: Bytes) {
        let line = line.drop { $0.isSpace || $0 == ">" }.trimmed()
        let first = line.first
        let run = first == "`" || first == "~" ? line.length { $0 == first } : 0
        if line.isEmpty {
            brackets = 0
        } else if let open = fence {
            if first == open.byte, run >= open.length, run == line.count { fence = nil }
        } else if run >= 3, first == "~" || !line.dropFirst(run).contains(byte: "`") {
            fence = (first, run)
        } else if !read(definition: line) {
            unclosed = 0
            var at = 0
            while at < line.count { at += read(inline: line.dropFirst(at)) }
        }
    }

    private mutating func read(definition line: Bytes) -> Bool {
        guard line.first == "[", !line.hasPrefix("[^"), !isInComment, let end = line.firstIndex(of: "]"),
            line.hasPrefix("]:", at: end)
        else { return false }
        var rest = line.dropFirst(end + 2)
        let url = rest.takeDestination()
        guard rest.endsDestination(isInline: false) else { return false }
        add(link: url)
        return true
    }

    /// This and the following functions read what starts at a text's first byte, and return its length.
    private mutating func read(inline text: Bytes) -> Int {
        if isInComment {
            isInComment = !text.hasPrefix("-->")
            return 1
        }
        switch text[0] {
        case "[", "!":
            guard let length = text.prefixLength(among: ["[", "!["]) else { return 1 }
            images = images << 1 | (length == 2 ? 1 : 0)
            brackets = min(brackets + 1, images.bitWidth)
            return length
        case "]": return read(closingBracket: text)
        case "`": return read(code: text)
        case "<": return read(tag: text)
        case "\\": return 2
        default: return text.startsWithURL ? read(url: text, isBracketed: false) : 1
        }
    }

    private mutating func read(closingBracket text: Bytes) -> Int {
        guard brackets > 0 else { return 1 }
        let isImage = images & 1 != 0
        brackets -= 1
        images >>= 1
        guard text.hasPrefix("](") else { return 1 }
        var rest = text.dropFirst(2)
        let url = rest.takeDestination()
        if !isImage, rest.endsDestination(isInline: true) { add(link: url) }
        return text.count - rest.count
    }

    private mutating func read(code text: Bytes) -> Int {
        let opening = text.length { $0 == "`" }
        guard opening <= Self.backticksMax, unclosed >> opening & 1 == 0 else { return opening }
        var at = opening
        while at < text.count {
            let run = text.dropFirst(at).length { $0 == "`" }
            at += max(run, 1)
            if run == opening { return at }
        }
        unclosed |= 1 << opening
        return opening
    }

    private mutating func read(url text: Bytes, isBracketed: Bool) -> Int {
        var depth = 0
        let length = text.length { byte in
            if byte == "(" { depth += 1 } else if byte == ")" { depth -= 1 }
            return !byte.isSpace && !byte.isOne(of: "<>\"`]") && (isBracketed || depth >= 0)
        }
        // A URL in brackets is the text of a link, which may lead elsewhere.
        guard !text.hasPrefix("](", at: length) else { return length }
        add(link: text.prefix(length).dropLast { !isBracketed && $0.isOne(of: "?!.,:;*_~'") })
        return length
    }

    /// An `a` tag is copied, so that its `rel` counts. The URLs in other tags are no links.
    private mutating func read(tag text: Bytes) -> Int {
        let rest = text.dropFirst()
        if rest.startsWithURL { return 1 + read(url: rest, isBracketed: true) }
        isInComment = rest.hasPrefix("!--")
        guard rest.first.isLetter else { return 1 }
        let inside = rest.prefix(Self.tagBytesMax - 1).prefix { $0 != ">" && $0 != "<" }
        guard rest[orZero: inside.count] == ">", inside.indices.count(where: { inside[$0] == "\"" }) % 2 == 0
        else {
            return 1
        }
        if text.hasPrefix("<a ") { out.append(text.prefix(inside.count + 2)) }
        return inside.count + 2
    }

    /// Character references stay, because the HTML parser decodes them.
    private mutating func add(link url: Bytes) {
        guard !url.isEmpty else { return }
        out.append("<a href=\"")
        var at = 0
        while at < url.count {
            let next = url[orZero: at + 1]
            if url[at] == "\\", (0x21..<0x7f).contains(next), !next.isAlphanumeric { at += 1 }
            if url[at] == "\"" { out.append("&quot;") } else { out.append(url[at]) }
            at += 1
        }
        out.append("\"></a>")
    }
}

extension Span<UInt8> {
    fileprivate var startsWithURL: Bool { hasPrefix(anyOf: ["http://", "https://"]) }

    /// Whether what follows a destination is nothing, or a title.
    fileprivate func endsDestination(isInline: Bool) -> Bool {
        let rest = drop { $0.isSpace }
        return rest.isEmpty || rest.first.isOne(of: "\"'(") || (isInline && rest.first == ")")
    }

    @_lifetime(copy self)
    fileprivate mutating func takeDestination() -> Bytes {
        var rest = drop { $0.isSpace }
        let isBracketed = rest.take("<")
        var at = 0
        var depth = 0
        while at < rest.count {
            let byte = rest[at]
            if isBracketed ? byte == ">" : byte.isSpace || (byte == ")" && depth == 0) { break }
            if byte == "(" { depth += 1 } else if byte == ")" { depth -= 1 }
            at += byte == "\\" ? 2 : 1
        }
        self = rest.dropFirst(isBracketed ? at + 1 : at)
        return rest.prefix(at)
    }
}
