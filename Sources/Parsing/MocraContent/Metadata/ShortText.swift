internal import CMocraHTML

/// A short string from a page: decoded, valid UTF-8, with collapsed white space and a bounded length.
struct ShortText: ~Copyable {
    static let bytesMax = 2048
    private static let sourceBytesMax = 2 * bytesMax
    private static let nodesMax = 100

    /// The source was longer than the limit.
    private(set) var isCut = false
    private var buffer = TextBuffer()
    /// White space was read, and is written before the next character.
    private var hasGap = false

    var span: Bytes { @_lifetime(borrow self) borrowing get { buffer.span } }

    init() {}

    /// From the value of an attribute, which may have character references.
    init(value: Bytes) { append(html: value, as: MOCRA_HTML_FORM_ATTRIBUTE) }

    /// The text of a node, from a bounded number of its descendants.
    init(_ root: Node, in tree: PageTree) {
        var node = root
        for _ in 0..<Self.nodesMax {
            guard node != 0, !isCut else { break }
            let links = tree[node]
            if links.isTextBoundary || tree[links.previous].isTextBoundary { hasGap = true }
            var skips = false
            if links.isText {
                append(html: tree.source(node), as: links.form)
            } else if node != root {
                skips =
                    tree.isOpaque(node) || tree.isHeadingAnchor(node)
                    || (links.tag == .button && buffer.count > 0)
            }
            node = skips ? tree.next(skipping: node, within: root) : tree.next(after: node, within: root)
        }
        if node != 0 { isCut = true }
    }

    /// Appends bytes that need no decoding.
    mutating func append(_ text: Bytes) {
        var at = 0
        while at < text.count, !isCut {
            let word = text.extracting(at..<text.scan(from: at) { ~$0.between(0x21, 0x7e) })
            if !word.isEmpty, buffer.count + 2 + word.count <= Self.bytesMax {
                add(word)
                at += word.count
                continue
            }
            if text[at].isSpace {
                hasGap = true
                at = text.scan(from: at) { ~$0.spaces }
                continue
            }
            let (code, length) = text.character(at: at) ?? (0xfffd, 1)
            let character = code == 0xfffd ? Bytes("\u{fffd}") : text.extracting(at..<at + length)
            at += length
            switch code {
            case 0x7f...0xa0, 0x2000...0x200b, 0x2028, 0x2029, 0x202f, 0x3000, 0xfeff: hasGap = true
            case _ where buffer.count + 1 + character.count > Self.bytesMax: isCut = true
            default: add(character)
            }
        }
    }

    @inline(__always)
    private mutating func add(_ characters: Bytes) {
        if hasGap, buffer.count > 0 { buffer.append(0x20) }
        hasGap = false
        buffer.append(characters)
    }

    private mutating func append(html: Bytes, as form: mocra_html_form) {
        var length = min(html.count, Self.sourceBytesMax)
        while length > Self.sourceBytesMax - 3, html[orZero: length].isContinuation { length -= 1 }
        let source = html.prefix(length)
        if source.isPlain(as: form) {
            append(source)
        } else {
            var decoded = TextBuffer()
            unsafe decoded.append(capacity: source.decodedBytesMax) { unsafe source.decode(as: form, to: $0) }
            append(decoded.span)
        }
        if length < html.count { isCut = true }
    }
}

extension NodeLinks {
    fileprivate var isTextBoundary: Bool { tag.isSpecial && tag != .wbr }
}

extension PageTree {
    /// Documentation generators end headings with a link whose text is one sign.
    fileprivate func isHeadingAnchor(_ node: Node) -> Bool {
        self[node].tag == .a && self[node].hasOneChild
            && source(self[node].firstChild).equals(anyOf: ["#", "§", "\u{f0c1}", "&#xf0c1;", "&#61633;"])
    }
}

// MARK: Words

extension Span<UInt8> {
    /// Each Chinese or Japanese character is one word.
    var wordCount: Int {
        var words = 0
        forEachWordHash { _ in words += 1 }
        return words
    }

    /// The share, in percent, of the words that another text has too. It is 0 without words.
    func overlap(with whole: Bytes) -> Int {
        guard !isEmpty, !whole.isEmpty else { return 0 }
        var known = [128 of UInt64](repeating: 0)
        whole.forEachWordHash { known[Int($0 >> 25)] |= 1 &<< UInt64($0 >> 19) }
        var words = 0
        var shared = 0
        forEachWordHash {
            words += 1
            shared += Int(known[Int($0 >> 25)] &>> UInt64($0 >> 19) & 1)
        }
        return words == 0 ? 0 : 100 * shared / words
    }

    func hasSameWords(as other: Bytes) -> Bool {
        overlap(with: other) == 100 && other.overlap(with: self) == 100
    }

    /// From 0 to 200.
    func likeness(to other: Bytes) -> Int { overlap(with: other) + other.overlap(with: self) }

    @inline(__always)
    private func forEachWordHash(_ body: (UInt32) -> Void) {
        var hash: UInt32 = 0
        var isInWord = false
        for at in indices {
            let byte = self[at]
            if byte.isLetter {
                hash = (hash &+ UInt32(byte | 0x20)) &* 0x9e37_79b1
                isInWord = true
                continue
            }
            // Lead bytes 0xc2 and 0xe2 begin punctuation and symbols, and 0xe3 to 0xe9 kana and Han.
            let isLetter =
                byte < 0x80
                ? byte.isDigit
                : byte.isContinuation ? isInWord : byte >= 0xc3 && byte != 0xe2 && byte < 0xef
            if isInWord, !isLetter || byte &- 0xe3 <= 6 {
                body(hash)
                hash = 0
            }
            isInWord = isLetter
            if isLetter { hash = (hash &+ UInt32(byte)) &* 0x9e37_79b1 }
        }
        if isInWord { body(hash) }
    }
}
