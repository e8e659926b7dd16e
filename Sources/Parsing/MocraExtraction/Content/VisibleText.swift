internal import CMocraHTML
internal import MocraContent

/// The text and references that a reader finds in a page's main region, or anywhere in an XML document.
///
/// The main region is the page's `main` element. Without one, it is the body less its navigation, header,
/// footer and sidebars.
package struct VisibleText: Sendable {
    package enum Extent: Sendable {
        /// The main region, up to about this many bytes of text.
        case start(bytes: Int)
        /// The main region, and whatever the selection of main content adds to it.
        case main
        /// As `main`, without the navigation inside it.
        case mainLessNavigation
        case wholePage
    }

    /// The text of one paragraph, heading, cell or list item. It may begin with a space.
    package struct Block: Sendable {
        package let text: ArraySlice<UInt8>
        package let hasCode: Bool
        /// Whether a link to another page starts in it.
        package let hasLink: Bool
        /// Whether all of it is in a link, a button or a form.
        package let isControl: Bool
        package let hasMenu: Bool
    }

    /// A `time` element with a `datetime`.
    package struct Time: Sendable {
        /// Its bytes in the page's text. They may begin with a space.
        package var range: Range<Int>
        package var text: String = ""
        package let value: String
    }

    package let times: [Time]
    /// With white space collapsed.
    package let text: String
    /// The targets of links, the sources and labels of images, and other marks beside the text, one a line.
    /// The marks are for icons, checkboxes, struck or raised text, and the lines of code.
    package let references: String
    /// The parts of `text`.
    package let blocks: [Block]
    /// The sources of images, video and audio.
    package let media: [String]
    package let hasPasswordField: Bool
    /// Whether the main region has navigation. Only the extents `main` and `mainLessNavigation` look.
    package let hasNavigation: Bool

    /// Complexity: linear in the page.
    package init(of document: HTMLDocument, _ extent: Extent, ignoring ignored: [HTMLSelector]) {
        var reader = RegionReader(document, extent)
        for selector in ignored { reader.mark(selector, as: .ignored) }
        reader.read()
        text = reader.text.text
        blocks = reader.blocks.map { range, parts in
            Block(
                text: reader.text[range], hasCode: parts.hasCode, hasLink: parts.hasLink,
                isControl: !parts.hasProse, hasMenu: parts.hasMenu)
        }
        times = reader.times.filter { !$0.range.isEmpty }.map {
            Time(
                range: $0.range, text: String(decoding: reader.text[$0.range], as: UTF8.self), value: $0.value
            )
        }
        media = reader.media
        hasPasswordField = reader.hasPasswordField
        hasNavigation = reader.hasNavigation
        // A page whose text has not loaded may have the icon of a spinner, and still has to count as blank.
        references = (reader.references + (text.isEmpty ? [] : reader.marks)).joined(separator: "\n")
    }
}

/// Finds where the lines of preformatted text begin, however a highlighter has divided it.
private struct CodeLines {
    private var wordCount: Int = 0
    private var isInWord: Bool = false
    /// The width of the current line's indentation, until its first word.
    private var indent: Int?

    /// Returns a mark at the first word of a new line.
    mutating func read(_ byte: UInt8) -> String? {
        guard byte > UInt8(ascii: " ") else {
            indent = byte == UInt8(ascii: "\n") ? 0 : indent.map { $0 + 1 }
            isInWord = false
            return nil
        }
        if !isInWord { wordCount += 1 }
        defer { (isInWord, indent) = (true, nil) }
        return indent.map { "<line \(wordCount) \($0)>" }
    }
}

private struct RegionReader {
    enum Role: UInt8 {
        case none, region, surrounding, hidden, ignored
    }

    struct BlockParts {
        var hasCode: Bool = false
        var hasLink: Bool = false
        var hasProse: Bool = false
        var hasMenu: Bool = false
    }

    /// The markup that changes what a text means.
    struct Style: OptionSet {
        static let struck = Style(rawValue: 1)
        static let raised = Style(rawValue: 2)
        static let lowered = Style(rawValue: 4)
        static let preformatted = Style(rawValue: 8)

        let rawValue: UInt8
    }

