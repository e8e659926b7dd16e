enum Style: UInt8 {
    case emphasis, strong, strike, superscript, `subscript`, link, code
    /// The text is finished Markdown: an image or a formula.
    case verbatim

    /// Its delimiters work only beside certain characters.
    var isDelimiter: Bool { self == .emphasis || self == .strong || self == .strike }
}

enum Place: UInt8 { case paragraph, heading, cell }

/// Where a style starts or ends. Marks are in order and properly nested.
struct Mark {
    var at: Int
    var partner = 0
    /// For a link: the range of its URL in `destinations`.
    var destination = 0..<0
    let style: Style
    var opens = true
    var isDropped = false
}

/// A list with at most one element for each style.
private struct StyleStack<Element> {
    private var elements: [8 of Element]
    private(set) var count = 0

    init(filler: Element) { elements = .init(repeating: filler) }
    subscript(index: Int) -> Element { elements[index] }
    mutating func push(_ element: Element) {
        elements[count] = element
        count += 1
    }
    mutating func pop() -> Element {
        count -= 1
        return elements[count]
    }
}

/// The inline content of one Markdown block. It is collected as plain text with marks at positions, because
/// both escaping and emphasis depend on what follows. Styles open only when text arrives, so that none is
/// empty or has a space at an end.
struct InlineWriter: ~Copyable {
    /// What separates the next text from the last.
    var gap = false
    var hasBreak = false
    private(set) var linkHasText = false
    /// White space is collapsed, and a line feed is a hard break.
    private var text = TextBuffer()
    private var marks: [Mark] = []
    /// Whether a mark is for emphasis or a code span, which depend on their neighbours.
    private var hasDelimiters = false
    private var destinations = TextBuffer()
    /// The destination of the current link.
    private var link = TextBuffer()
    /// The styles that the next text has, outermost first, and how many elements ask for each.
    private var wanted = StyleStack(filler: Style.code)
    private var depths = [8 of Int](repeating: 0)
    /// The opening marks that have no partner yet.
    private var open = StyleStack(filler: 0)
    /// The next text is in another link, or another code element, than the last.
    private var isLinkNew = false
    private var isCodeNew = false

    var isEmpty: Bool { text.isEmpty }

    /// Whether the next text has a style.
    func has(_ style: Style) -> Bool { depths[Int(style.rawValue)] > 0 }

    mutating func push(_ style: Style) {
        depths[Int(style.rawValue)] += 1
        guard depths[Int(style.rawValue)] == 1 else { return }
        wanted.push(style)
        if style == .code { isCodeNew = true }
    }

    mutating func pop(_ style: Style) {
        depths[Int(style.rawValue)] -= 1
        guard depths[Int(style.rawValue)] == 0 else { return }
        var kept = StyleStack(filler: Style.code)
        for index in 0..<wanted.count where wanted[index] != style { kept.push(wanted[index]) }
        wanted = kept
    }

    /// Sets the destination for the next `.link`.
    mutating func setLink(_ url: borrowing TextBuffer) {
        link.removeAll()
        link.append(destination: url.span)
        isLinkNew = true
        linkHasText = false
    }

    mutating func add(text words: Bytes) {
        let words = words.droppingBlanks(gap: &gap)
        guard !words.isEmpty else { return }
        startContent(isVerbatim: false)
        if has(.link) { linkHasText = true }
        text.append(collapsing: words, gap: &gap)
    }

    mutating func add(image url: borrowing TextBuffer, alt untrimmed: Bytes) {
        startContent(isVerbatim: true)
        text.append("![")
        let alt = untrimmed.trimmed()
        var start = 0
        while case let at = alt.scan(from: start, for: { $0.specialInAlt }), at < alt.count {
            text.append(alt.extracting(start..<at))
            start = at + 1
            if alt[at] <= 0x20 || alt[at] == 0x7f {
                if text.last != " " { text.append(" ") }
                continue
            }
            let escapes =
                switch alt[at] {
                case "\\", "`", "*", "[", "]", "<", "~": true
                case "_": alt.kind(before: at) != .word || alt.kind(after: at + 1) != .word
                case "^": at == 0
                case "&": alt.extracting((at + 1)...).isReference
                default: false
                }
            if escapes { text.append("\\") }
            text.append(alt[at])
        }
        text.append(alt.dropFirst(start))
        text.append("](")
        text.append(destination: url.span)
        text.append(")")
    }

    mutating func add(math tex: Bytes, isDisplay: Bool) {
        // The delimiters of two formulas must not touch.
        if text.last == "$" { gap = true }
        startContent(isVerbatim: true)
        text.append(isDisplay ? "$$" : "$")
        // A renderer without math reads the formula as Markdown. Spaces, which TeX ignores, prevent tags and
        // links.
        for at in tex.indices {
            let byte = tex[at]
            let next = at + 1 < tex.count ? tex[at + 1] : UInt8(ascii: "$")
            if byte == "`", text.last != "\\" { text.append("\\") }
            text.append(byte)
            switch byte {
            case "<" where next != " " && at + 1 < tex.count, "]" where next == "(" || next == ":",
                "\\" where next == "`" && at > 0 && tex[at - 1] == "\\":
                text.append(" ")
            default: break
            }
        }
        text.append(isDisplay ? "$$" : "$")
    }

