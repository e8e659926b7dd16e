import MocraFastPath

/// Whether a page's HTML suggests that scripts build its content.
enum ScriptSigns: Sendable, Equatable {
    case none
    /// It has little text, and a script that may add more.
    case likely
    /// It has a script and next to no text.
    case blank

    /// Follows the innermost `div` with an id, for as long as it has only elements without text.
    private struct EmptyContainer {
        private var depth: Int = 0

        mutating func ends(at tag: Span<UInt8>) -> Bool {
            if tag.hasPrefix(ignoringCase: "div") {
                depth = tag.contains(ignoringCase: " id=") ? 1 : depth > 0 ? depth + 1 : 0
            } else if tag.hasPrefix(ignoringCase: "/div"), depth > 0 {
                depth -= 1
                return depth == 0
            } else if tag.hasPrefix(ignoringCase: "a ") || tag.hasPrefix(ignoringCase: "input") {
                // A logo or a search box.
                depth = 0
            }
            return false
        }
    }

    // Bytes of visible text, without white space.
    private static let blankBytesMax: Int = 16
    private static let stubBytesMax: Int = 200
    /// The most text that an unfilled page can have, from navigation and a footer around an empty container.
    private static let frameBytesMax: Int = 3_000

    /// Complexity: O(n), but it stops as soon as the page has enough text.
    init(_ body: Span<UInt8>) {
        let page = Self.scan(body, readsHints: false)
        self =
            if !page.hasScript || page.textBytes > Self.frameBytesMax {
                .none
            } else if page.textBytes <= Self.blankBytesMax {
                .blank
            } else if page.textBytes <= Self.stubBytesMax || Self.scan(body, readsHints: true).hasHint {
                .likely
            } else {
                .none
            }
    }

    /// - Parameter readsHints: Hints cost many searches in each tag, and most pages are decided without them.
    ///   With this set, the scan ends at the first one.
    private static func scan(_ body: Span<UInt8>, readsHints: Bool)
        -> (textBytes: Int, hasScript: Bool, hasHint: Bool)
    {
        var (index, textBytes) = (0, 0)
        var (hasScript, hasHint) = (false, false)
        var container = EmptyContainer()
        while index < body.count, textBytes <= Self.frameBytesMax, !hasHint {
            guard body[index] == UInt8(ascii: "<") else {
                if !ASCII.isWhitespace(body[index]) {
                    textBytes += 1
                    container = EmptyContainer()
                    hasHint = readsHints && body.hasPrefix(ignoringCase: "{{", at: index)
                }
                index += 1
                continue
            }
            let isComment = body.hasPrefix(ignoringCase: "<!--", at: index)
            let end = isComment ? Self.find("-->", in: body, from: index) + 2 : Self.tagEnd(body, from: index)
            guard end < body.count else { break }
            let tag = body.extracting(index + 1..<end)
            index = end + 1
            if isComment { continue }
            if let closing = Self.closingOfRawText(tag) {
                index = Self.find(closing, in: body, from: index)
                let content = body.extracting(end + 1..<index)
                if tag.hasPrefix(ignoringCase: "script"), !tag.contains(ignoringCase: "/json"),
                    !tag.contains(ignoringCase: "+json")
                {
                    hasScript = true
                    hasHint = readsHints && Self.buildsContent(content)
                } else if tag.hasPrefix(ignoringCase: "noscript") {
                    hasHint = readsHints && content.contains(ignoringCase: "javascript")
                }
            } else if tag.hasPrefix(ignoringCase: "iframe") || tag.hasPrefix(ignoringCase: "frame ") {
                // Only a browser puts a frame's content into its page.
                hasScript = true
            } else if readsHints {
                let next = body.skippingWhitespace(from: index)
                hasHint =
                    container.ends(at: tag) || Self.awaitsScript(tag)
                    || (body.hasPrefix(ignoringCase: "</", at: next)
                        ? Self.isContainer(tag) : Self.isPlaceholder(body, at: next))
            }
        }
        return (textBytes, hasScript, hasHint)
    }

    private static func closingOfRawText(_ tag: Span<UInt8>) -> StaticString? {
        if tag.hasPrefix(ignoringCase: "script") { return "</script" }
        if tag.hasPrefix(ignoringCase: "style") { return "</style" }
        if tag.hasPrefix(ignoringCase: "title") { return "</title" }
        return tag.hasPrefix(ignoringCase: "noscript") ? "</noscript" : nil
    }

