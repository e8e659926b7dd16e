internal import CMocraHTML
internal import Glibc

/// An element's name as the parser numbers it. Texts, and elements without parsing rules, are `other`.
struct Tag: Equatable {
    private let element: mocra_html_element

    init(_ element: mocra_html_element) { self.element = element }

    /// Its start tag closes an open paragraph.
    var isBlock: Bool { has(MOCRA_HTML_BLOCK) }
    /// It is in the HTML Standard's "special" category, like most elements that are not phrasing content.
    var isSpecial: Bool { has(MOCRA_HTML_SPECIAL) }
    /// A table, a row group or a row.
    var isTablePart: Bool { has(MOCRA_HTML_TABLE_PART) }

    /// From 1 to 6.
    var headingLevel: Int? {
        let offset = element.rawValue &- MOCRA_HTML_H1.rawValue
        return offset < 6 ? Int(offset) + 1 : nil
    }

    /// In lower case. Empty for `other`.
    @_lifetime(immortal)
    func name() -> Bytes {
        let name = unsafe UnsafeRawPointer(mocra_html_element_name(element)!)
        let length = unsafe strlen(name.assumingMemoryBound(to: CChar.self))
        return unsafe Bytes(
            unsafe: UnsafeBufferPointer(start: name.assumingMemoryBound(to: UInt8.self), count: length))
    }

    private func has(_ trait: mocra_html_trait) -> Bool {
        UInt32(mocra_html_element_traits(element)) & trait.rawValue != 0
    }
}