    private static let main = HTMLSelector(literal: "main, [role=main]")
    private static let navigation = HTMLSelector(
        literal: ":is(nav, [role=navigation], .nav):is(main *, [role=main] *, #main *)")
    /// A page that hides itself whole is shown by a script.
    private static let hidden = HTMLSelector(
        literal: ":is([hidden], dialog:not([open]), [style*='display:none'], [style*='display: none'])"
            + ":not(html, body)")
    /// Grouped by attribute, so that an element without it is tested once instead of for every name.
    private static let surroundings: HTMLSelector = {
        let roles = ["navigation", "banner", "contentinfo", "complementary", "search"]
        let names = ["header", "site-header", "footer", "site-footer", "sidebar", "navbar", "ad", "ads"]
        func group(_ attribute: String, _ values: [String], _ selector: (String) -> String) -> String {
            "[\(attribute)]:is(\(values.map(selector).joined(separator: ", ")))"
        }
        let groups = [
            "nav, aside, header, footer", group("role", roles) { "[role=\($0)]" },
            group("class", names) { ".\($0)" }, group("id", names) { "#\($0)" },
        ]
        return HTMLSelector(literal: groups.joined(separator: ", "))
    }()
    private static let ownParts = HTMLSelector(
        literal: ":is(article, section) :is(header, footer, .header), div header:has(h1):not(:has(nav))")
    /// The query parameters that identify an image. Others hold a version, size or signature, and are
    /// dropped.
    private static let imageParameters: Set<Substring> = ["url", "src", "id", "file", "path", "image", "img"]
    private static let unread: [mocra_html_element] = [
        MOCRA_HTML_HEAD, MOCRA_HTML_SCRIPT, MOCRA_HTML_STYLE, MOCRA_HTML_TEMPLATE, MOCRA_HTML_NOSCRIPT,
    ]
    /// The children of a feed that only say when and how it was built. They are skipped.
    private static let buildNames: Set<String> = [
        "lastbuilddate", "pubdate", "updated", "dc:date", "atom:updated", "generator",
    ]

    private let document: HTMLDocument
    /// The next five arrays are indexed by node. `selected` is the mask of the main content.
    private var isInControl: [Bool]
    private var roles: [Role]
    private var isInRegion: [Bool]
    private var selected: [UInt8]
    private var styles: [Style]
    private var bytesLeft: Int = .max
    /// The number of cells, list items and text blocks so far. Marks include it, so a moved mark is a change.
    private var placeCount: Int = 0
    private var isBetweenBlocks: Bool = true
    private var code = CodeLines()
    private(set) var text = CollapsedText()
    private(set) var references: [String] = []
    private(set) var marks: [String] = []
    private(set) var blocks: [(range: Range<Int>, parts: BlockParts)] = []
    private var parts: BlockParts = BlockParts()
    private(set) var media: [String] = []
    private(set) var times: [VisibleText.Time] = []
    /// The element of the last of them.
    private var timeNode: UInt32 = .max
    private(set) var hasPasswordField: Bool = false
    private(set) var hasNavigation: Bool = false

    init(_ document: HTMLDocument, _ extent: VisibleText.Extent) {
        self.document = document
        roles = Array(repeating: .none, count: document.nodeCount)
        isInRegion = Array(repeating: false, count: document.nodeCount)
        isInControl = isInRegion
        selected = Array(repeating: 0, count: document.nodeCount)
        styles = Array(repeating: [], count: document.nodeCount)
        isInRegion[0] = true
        if case .start(let bytes) = extent { bytesLeft = bytes }
        guard !document.isXML else { return }
        if bytesLeft == .max { selected = document.contentSelection().mask }
        if case .wholePage = extent {
            mark(Self.hidden, as: .hidden)
            return
        }
        if case .main = extent { hasNavigation = mark(Self.navigation, as: .none) }
        if case .mainLessNavigation = extent { hasNavigation = mark(Self.navigation, as: .surrounding) }
        if mark(Self.main, as: .region) {
            isInRegion[0] = false
        } else {
            mark(Self.surroundings, as: .surrounding)
            mark(Self.ownParts, as: .none)
        }
        mark(Self.hidden, as: .hidden)
    }

    /// Returns whether the selector matched any element.
    @discardableResult
    mutating func mark(_ selector: HTMLSelector, as role: Role) -> Bool {
        let nodes = document.css(selector).nodes.filter { $0.isElement && $0.document === document }
        for node in nodes { roles[Int(node.number)] = role }
        return !nodes.isEmpty
    }

    mutating func read() {
        var number = document.node(0).first_child
        while number != 0, bytesLeft > 0 {
            let (node, index) = (document.node(number), Int(number))
            if node.previous != 0, case let previous = document.node(node.previous), !previous.is_text,
                HTMLNode.standsApart(previous)
            {
                separate()
            }
            if isSkipped(number, node) {
                number = document.node(skipping: number)
                continue
            }
            isInRegion[index] = roles[index] == .region || isInRegion[Int(node.parent)]
            if isInRegion[index] || selected[index] != 0 { add(number, node) }
            number = document.node(behind: number)
        }
        separate()
    }

    private func isSkipped(_ number: UInt32, _ node: mocra_html_node) -> Bool {
        guard !node.is_text else { return false }
        switch roles[Int(number)] {
        case .ignored: return true
        case .hidden where selected[Int(number)] != ContentSelection.keptHidden: return true
        // Selected main content stays, because its wrapper can have a class such as `sidebar`.
        case .surrounding where selected[Int(number)] == 0: return true
        default: break
        }
        guard document.isXML else { return Self.unread.contains(mocra_html_element(UInt32(node.element))) }
        let element = HTMLNode(document: document, number: number)
        return Self.buildNames.contains(element.name) && ["channel", "feed"].contains(element.parent?.name)
    }

    private mutating func separate() {
        text.separate()
        isBetweenBlocks = true
        let start = blocks.last?.range.upperBound ?? 0
        guard text.count > start else { return }
        blocks.append((start..<text.count, exchange(&parts, with: BlockParts())))
    }

