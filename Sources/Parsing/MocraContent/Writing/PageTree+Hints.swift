internal import CMocraContent
internal import CMocraHTML

extension PageTree {
    /// Reads what an element's class, style and role say about it, in one pass over its attributes.
    func hints(of node: Node) -> Hints { hints(of: node) { Hints(classes: $0.value) } }

    /// The same for a pass over many elements.
    func hints(of node: Node, classes: MarkupCache<Hints>) -> Hints {
        hints(of: node) { classes.value(of: $0, in: self) { Hints(classes: $0) } }
    }

    @inline(__always)
    private func hints(of node: Node, ofClasses: (Attributes) -> Hints) -> Hints {
        var hints = Hints()
        var attribute = attributes(of: node)
        while attribute.advance() {
            let value = attribute.value
            switch attribute.name {
            case .classes: hints |= ofClasses(attribute)
            case .style: hints |= Hints(style: value)
            case .role: hints |= Hints(role: value)
            case .hidden: if !value.equals("until-found") { hints |= .hidden }
            case .dataCfemail: hints |= .obfuscated
            case .ariaLabel, .ariaChecked: hints |= .labelled
            case .ariaHidden: if value.equals("true") { hints |= .unselectable }
            case .dataMath, .dataLatex, .dataTex:
                if !value.isEmpty, !value.equals("true") { hints |= .texAttribute }
            default: break
            }
        }
        return hints
    }

    /// The role that an element's name gives it.
    func role(ofElement node: Node) -> Role {
        let tag = self[node].tag
        switch tag {
        case .a: return .link
        case .b, .strong: return .strong
        case .em, .i, .var: return .emphasis
        case .s, .strike: return .strike
        case .sub: return .subscript
        case .sup: return .superscript
        case .code, .tt: return .code
        case .img: return .image
        case .br: return .lineBreak
        case .button: return .spaced
        case .iframe: return .player
        case .svg: return .icon
        case .math: return .math
        case .body, .caption, .dd, .form, .p, .tbody, .td, .tfoot, .th, .thead, .tr: return .block
        case .h1, .h2, .h3, .h4, .h5, .h6: return .heading
        case .dir, .menu, .ol, .ul: return .list
        case .li: return .item
        case .dt: return .term
        case .blockquote: return .quote
        case .listing, .plaintext, .pre, .textarea, .xmp: return .pre
        case .hr: return .rule
        case .table: return .table
        case .colgroup, .head, .noembed, .noframes, .rp, .rt, .select, .style, .title: return .skip
        case .script: return attribute(.type, of: node).hasPrefix("math/tex") ? .math : .skip
        case .input: return isCheckable(node) ? .checkbox : .spaced
        case .dialog: return hasAttribute("open", of: node) ? .block : .skip
        case .template: return hasAttribute("shadowrootmode", of: node) ? .inline : .skip
        case .other: return Self.role(ofName: source(node))
        default: return tag.isBlock ? .block : .inline
        }
    }

    private static func role(ofName name: Bytes) -> Role {
        switch name {
        case "del": .strike
        case "kbd", "samp": .code
        case "label": .spaced
        case "legend": .block
        case "video", "audio": .player
        case "canvas", "datalist", "clipboard-copy": .skip
        case "amp-img": .image
        default: .inline
        }
    }

    /// Whether an element's name, inline style or utility class strikes out its text.
    package func isStruck(_ node: Node) -> Bool {
        if role(ofElement: node) == .strike { return true }
        return markup(node).contains("line-through") && hints(of: node).has(.struck)
    }

    func numbering(of list: Node) -> Numbering {
        let style = attribute(.style, of: list)
        let classes = attribute(.classes, of: list)
        if style.contains(anyOf: ["lower-alpha", "lower-latin"]) || classes.contains("loweralpha") {
            return .alpha
        }
        if style.contains(anyOf: ["upper-alpha", "upper-latin"]) || classes.contains("upperalpha") {
            return .capitalAlpha
        }
        if style.contains("lower-roman") || classes.contains("lowerroman") { return .roman }
        if style.contains("upper-roman") || classes.contains("upperroman") { return .capitalRoman }
        let type = attribute(.type, of: list)
        return Numbering(rawValue: type.count == 1 ? type[0] : 0) ?? .decimal
    }
}

/// The `type` of an ordered list. Its value is that attribute's letter.
enum Numbering: UInt8 {
    case decimal = 0x31
    case alpha = 0x61
    case capitalAlpha = 0x41
    case roman = 0x69
    case capitalRoman = 0x49
}

