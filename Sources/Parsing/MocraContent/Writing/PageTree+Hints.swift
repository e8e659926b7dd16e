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

extension Hints {
    @inline(never)
    fileprivate init(classes: Bytes) {
        var rest = classes
        self = []
        while case let word = rest.takeWord(), !word.isEmpty { self |= Hints(className: word) }
    }

    @inline(__always)
    private init(className name: Bytes) {
        self =
            switch name {
            case "line", "ace_line", "code-line", "cm-line", "view-line", "token-line": .line
            case "gutter", "blob-num", "code-line-number", "hljs-ln-numbers", "rouge-gutter", "ln", "lnt":
                .gutter
            case "code", "codeblock", "code-block", "cm-content", "ace_text-layer", "fragment", "highlight",
                "sourcecode", "view-lines":
                .listing
            case "programlisting": .listing | .preformatted
            case "blob-code": .codeCell
            case "math", "arithmatex", "latex", "tex", "mathjax-tex": .math
            case "mathjax", "katex-html": .renderedMath
            case "d-block": .spaced
            case "flex", "d-flex": .container
            case "editsection", "mw-editsection": .edit
            case "line-through", "text-decoration-line-through": .struck
            case "select-none": .unselectable
            // Doxygen's style sheet hides these tooltips.
            case "ttc": .hidden
            case _ where name.hasPrefix(anyOf: ["lineno", "linenum", "line-num"]): .gutter
            case _ where name.hasPrefix(anyOf: ["math-", "mwe-math-fallback"]): .math
            case _ where name.hasPrefix("mathjax_"): .renderedMath
            case _ where name.hasPrefix("whitespace-pre"): .keepsLines
            case _ where name.hasPrefix(anyOf: ["clipboard", "copy"]) && !name.hasPrefix("copyr"): .copy
            default: []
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