extension Tag {
    static var other: Tag { Tag(MOCRA_HTML_OTHER) }
    static var a: Tag { Tag(MOCRA_HTML_A) }
    static var article: Tag { Tag(MOCRA_HTML_ARTICLE) }
    static var b: Tag { Tag(MOCRA_HTML_B) }
    static var base: Tag { Tag(MOCRA_HTML_BASE) }
    static var blockquote: Tag { Tag(MOCRA_HTML_BLOCKQUOTE) }
    static var body: Tag { Tag(MOCRA_HTML_BODY) }
    static var br: Tag { Tag(MOCRA_HTML_BR) }
    static var button: Tag { Tag(MOCRA_HTML_BUTTON) }
    static var caption: Tag { Tag(MOCRA_HTML_CAPTION) }
    static var code: Tag { Tag(MOCRA_HTML_CODE) }
    static var colgroup: Tag { Tag(MOCRA_HTML_COLGROUP) }
    static var dd: Tag { Tag(MOCRA_HTML_DD) }
    static var details: Tag { Tag(MOCRA_HTML_DETAILS) }
    static var dialog: Tag { Tag(MOCRA_HTML_DIALOG) }
    static var dir: Tag { Tag(MOCRA_HTML_DIR) }
    static var div: Tag { Tag(MOCRA_HTML_DIV) }
    static var dl: Tag { Tag(MOCRA_HTML_DL) }
    static var dt: Tag { Tag(MOCRA_HTML_DT) }
    static var em: Tag { Tag(MOCRA_HTML_EM) }
    static var figcaption: Tag { Tag(MOCRA_HTML_FIGCAPTION) }
    static var figure: Tag { Tag(MOCRA_HTML_FIGURE) }
    static var font: Tag { Tag(MOCRA_HTML_FONT) }
    static var footer: Tag { Tag(MOCRA_HTML_FOOTER) }
    static var form: Tag { Tag(MOCRA_HTML_FORM) }
    static var h1: Tag { Tag(MOCRA_HTML_H1) }
    static var h2: Tag { Tag(MOCRA_HTML_H2) }
    static var h3: Tag { Tag(MOCRA_HTML_H3) }
    static var h4: Tag { Tag(MOCRA_HTML_H4) }
    static var h5: Tag { Tag(MOCRA_HTML_H5) }
    static var h6: Tag { Tag(MOCRA_HTML_H6) }
    static var head: Tag { Tag(MOCRA_HTML_HEAD) }
    static var header: Tag { Tag(MOCRA_HTML_HEADER) }
    static var hr: Tag { Tag(MOCRA_HTML_HR) }
    static var html: Tag { Tag(MOCRA_HTML_HTML) }
    static var i: Tag { Tag(MOCRA_HTML_I) }
    static var iframe: Tag { Tag(MOCRA_HTML_IFRAME) }
    static var img: Tag { Tag(MOCRA_HTML_IMG) }
    static var input: Tag { Tag(MOCRA_HTML_INPUT) }
    static var li: Tag { Tag(MOCRA_HTML_LI) }
    static var link: Tag { Tag(MOCRA_HTML_LINK) }
    static var listing: Tag { Tag(MOCRA_HTML_LISTING) }
    static var main: Tag { Tag(MOCRA_HTML_MAIN) }
    static var math: Tag { Tag(MOCRA_HTML_MATH) }
    static var menu: Tag { Tag(MOCRA_HTML_MENU) }
    static var meta: Tag { Tag(MOCRA_HTML_META) }
    static var nav: Tag { Tag(MOCRA_HTML_NAV) }
    static var noembed: Tag { Tag(MOCRA_HTML_NOEMBED) }
    static var noframes: Tag { Tag(MOCRA_HTML_NOFRAMES) }
    static var noscript: Tag { Tag(MOCRA_HTML_NOSCRIPT) }
    static var ol: Tag { Tag(MOCRA_HTML_OL) }
    static var p: Tag { Tag(MOCRA_HTML_P) }
    static var plaintext: Tag { Tag(MOCRA_HTML_PLAINTEXT) }
    static var pre: Tag { Tag(MOCRA_HTML_PRE) }
    static var rp: Tag { Tag(MOCRA_HTML_RP) }
    static var rt: Tag { Tag(MOCRA_HTML_RT) }
    static var s: Tag { Tag(MOCRA_HTML_S) }
    static var script: Tag { Tag(MOCRA_HTML_SCRIPT) }
    static var section: Tag { Tag(MOCRA_HTML_SECTION) }
    static var select: Tag { Tag(MOCRA_HTML_SELECT) }
    static var small: Tag { Tag(MOCRA_HTML_SMALL) }
    static var source: Tag { Tag(MOCRA_HTML_SOURCE) }
    static var strike: Tag { Tag(MOCRA_HTML_STRIKE) }
    static var strong: Tag { Tag(MOCRA_HTML_STRONG) }
    static var style: Tag { Tag(MOCRA_HTML_STYLE) }
    static var sub: Tag { Tag(MOCRA_HTML_SUB) }
    static var summary: Tag { Tag(MOCRA_HTML_SUMMARY) }
    static var sup: Tag { Tag(MOCRA_HTML_SUP) }
    static var svg: Tag { Tag(MOCRA_HTML_SVG) }
    static var table: Tag { Tag(MOCRA_HTML_TABLE) }
    static var tbody: Tag { Tag(MOCRA_HTML_TBODY) }
    static var td: Tag { Tag(MOCRA_HTML_TD) }
    static var template: Tag { Tag(MOCRA_HTML_TEMPLATE) }
    static var textarea: Tag { Tag(MOCRA_HTML_TEXTAREA) }
    static var tfoot: Tag { Tag(MOCRA_HTML_TFOOT) }
    static var th: Tag { Tag(MOCRA_HTML_TH) }
    static var thead: Tag { Tag(MOCRA_HTML_THEAD) }
    static var title: Tag { Tag(MOCRA_HTML_TITLE) }
    static var tr: Tag { Tag(MOCRA_HTML_TR) }
    static var tt: Tag { Tag(MOCRA_HTML_TT) }
    static var u: Tag { Tag(MOCRA_HTML_U) }
    static var ul: Tag { Tag(MOCRA_HTML_UL) }
    static var `var`: Tag { Tag(MOCRA_HTML_VAR) }
    static var wbr: Tag { Tag(MOCRA_HTML_WBR) }
    static var xmp: Tag { Tag(MOCRA_HTML_XMP) }
}