/// A class name that gives a hint, or the start of such names.
private struct ClassName {
    let text: StaticString
    let isPrefix: Bool
    let hints: Hints

    /// The first match counts.
    private static let known: [ClassName] = [
        names(.line, "line", "ace_line", "code-line", "cm-line", "view-line", "token-line"),
        names(.gutter, "gutter", "blob-num", "code-line-number", "hljs-ln-numbers", "rouge-gutter"),
        names(.gutter, "ln", "lnt"),
        names(.listing, "code", "codeblock", "code-block", "cm-content", "ace_text-layer", "fragment"),
        names(.listing, "highlight", "sourcecode", "view-lines"),
        names(.listing | .preformatted, "programlisting"),
        names(.codeCell, "blob-code"),
        names(.math, "math", "arithmatex", "latex", "tex", "mathjax-tex"),
        names(.renderedMath, "mathjax", "katex-html"),
        names(.spaced, "d-block"),
        names(.container, "flex", "d-flex"),
        names(.edit, "editsection", "mw-editsection"),
        names(.struck, "line-through", "text-decoration-line-through"),
        names(.unselectable, "select-none"),
        // Doxygen's style sheet hides these tooltips.
        names(.hidden, "ttc"),
        prefixes(.gutter, "lineno", "linenum", "line-num"),
        prefixes(.math, "math-", "mwe-math-fallback"),
        prefixes(.renderedMath, "mathjax_"),
        prefixes(.keepsLines, "whitespace-pre"),
        prefixes([], "copyr"),
        prefixes(.copy, "clipboard", "copy"),
    ].flatMap { $0 }

    private static let groups: [[ClassName]] = known.reduce(into: Array(repeating: [], count: 256)) {
        $0[group(of: Bytes($1.text))].append($1)
    }

    /// By `group`, a bit for each length that a known name can have. It rules out nearly all other names.
    static let lengths: [UInt32] = groups.map { names in
        names.reduce(0) { $0 | ($1.isPrefix ? UInt32.max : 1) << $1.text.utf8CodeUnitCount }
    }

    /// A hash of the first two bytes, without their case.
    static func group(of name: Bytes) -> Int { Int((name.first | 0x20) &* 29 &+ (name[orZero: 1] | 0x20)) }

    static func hints(of word: Bytes) -> Hints {
        let match = groups[group(of: word)].first {
            ($0.isPrefix || $0.text.utf8CodeUnitCount == word.count) && word.hasPrefix($0.text)
        }
        return match?.hints ?? []
    }

    private static func names(_ hints: Hints, _ texts: StaticString...) -> [ClassName] {
        texts.map { ClassName(text: $0, isPrefix: false, hints: hints) }
    }

    private static func prefixes(_ hints: Hints, _ texts: StaticString...) -> [ClassName] {
        texts.map { ClassName(text: $0, isPrefix: true, hints: hints) }
    }
}

extension Hints {
    @inline(never)
    fileprivate init(classes: Bytes) {
        let lengths = ClassName.lengths
        var rest = classes
        self = []
        while case let word = rest.takeWord(), !word.isEmpty {
            guard lengths[ClassName.group(of: word)] &>> UInt32(min(word.count, 31)) & 1 != 0 else {
                continue
            }
            self |= ClassName.hints(of: word)
        }
    }

    fileprivate init(style: Bytes) {
        let found = PageTree.flags(ofStyle: style)
        let meanings: [_ of (flag: Int, hints: Hints)] = [
            (STYLED_HIDDEN, .hidden), (STYLED_BLOCK, .ownLine | .spaced), (STYLED_BOX, .spaced),
            (STYLED_CONTAINER, .container), (STYLED_PREFORMATTED, .preformatted), (STYLED_STRUCK, .struck),
            (STYLED_LINES, .keepsLines), (STYLED_FLOWING, .flowing), (STYLED_MONOSPACE, .listing),
            (STYLED_UNSELECTABLE, .unselectable),
        ]
        self = []
        for index in meanings.indices where found & meanings[index].flag != 0 {
            self |= meanings[index].hints
        }
    }

    fileprivate init(role: Bytes) {
        self =
            switch role {
            case "presentation", "none": .presentation
            case "table", "grid", "treegrid": .table
            case "row": .row
            case "cell", "gridcell": .cell | .spaced
            case "columnheader", "rowheader": .cell | .headerCell | .spaced
            case "img": .labelled
            case "tab", "listitem", "option", "radio": .spaced
            default: []
            }
    }
}