    /// Appends the collected content to `out` as Markdown, and starts again with the same styles.
    mutating func finish(in place: Place, to out: inout TextBuffer) {
        closeStyles(keeping: 0)
        if text.count > 0 {
            if hasDelimiters { Self.fit(&marks, to: text, in: place) }
            var renderer = InlineRenderer(text: text.span, place: place)
            renderer.write(marks.span, destinations: destinations.span, to: &out)
        }
        text.removeAll()
        destinations.removeAll()
        if !marks.isEmpty { marks.removeAll(keepingCapacity: true) }
        hasDelimiters = false
        gap = false
        hasBreak = false
    }

    @inline(__always)
    private mutating func closeStyles(keeping kept: Int) {
        while open.count > kept {
            let opener = open.pop()
            marks[opener].partner = marks.count
            let mark = marks[opener]
            marks.append(
                Mark(
                    at: text.count, partner: opener, destination: mark.destination, style: mark.style,
                    opens: false))
        }
    }

    private mutating func openStyle(_ style: Style) {
        var mark = Mark(at: text.count, style: style)
        if style == .link {
            mark.destination = destinations.count..<destinations.count + link.count
            destinations.append(contentsOf: link)
            isLinkNew = false
        }
        if style.isDelimiter || style == .code { hasDelimiters = true }
        open.push(marks.count)
        marks.append(mark)
    }

    /// Writes the pending separator, and the marks that lead from the open styles to the wanted ones.
    private mutating func startContent(isVerbatim: Bool) {
        // A code span holds no markup, so it is innermost. Only a link may divide it.
        var styles = StyleStack(filler: Style.code)
        var isCode = false
        for index in 0..<wanted.count {
            let style = wanted[index]
            if style == .code { isCode = true } else if !isCode || style == .link { styles.push(style) }
        }
        if isVerbatim || isCode { styles.push(isVerbatim ? .verbatim : .code) }
        var kept = 0
        while kept < min(styles.count, open.count), marks[open[kept]].style == styles[kept],
            continues(styles[kept])
        { kept += 1 }
        closeStyles(keeping: kept)
        if text.count > 0, gap || hasBreak { text.append(UInt8(ascii: hasBreak ? "\n" : " ")) }
        gap = false
        hasBreak = false
        isCodeNew = false
        for index in kept..<styles.count { openStyle(styles[index]) }
    }

    private func continues(_ style: Style) -> Bool {
        switch style {
        case .verbatim: false
        case .link: !isLinkNew
        case .code: !hasBreak && !(gap && isCodeNew)
        default: true
        }
    }

    /// Removes dropped marks, and merges code spans that then touch, whose backticks would form one run.
    private static func fit(_ marks: inout [Mark], to text: borrowing TextBuffer, in place: Place) {
        var kept = 0
        var span = marks.mutableSpan
        span.fitEmphasis(to: text.span, in: place)
        for index in span.indices where !span[index].isDropped {
            let mark = span[index]
            if mark.style == .code, mark.opens, kept > 0, span[kept - 1].style == .code,
                span[kept - 1].at == mark.at
            {
                kept -= 1
            } else {
                span[kept] = mark
                kept += 1
            }
        }
        if kept < marks.count { marks.removeLast(marks.count - kept) }
    }
}

extension TextBuffer {
    fileprivate mutating func append(destination url: Bytes) {
        var isBalanced: Bool?
        var start = 0
        while case let at = url.scan(from: start, for: { $0.specialInDestination }), at < url.count {
            append(url.extracting(start..<at))
            start = at + 1
            switch url[at] {
            case "(", ")":
                if isBalanced == nil { isBalanced = url.hasBalancedParentheses }
                if isBalanced == false { append("\\") }
                append(url[at])
            case "&": append(url.extracting(start...).isReference ? "&amp;" : "&")
            default:
                append("%")
                for digit in [url[at] >> 4, url[at] & 15] { append(digit + (digit < 10 ? 0x30 : 0x37)) }
            }
        }
        append(url.extracting(start...))
    }
}

extension Span<UInt8> {
    /// Renderers limit how deeply the parentheses of a destination may nest.
    fileprivate var hasBalancedParentheses: Bool {
        var depth = 0
        for at in indices where (0...3).contains(depth) {
            depth += self[at] == "(" ? 1 : self[at] == ")" ? -1 : 0
        }
        return depth == 0
    }
}

extension Lanes {
    @inline(__always)
    fileprivate var specialInDestination: UInt16 {
        let brackets = equal("<") | equal(">") | between("(", ")")
        return spaces | brackets | equal("\\") | equal("`") | equal("|") | equal("&") | equal(0x7f)
    }

    /// Also spaces, unless they are single.
    @inline(__always)
    fileprivate var specialInAlt: UInt16 {
        let markup = between("[", "`") | equal("*") | equal("<") | equal("&") | between(0x7e, 0x7f)
        return markup | between(0, 0x1f) | equal(" ") & (spaces &<< 1 | 1)
    }
}