    private static func buildsContent(_ script: Span<UInt8>) -> Bool {
        script.contains(ignoringCase: "fetch(") || script.contains(ignoringCase: "xmlhttprequest")
            || script.contains(ignoringCase: "innerhtml") || script.contains(ignoringCase: "document.write")
    }

    /// Whether a script is likely to fill this empty element: a custom element, or a block with an id.
    private static func isContainer(_ tag: Span<UInt8>) -> Bool {
        var length = 0
        while length < tag.count, !ASCII.isWhitespace(tag[length]) { length += 1 }
        let name = tag.extracting(0..<length)
        guard length > 0, ASCII.isLetter(name[0]) else { return false }
        if name.contains(ignoringCase: "-") || name.equals(ignoringCase: "main") { return true }
        if name.equals(ignoringCase: "tbody") { return true }
        let isBlock =
            name.equals(ignoringCase: "div") || name.equals(ignoringCase: "ul")
            || name.equals(ignoringCase: "section") || name.equals(ignoringCase: "table")
        return isBlock && tag.contains(ignoringCase: " id=")
    }

    /// Whether the tag is a loading indicator, or has a directive of a template that runs in the browser.
    private static func awaitsScript(_ tag: Span<UInt8>) -> Bool {
        var hasAttributes = false
        var isIndicator = false
        var isContent = false
        for index in tag.indices {
            func has(_ text: StaticString) -> Bool { tag.hasPrefix(ignoringCase: text, at: index) }
            switch ASCII.lowercased(tag[index]) {
            case UInt8(ascii: " "):
                hasAttributes = true
                if has(" v-for") || has(" v-cloak") || has(" x-for") || has(" x-text") || has(" data-bind=") {
                    return true
                }
            case UInt8(ascii: "n") where hasAttributes:
                if has("ng-view") || has("ng-repeat") || has("ng-bind") || has("ng-include") { return true }
            case UInt8(ascii: "u") where hasAttributes && has("ui-view"): return true
            case UInt8(ascii: "h") where has("href="), UInt8(ascii: "l") where has("loading="):
                isContent = true
            case UInt8(ascii: "l") where has("loader") || has("loading"),
                UInt8(ascii: "s") where has("spinner") || has("skeleton"),
                UInt8(ascii: "p") where has("progressbar"), UInt8(ascii: "a") where has("aria-busy=\"true"):
                isIndicator = true
            default: break
            }
        }
        return hasAttributes && isIndicator && !isContent
    }

    /// Whether a short text such as "Loading products…" starts here.
    private static func isPlaceholder(_ body: Span<UInt8>, at start: Int) -> Bool {
        let isMessage =
            body.hasPrefix(ignoringCase: "loading", at: start)
            || body.hasPrefix(ignoringCase: "please wait", at: start)
        return isMessage && find("<", in: body, from: start) - start <= 60
    }

    private static func tagEnd(_ body: Span<UInt8>, from start: Int) -> Int {
        var index = start
        while index < body.count, body[index] != UInt8(ascii: ">") { index += 1 }
        return index
    }

    /// The position of `text`, or the end of the body.
    private static func find(_ text: StaticString, in body: Span<UInt8>, from start: Int) -> Int {
        var index = start
        while index < body.count, !body.hasPrefix(ignoringCase: text, at: index) { index += 1 }
        return index
    }
}

extension Response {
    var scriptSigns: ScriptSigns {
        withBody { body in
            unsafe body.withUnsafeBytes { bytes in unsafe ScriptSigns(bytes.bindMemory(to: UInt8.self).span) }
        }
    }

    /// Whether these options call for a browser, before anything is known about the site.
    package func needsRendering(_ options: RenderOptions) -> Bool {
        guard options.mode != .never, isSuccess, status != 204, status != 205, bodyBytes > 0, isHTML
        else { return false }
        return options.mode == .always || options.needsBrowser || url.route != nil
            || scriptSigns != .none && !isEmptySearch
    }

    /// For a page that needs rendering: whether its HTML has content that can be used instead.
    package func isRenderingOptional(_ options: RenderOptions) -> Bool {
        options.mode == .auto && !options.needsBrowser && url.route == nil && scriptSigns == .likely
    }

    /// Whether the page has no more text than a notice that it has moved.
    package var isStub: Bool {
        bodyBytes <= 16 << 10 && document.css("body").texts.reduce(0) { $0 + $1.utf8.count } <= 200
    }

    /// Whether this is a search page that submits to itself, and has no query to show results for.
    private var isEmptySearch: Bool {
        url.query == nil && url.path.split(separator: "/").last?.hasPrefix("search") == true
            && !css("form[action=''] input[type='text']").isEmpty
    }
}