    private mutating func add(_ number: UInt32, _ node: mocra_html_node) {
        if node.is_text {
            let before = text.count
            document.collect(node, &text)
            bytesLeft -= text.count - before
            if let time = times.last, node.parent == timeNode || document.node(node.parent).parent == timeNode
            {
                times[times.count - 1].range = time.range.lowerBound..<text.count
            }
            if text.count > before, !isInControl[Int(node.parent)] { parts.hasProse = true }
            if isBetweenBlocks, text.count > before {
                (placeCount, isBetweenBlocks) = (placeCount + 1, false)
            }
            addStyle(of: node)
            return
        }
        if document.isXML { return addTag(number) }
        if HTMLNode.standsApart(node) { separate() }
        let element = mocra_html_element(UInt32(node.element))
        addState(of: number, node)
        if element == MOCRA_HTML_A, let target = document.attribute("href", of: number) {
            references.append(target)
            if !target.hasPrefix("#") { parts.hasLink = true }
        } else if element == MOCRA_HTML_IMG || isPlayer(number, element),
            let source = document.attribute("src", of: number)
        {
            let parts = source.split { $0 == "?" || $0 == "&" }
            let names = parts.dropFirst().filter { Self.imageParameters.contains($0.prefix { $0 != "=" }) }
            let name: String = (parts.prefix(1) + names).joined(separator: "&")
            references.append(name)
            media.append(name)
            if let label = document.attribute("alt", of: number) { references.append(label) }
        } else if element == MOCRA_HTML_OTHER, let value = document.attribute("datetime", of: number),
            HTMLNode(document: document, number: number).name == "time"
        {
            times.append(VisibleText.Time(range: text.count..<text.count, value: value))
            timeNode = number
        } else if element == MOCRA_HTML_INPUT, let type = document.attribute("type", of: number) {
            if type == "password" { hasPasswordField = true }
            if type == "submit" || type == "button", let label = document.attribute("value", of: number) {
                references.append(label)
            }
        }
    }

    private func isPlayer(_ number: UInt32, _ element: mocra_html_element) -> Bool {
        element == MOCRA_HTML_SOURCE
            || element == MOCRA_HTML_OTHER
                && ["video", "audio"].contains(HTMLNode(document: document, number: number).name)
    }

    /// Records an element's style, and adds a mark for an icon. Both are detected as in content conversion.
    private mutating func addState(of number: UInt32, _ node: mocra_html_node) {
        let element = mocra_html_element(UInt32(node.element))
        var style = styles[Int(node.parent)]
        if element == MOCRA_HTML_SUP { style.insert(.raised) }
        if element == MOCRA_HTML_SUB { style.insert(.lowered) }
        if element == MOCRA_HTML_CODE || element == MOCRA_HTML_PRE { parts.hasCode = true }
        if element == MOCRA_HTML_OPTION { parts.hasMenu = true }
        isInControl[Int(number)] =
            isInControl[Int(node.parent)] || element == MOCRA_HTML_A || element == MOCRA_HTML_BUTTON
            || element == MOCRA_HTML_FORM
        if element == MOCRA_HTML_PRE {
            style.insert(.preformatted)
            code = CodeLines()
        }
        let (isStruck, label) = document.withTree { ($0.isStruck(number), $0.iconLabel(of: number)) }
        if isStruck { style.insert(.struck) }
        styles[Int(number)] = style
        if element == MOCRA_HTML_TD || element == MOCRA_HTML_LI { placeCount += 1 }
        guard let label, !style.contains(.preformatted) else { return }
        marks.append("<icon \(placeCount)\(isBetweenBlocks ? "+" : "")> \(label)")
    }

    private mutating func addStyle(of node: mocra_html_node) {
        let style = styles[Int(node.parent)]
        guard !style.isEmpty else { return }
        let form = mocra_html_form(UInt32(node.form))
        if style != .preformatted {
            let words = document.decoded(node.content.start..<node.content.end, form)[...].trimmed
            if !words.isEmpty { marks.append("<\(style.rawValue) \(placeCount)> \(words)") }
            return
        }
        var lines = code
        marks += unsafe document.withMeaning(node.content, form) { bytes in
            (0..<bytes.count).compactMap { lines.read(unsafe bytes[$0]) }
        }
        code = lines
    }

    /// Appends an XML start tag to the text. Attributes are sorted, so that reordering them is not a change.
    private mutating func addTag(_ number: UInt32) {
        var parts: [String] = []
        document.forEachAttribute(of: number) { [document] name, value in
            let text = document.decoded(value.start..<value.end, MOCRA_HTML_FORM_ATTRIBUTE)
            parts.append(" \(document.written(name.start..<name.end))=\"\(text)\"")
            return true
        }
        var tag = " <\(HTMLNode(document: document, number: number).name)\(parts.sorted().joined())> "
        bytesLeft -= tag.utf8.count
        tag.withUTF8 { unsafe text.append($0) }
    }
}
